package router

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"strconv"

	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/session"
	"muster/router/stanza"
)

// Aliases for the types of package session that protocol adapters and features use.
type (
	Session       = session.Session
	SessionInfo   = session.Info
	Sink          = session.Sink
	Counter       = session.Counter
	Suspender     = session.Suspender
	Mover         = session.Mover
	Queue         = session.Queue
	Adopter       = session.Adopter
	Disconnecter  = session.Disconnecter
	Numberer      = session.Numberer
	Sleeper       = session.Sleeper
	ResumeRequest = session.ResumeRequest
	Resumed       = session.Resumed
	Record        = session.Record
	Recorded      = session.Recorded
	Progress      = session.Progress
	Acknowledged  = session.Acknowledged
	JoinedSession = session.JoinedSession
	ServiceOrder  = session.ServiceOrder
	Position      = session.Position
)

// BindRequest holds the parameters of Router.Bind.
type BindRequest struct {
	User      jid.JID // bare JID of the authenticated user
	Resource  string  // the requested resource, normalized; if empty, the router generates one
	Transient bool    // the resource was generated for this session only
	Sink      Sink
	Transport string           // name of the client's protocol, such as "c2s"; shown to administrators
	Remote    string           // the client's network address; shown to administrators
	Features  []FeatureRequest // features to enable at binding; unknown ones are ignored
	Archive   bool             // the client fetches earlier messages from the archive itself (XEP-0386 section 3.2)
	SendOnly  bool             // true if the client cannot receive messages; messages to its full JID are treated as sent to the bare JID
}

// Bind creates a session and attaches it to the user's actor, which may be on another node. If the resource is in use,
// the setting session.conflict decides what happens. The error codes are:
//   - NotFound: the user does not exist.
//   - Conflict: the resource is in use.
//   - TooLarge: the user has too many sessions.
//   - Unavailable: this node is stopping, or no home node was reached before ctx ended.
func (r *Router) Bind(ctx context.Context, b BindRequest) (*Session, error) {
	if r.stopping.Load() {
		return nil, fault.New(fault.Unavailable, "session.bind", b.User.String(), "the server is stopping")
	}
	if b.Resource == "" {
		b.Resource, b.Transient = randomResource(), true
	}
	var attrs session.Attrs // the few attributes set here are far below the size limits, so Set cannot fail
	for _, w := range b.Features {
		if m, ok := r.reg.Parts.AtBind[w]; ok {
			_ = attrs.Set(m.Key, m.Value)
		}
	}
	if r.messages != nil {
		last := strconv.FormatUint(r.lastStored(), 16)
		_ = attrs.Set(BaselineAttr, last)
		if b.Archive {
			_ = attrs.Set(ArchiveAttr, last)
		}
	}
	if b.Transient {
		_ = attrs.Set(transientAttr, "yes")
	}
	if b.SendOnly {
		_ = attrs.Set(sendOnlyAttr, "yes")
	}
	return r.sessions.Bind(ctx, session.Login{User: b.User, Resource: b.Resource, Sink: b.Sink, Transport: b.Transport, Remote: b.Remote, Attrs: attrs})
}

