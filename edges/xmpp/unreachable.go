package xmpp

import (
	"time"

	"muster/fsm/config"
)

// Only the node that keeps a session for resumption marks it as unreachable, so the clients of a failed node are not marked.

var _ = config.Retire(config.Bool("presence.away_when_lost", false, config.Cluster,
	"A session whose connection is lost is always shown as away within a minute."))

const (
	// lostFor is after how long without a connection a session is unreachable. Contacts must know within a minute.
	lostFor = 45 * time.Second
	// defaultIdle and the default of c2s.probe_timeout find a silent connection within three minutes.
	defaultIdle = 110 * time.Second
	// inactiveIdle replaces defaultIdle for an inactive client (XEP-0352), because each probe wakes a phone.
	inactiveIdle = 10 * time.Minute
)

// silent reports whether a session's client has sent nothing for so long that it is due for a probe.
func (s *session) silent(st *stream, p patience) bool {
	heard := st.heard.Load()
	if !passed(heard, p.idle, p.now) {
		return false
	}

	spared := p.idle == defaultIdle && s.Asleep()
	return !spared || passed(heard, inactiveIdle, p.now)
}

// dateLoss dates a loss back to the request that the client has left unanswered, or to its last input if TCP keepalive
// has found it gone.
func (st *stream) dateLoss(sm *management) {
	if asked := st.asked.Load(); asked != 0 {
		sm.lost = time.Unix(0, asked)
	} else if st.wire.timedOut.Load() {
		sm.lost = time.Unix(0, st.heard.Load())
	}
}

// inheritLoss continues the count of the stopping node from which the session came.
func (s *session) inheritLoss(a adoption) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sm.shownAway = a.Away
	if !a.Lost.IsZero() {
		s.sm.lost = a.Lost
	}
}

// showReachability updates what contacts see of a resumable session. While clients return after a failover, a session may
// only be waiting for its turn, and is not marked.
func (s *session) showReachability(now time.Time, failover bool) {
	s.mu.Lock()
	m := s.sm
	lost := s.st == nil && !m.until.IsZero() && now.Sub(m.lost) >= lostFor
	if lost == m.shownAway || lost && failover || s.over {
		s.mu.Unlock()
		return
	}

	var since time.Time
	if m.shownAway = lost; lost {
		since = m.lost
	}
	s.mu.Unlock()

	s.bound.SetUnreachable(since)
}
