package xmpp

import (
	"encoding/json"
	"slices"
	"time"

	"muster/router"
	"muster/router/stanza"
)

// detachedFor is how long a connection stays open without its session. If the handover fails, its client then resumes.
const detachedFor = 10 * time.Second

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

// Detach implements router.Mover. The connection stays open until End or Suspend says how to close it.
func (s *session) Detach() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over || s.bound == nil || !s.resumable() {
		return false
	}
	if s.st == nil {
		return true
	}
	if !s.hibernate() {
		return false
	}

	s.st.limitResumption(s.sm)
	s.sm.moved = time.Now()
	s.detached, s.st = s.st, nil
	time.AfterFunc(detachedFor, s.detached.kill)
	return true
}

// Received implements router.Mover.
func (s *session) Received(handled uint32) {
	s.confirming.Lock()
	defer s.confirming.Unlock()
	s.mu.Lock()
	var taken []*stanza.Packet
	if s.bound != nil && s.sm != nil && !s.sm.unseen && !s.over {
		taken, _ = s.acknowledge(handled)
		s.measurePresence()
	}
	s.mu.Unlock()

	if len(taken) > 0 {
		s.bound.Acknowledged(taken)
	}
}

// Queue implements router.Mover.
func (s *session) Queue() *router.Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return nil
	}

	state, _ := json.Marshal(s.adoption()) // numbers and text
	all := slices.Concat(s.sm.unacked, s.held.all())
	return &router.Queue{Acked: s.sm.acked, Stanzas: all, Times: s.sm.arrivals.times(all), Ambiguous: s.sm.unseen, Adapter: state}
}

// Suspend implements router.Suspender. It ends the detached session in this edge without telling the router or the client.
func (s *session) Suspend() {
	s.mu.Lock()
	st := s.detached
	s.detached = nil
	if !s.ended {
		s.over, s.ended = true, true
		s.run.srv.counters.hibernated.Add(-1)
		s.run.srv.counters.sessions.Add(-1)
	}
	s.mu.Unlock()

	if st != nil {
		st.kill()
	}
}
