package xmpp

import (
	"slices"

	"muster/router"
)

// Numbered implements router.Numberer.
func (s *session) Numbered() (count uint32, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over || s.bound == nil || !s.resumable() || s.sm.unseen || s.held.count > 0 {
		return 0, false
	}
	return s.sm.sent(), true
}

// mayHaveRoamed reports whether a client with that count may have received stanzas at another node since the session came here.
func (s *session) mayHaveRoamed(h uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sm.unseen && h != s.sm.acked
}

// Freeze implements router.Freezer. The connection stays open, detached from the session, until Suspend.
func (s *session) Freeze() (router.Unacked, bool) {
	s.confirming.Lock()
	defer s.confirming.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over || s.bound == nil || s.sm == nil {
		return router.Unacked{}, false
	}
	s.detach()
	s.releaseHeld()
	return router.Unacked{Acked: s.sm.acked, Stanzas: slices.Clone(s.sm.unacked), Ambiguous: s.sm.unseen}, true
}

// Suspend implements router.Suspender: this node stops, and the client resumes at another.
func (s *session) Suspend() {
	s.mu.Lock()
	s.detach()
	st := s.detached
	s.detached = nil
	s.mu.Unlock()
	if st != nil {
		st.kill()
	}
}

// detach ends the session in this edge without telling the router or the client. s.mu is held.
func (s *session) detach() {
	if s.st != nil {
		s.detached, s.st = s.st, nil
	}
	if s.ended {
		return
	}
	s.over, s.ended = true, true
	if s.sm != nil && !s.sm.until.IsZero() {
		s.run.srv.counters.hibernated.Add(-1)
	}
	s.run.srv.counters.sessions.Add(-1)
}
