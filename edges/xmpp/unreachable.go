package xmpp

import (
	"time"

	"muster/fsm/config"
)

// Only the node that keeps a session for resumption marks it as unreachable, so the clients of a failed node are not marked.

var setAwayWhenLost = config.Bool("presence.away_when_lost", false, config.Cluster,
	"Show a session as away and idle once its connection has been lost for a minute, until the client resumes it.")

// lostFor is after how long without a connection a session is unreachable.
const lostFor = time.Minute

// dateLoss dates a loss back to the request that the client has left unanswered, if there is one.
func (st *stream) dateLoss(sm *management) {
	if asked := st.asked.Load(); asked != 0 {
		sm.lost = time.Unix(0, asked)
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
func (s *session) showReachability(now time.Time, enabled, failover bool) {
	s.mu.Lock()
	m := s.sm
	lost := enabled && s.st == nil && !m.until.IsZero() && now.Sub(m.lost) >= lostFor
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
