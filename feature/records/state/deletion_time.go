package state

import (
	"time"

	"muster/fsm"
)

// DeletionTime returns the time from which everything that deletes by age or ends a grace period measures. It is never
// after now, the node's clock, and leaves out the jumps of the replicated time that are in their grace period.
func DeletionTime(control fsm.Reader, now time.Time) time.Time {
	clock := control.Clock()
	if len(clock.Jumps) > 0 {
		clock.Now = clock.Settled(Grace.Get(control, 0))
	}
	return clock.Capped(now)
}

// LatestTime returns the later of now and the replicated time. A period that starts then is not shortened by a clock that is behind.
func LatestTime(control fsm.Reader, now time.Time) time.Time {
	if replicated := control.Clock().Now; replicated.After(now) {
		return replicated
	}
	return now
}
