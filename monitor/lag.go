package monitor

import (
	"time"

	"muster/internal/network/heartbeat"
)

// LagVerdict is what follows from this node's replication lag.
type LagVerdict struct {
	Lag      time.Duration // the higher of the two logs
	Behind   bool          // too far to serve clients
	Log      LogID         // the first log that is behind
	Excused  bool          // a CPU shortage explains the lag
	Outdated bool          // the node may have missed a revocation, and must accept no credentials
}

// LogProgress is this node's applied index in one log, and the highest of any node.
type LogProgress struct{ Applied, Highest uint64 }

// LagJudge applies all rules on this node's replication lag. It is not safe for concurrent use.
type LagJudge struct {
	meters   [2]LagMeter
	excuse   LagExcuse
	outdated bool
}

// Observe adds a sample. A node whose gates an administrator has forced open is never behind.
func (j *LagJudge) Observe(now time.Time, t Topology, logs [2]LogProgress, overridden bool) (v LagVerdict) {
	for i, p := range logs {
		lag := j.meters[i].Observe(now, p.Highest, p.Applied)
		v.Lag = max(v.Lag, lag)
		if lag >= BehindLag && !v.Behind && !overridden {
			v.Behind, v.Log = true, LogID(i)
		}
	}
	v.Excused = j.excuse.Observe(now, v.Lag, t.ReplicationPatience())

	missesRevocations := v.Behind && v.Log == ControlLog
	mustClose := j.outdated || !v.Excused && t.CaughtUpElsewhere() // a later excuse does not reopen the node
	j.outdated = missesRevocations && mustClose
	v.Outdated = j.outdated
	return v
}

// LagMeter measures this node's replication lag in one log. It measures time because entries vary too much in size for
// a count to be meaningful. It is not safe for concurrent use.
type LagMeter struct {
	pending []lagSample // indexes that this node has not applied, oldest first
}

type lagSample struct {
	index uint64
	at    time.Time
}

// Observe adds a sample and returns this node's replication lag. The cluster argument is the highest log index that any
// node has applied. The applied argument is this node's own applied index. The lag is the age of the oldest sample that
// this node has not caught up with.
func (m *LagMeter) Observe(now time.Time, cluster, applied uint64) time.Duration {
	for len(m.pending) > 0 && (m.pending[0].index <= applied || m.pending[0].index > cluster) { // drop a sample once this node has applied its log index, or if no node reports so high an index any more
		m.pending = m.pending[1:]
	}
	switch n := len(m.pending); {
	case cluster <= applied:
		return 0
	case n == 0:
		m.pending = append(m.pending, lagSample{cluster, now})
	case cluster > m.pending[n-1].index && now.Sub(m.pending[n-1].at) >= max(heartbeat.Interval, now.Sub(m.pending[0].at)/64):
		m.pending = append(m.pending, lagSample{cluster, now}) // the sampling interval grows with the lag, so a long catch-up needs little memory
	}
	return now.Sub(m.pending[0].at)
}

// LagExcuse decides whether a CPU shortage explains this node's replication lag, which then causes no withdrawal or
// failover. Each factor outlasts its shortage by as long as the lag that it allows, so that the node can catch up. It is
// not safe for concurrent use.
type LagExcuse struct {
	until [maxPatience + 1]time.Time // by factor
}

// Observe adds a sample. patience is Topology.ReplicationPatience.
func (e *LagExcuse) Observe(now time.Time, lag time.Duration, patience int) (excused bool) {
	if lag < BehindLag {
		*e = LagExcuse{}
	}
	if factor := min(patience, maxPatience); factor > 1 {
		e.until[factor] = now.Add(BehindLag * time.Duration(factor))
	}

	for factor, until := range e.until {
		if now.Before(until) && lag < BehindLag*time.Duration(factor) {
			return true
		}
	}
	return false
}

// ReplicationPatience returns the highest factor of this node and its leaders; at least 1. Another node's CPU shortage
// does not slow this node's replication.
func (t Topology) ReplicationPatience() int {
	own := t.Reports[t.Self]
	factor := max(1, own.Patience)
	for _, l := range own.State.Logs {
		factor = max(factor, t.Reports[l.Leader].Patience)
	}
	return factor
}

// CaughtUpElsewhere reports whether another node has recently been ready and level with both logs.
func (t Topology) CaughtUpElsewhere() bool {
	for id, r := range t.Reports {
		if id != t.Self && r.Age < BehindLag/2 && r.State.Ready && r.State.Lag < CaughtUpLag {
			return true
		}
	}
	return false
}
