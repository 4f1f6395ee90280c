package router

import (
	"muster/log"
	"muster/router/wire"
)

// A failover or fallback reattaches thousands of sessions at once. That is background work unless the user has
// traffic. A stanza for the user promotes the actor by itself; this file covers the traffic that the actor cannot see.

// sincePromote is the cluster version that a node must know to accept kindPromote.
const sincePromote = log.ClusterVersion(5)

// canDefer reports whether an attach request is background work: the client is already logged in, has no input
// pending, and no message is queued for it. The user's actor must exist, so that any later message finds it.
func (r *Router) canDefer(req *attachment) bool {
	if !req.reattached || req.sent > req.done {
		return false
	}
	return r.reg.keeper == nil || !r.reg.keeper.Pending(req.user, req.offered)
}

// promoteAttach asks the home node to handle the session's attach request now, because its client has sent a stanza.
// The caller holds mu.
func (s *Session) promoteAttach() {
	if s.home == s.r.node {
		s.r.promote(s.user)
	} else if n, ok := s.r.homes.Node(s.home); ok && n.NewestVersion >= sincePromote {
		_ = s.r.links.Send(s.home, kindPromote, wire.AppendText(nil, s.user.String()), true) // a link reset repeats the attach request
	}
}

func (r *Router) takePromote(b []byte) error {
	s := scan(b)
	if user := s.user(); s.err() == nil {
		r.promote(user)
	}
	return s.err()
}
