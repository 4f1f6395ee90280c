package monitor

import (
	"time"

	"muster/internal/heartbeat"
)

// LagMeter measures how long this node has been behind the others in one log. Entries differ too much in size
// for a count of them to tell. It is not safe for concurrent use.
type LagMeter struct {
	pending []lagSample // indexes that this node has not applied, oldest first
}

type lagSample struct {
	index uint64
	at    time.Time
}

// Observe takes the highest index that any node has applied, and this node's. It returns the time since
// another node was first seen with an entry that this one still lacks.
func (m *LagMeter) Observe(now time.Time, cluster, applied uint64) time.Duration {
	for len(m.pending) > 0 && (m.pending[0].index <= applied || m.pending[0].index > cluster) { // the latter: no node has it any more
		m.pending = m.pending[1:]
	}
	switch n := len(m.pending); {
	case cluster <= applied:
		return 0
	case n == 0:
		m.pending = append(m.pending, lagSample{cluster, now})
	case cluster > m.pending[n-1].index && now.Sub(m.pending[n-1].at) >= max(heartbeat.Interval, now.Sub(m.pending[0].at)/64):
		m.pending = append(m.pending, lagSample{cluster, now}) // ever fewer samples, so that a long copy needs little memory
	}
	return now.Sub(m.pending[0].at)
}