func randomResource() string {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// Resume continues a saved session on this node, whichever node the client used before. It resends the stanzas that the
// client has not acknowledged. The error codes are:
//   - NotFound: there is no such session, or it was ended because its client could not be brought up to date.
//   - Gone: a later request has resumed the session.
//   - Unavailable: no home node was reached before ctx ended, or the session is already resuming or still ending on
//     this node.
//   - NoQuorum or another log error: this node could not be recorded as the session's new owner.
func (r *Router) Resume(ctx context.Context, q ResumeRequest) (*Session, Resumed, error) {
	if r.stopping.Load() {
		return nil, Resumed{}, fault.New(fault.Unavailable, "session.resume", q.User.String(), "the server is stopping")
	}
	return r.sessions.Resume(ctx, q)
}

// Asleep reports whether the client of a local session needs a push notification. It is also true if the session is
// gone.
func (r *Router) Asleep(id uint64) bool {
	s := r.sessions.Get(id)
	return s == nil || s.Asleep()
}

// SessionList returns up to limit sessions of this node, in no particular order.
func (r *Router) SessionList(limit int) []SessionInfo {
	var out []SessionInfo
	for _, s := range r.sessions.All() {
		if len(out) >= limit {
			break
		}
		if info, ok := s.Info(); ok {
			out = append(out, info)
		}
	}
	return out
}

// Member identifies a local session to a service actor, such as a MUC room.
type Member = session.Member

// Membership tells whether a session has joined a service, such as a MUC room. The second result is false if the
// session is not on this node.
func (r *Router) Membership(id uint64, serviceJID jid.JID) (session.Membership, bool) {
	return r.sessions.Membership(id, serviceJID)
}

// JoinedSessions returns this node's sessions that have joined the given service, such as a MUC room (see ServiceAttr).
func (r *Router) JoinedSessions(serviceJID jid.JID) []JoinedSession {
	return r.sessions.JoinedSessions(serviceJID)
}

// JoinedServices returns the JIDs of the services, such as MUC rooms, that any session of this node has joined (see
// ServiceAttr).
func (r *Router) JoinedServices() []jid.JID { return r.sessions.JoinedServices() }

// EndSessions ends the user's session that has the given resource, on whichever node it is. An empty resource ends all
// of the user's sessions.
func (r *Router) EndSessions(user jid.JID, resource string, cond stanza.StreamCondition, text string) {
	user = user.Bare()
	home, where := r.locate(user)
	if where == elsewhere {
		_ = r.links.Send(home.Node, frame.KindEndUser, frame.EndUser{User: user, Resource: resource, Condition: cond, Text: text}.Encode(), true)
		return
	}
	if a := r.actors.get(user); a != nil {
		a.post(event{call: func(a *Actor) { a.endSessions(resource, cond, text) }})
		return
	}
	for _, s := range r.sessions.Of(user) { // the user was deleted or has no home node that is up, so end the local sessions directly
		if resource == "" || s.Resource() == resource {
			s.Discard(cond, text)
		}
	}
}

// sessionNode adapts the router to session.Node.
type sessionNode struct{ *Router }

// Locate implements session.Node.
func (n sessionNode) Locate(user jid.JID) (home cluster.Home, up, exists bool) {
	home, where := n.locate(user)
	return home, where == here || where == elsewhere, where != unknownUser
}

// WhyGone implements session.Node.
func (n sessionNode) WhyGone(j jid.JID) string {
	return user.EndReason(n.State(), j.String(), user.CauseDeleted)
}

// Member implements session.Node.
func (n sessionNode) Member(node uint32) (cluster.Node, bool) { return n.homes.Node(node) }

// Members implements session.Node.
func (n sessionNode) Members() map[uint32]cluster.Node { return n.homes.Nodes() }

// IsService implements session.Node.
func (n sessionNode) IsService(j jid.JID) bool { return n.Resolve(j).Class == ServiceJID }

// IsIsolated implements session.Node.
func (n sessionNode) IsIsolated() bool { return n.isolated.Load() }

// LastStored implements session.Node.
func (n sessionNode) LastStored() uint64 {
	if n.messages == nil {
		return 0
	}
	return n.lastStored()
}

// Send implements session.Node.
func (n sessionNode) Send(node uint32, kind byte, payload []byte) error {
	return n.links.Send(node, kind, payload, true)
}

// Attach implements session.Node.
func (n sessionNode) Attach(s *Session, req frame.Attach) error {
	return n.attachHere(&attachRequest{req, s, n.node})
}

// Promote implements session.Node.
func (n sessionNode) Promote(user jid.JID) { n.promote(user) }

// Return implements session.Node.
func (n sessionNode) Return(user jid.JID, p *stanza.Packet) { n.returnUndelivered(user, p) }

// Bounce implements session.Node.
func (n sessionNode) Bounce(p *stanza.Packet, condition stanza.Condition) {
	if p.Kind != stanza.KindPresence {
		n.bounce(p, stanza.NewError(condition, ""))
	}
}

// Acknowledged implements session.Node.
func (n sessionNode) Acknowledged(t Acknowledged) { n.acknowledge(t) }

// CallNode implements session.Node.
func (n sessionNode) CallNode(ctx context.Context, node uint32, method string, body []byte) ([]byte, error) {
	return n.callNode(ctx, node, method, body)
}
