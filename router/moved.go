package router

import (
	"slices"
	"time"

	"muster/internal/jid"
	"muster/router/hot"
	"muster/router/stanza"
)

// Moved is a session of this node whose user's home is now on another node that started a short while ago.
type Moved struct {
	s      *Session
	before time.Time
}

// Before returns until when the home may have missed what happened: a moment after its start.
func (m *Moved) Before() time.Time { return m.before }

// Saw reports whether the session's client may have been shown what is gone.
func (m *Moved) Saw(gone hot.Gone) bool {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	return sawSince(time.Now().Add(-m.s.age()), gone)
}

// Router returns the router of this node.
func (m *Moved) Router() *Router { return m.s.r }

// Session returns the session's full address.
func (m *Moved) Session() jid.JID { return m.s.full }

// Deliver gives the client a stanza before anything that the new home sends.
func (m *Moved) Deliver(p *stanza.Packet) { m.s.deliver(p, nil) }

// Shown reports whether the client was told since then that a resource is available.
func (m *Moved) Shown(from jid.JID, since time.Time) bool {
	m.s.out.Lock()
	defer m.s.out.Unlock()
	return slices.ContainsFunc(m.s.shown, func(s shown) bool { return s.from == from && s.at.After(since) })
}

// settledAfter is how long after a session was attached anew its home may not know all that its client was told.
const settledAfter = 10 * time.Second

// EachUnsettled calls fn for the available sessions of a user on this node,
// bound before a time, whose home is another node that may not know what their
// clients were told: it started a short while ago, or has just got them.
func (r *Router) EachUnsettled(user jid.JID, bound time.Time, fn func(m *Moved)) {
	for _, s := range r.sessions.of(user) {
		s.mu.Lock()
		home, ok := s.home, s.state == attached && s.at == nil && s.presence != nil && s.since.Before(bound)
		fresh := time.Since(s.homed) < settledAfter
		s.mu.Unlock()
		if ok && (fresh || r.births.lately(home)) {
			fn(&Moved{s, r.births.of(home).Add(SilentAfter)})
		}
	}
}

// Unsettled reports whether there may be such a session.
func (r *Router) Unsettled() bool {
	return time.Since(time.Unix(0, r.rehomed.Load())) < settledAfter || r.births.any()
}

// OnMoved registers fn to run on the node of an available session that was
// attached to such a home, outside any actor. What happened before its start the home cannot know.
func (g *Registry) OnMoved(fn func(m *Moved)) { g.onMoved = append(g.onMoved, fn) }

// Retold registers fn to say which presence a user's new home tells a session by itself. Such presence is dropped
// when it comes from an earlier home after that. fn runs outside any actor.
func (g *Registry) Retold(fn func(user jid.JID, p *stanza.Packet) bool) { g.retold = fn }

// retold asks that function. An isolated node does not: its sessions may go back to the home that they had.
func (r *Router) retold(user jid.JID, p *stanza.Packet) bool {
	return r.reg.retold != nil && !r.isolated.Load() && r.reg.retold(user, p)
}

// noteOldNews notices that a new session's home shows it a resource whose end this node knows of. That home may be
// cut off, and the next one would not tell of an end from before the session began.
func (s *Session) noteOldNews(p *stanza.Packet) {
	if p.Kind != stanza.KindPresence || p.Type != "" || time.Since(s.since) > lateNews || !s.r.IsLocal(p.From) {
		return
	}
	for _, row := range s.r.hot.Heads(p.From.Bare()) {
		if row.Resource == p.From.Resource {
			return
		}
	}
	if !s.r.endedBefore(p.From, s.since) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.oldNews) < maxGone {
		s.oldNews = append(s.oldNews, p.From)
	}
}

// newsApart is how much sooner than this node another one may hear of a row on sound links.
const newsApart = 100 * time.Millisecond

// endedBefore reports whether a resource's row vanished before a time, by the news of some node, and is not there again.
func (r *Router) endedBefore(who jid.JID, t time.Time) bool {
	t = t.Add(newsApart)
	return slices.ContainsFunc(r.hot.Recent(who.Bare()), func(g hot.Gone) bool { return g.Resource == who.Resource && g.At.Before(t) })
}
