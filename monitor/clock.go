package monitor

import (
	"slices"
	"time"

	"muster/fsm/cluster"
)

// ClockState says how a node's wall clock compares with those of the other nodes.
type ClockState string

// The clock states. Clocks agree if they are within cluster.ClockTolerance of each other.
const (
	ClockAgreed   ClockState = ""         // it agrees with a majority of the clocks, itself included
	ClockWrong    ClockState = "wrong"    // a majority agrees with another clock
	ClockDisputed ClockState = "disputed" // no majority agrees with any clock
)

// ClockVerdict is the result of JudgeClock.
type ClockVerdict struct {
	State ClockState    `json:"state,omitempty"`
	Error time.Duration `json:"error,omitempty"` // how far the clock is ahead of the cluster's; 0 if it agrees
}

// JudgeClock compares a node's clock with the others'. The arguments say how far their clocks, and the replicated
// time, are ahead of it.
//
// Without a majority, the cluster's clock is the earliest that is not behind the replicated time. That time never
// decreases, so only a timestamp that is too late does lasting harm.
func JudgeClock(others []time.Duration, replicated time.Duration) ClockVerdict {
	hasMajority := func(clock time.Duration) bool {
		votes := flag(clock.Abs() <= cluster.ClockTolerance)
		for _, other := range others {
			votes += flag(other >= clock-cluster.ClockTolerance && other <= clock+cluster.ClockTolerance)
		}
		return 2*votes > len(others)+1
	}
	if hasMajority(0) {
		return ClockVerdict{}
	}
	var earliest time.Duration
	found := replicated <= cluster.ClockTolerance
	for _, other := range others {
		if hasMajority(other) && other.Abs() > cluster.ClockTolerance {
			return ClockVerdict{ClockWrong, -other}
		}
		if replicated <= other+cluster.ClockTolerance && (!found || other < earliest) {
			earliest, found = other, true
		}
	}
	if slices.ContainsFunc(others, hasMajority) { // it is within the tolerance of this one
		return ClockVerdict{}
	}
	return ClockVerdict{ClockDisputed, -earliest}
}

// Text describes the problem of a node's clock; "" if there is none.
func (v ClockVerdict) Text(node string) string {
	switch {
	case v.State == ClockDisputed:
		return textClockDisputed.Text(node)
	case v.State == ClockWrong && v.Error > 0:
		return textClockAhead.Text(node, v.Error.Round(time.Second).String())
	case v.State == ClockWrong:
		return textClockBehind.Text(node, (-v.Error).Round(time.Second).String())
	}
	return ""
}
