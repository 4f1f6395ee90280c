package state

import (
	"slices"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
)

// removedTimes has one row, at removedKey: the time of the oldest message that has left the nodes, in Unix nanoseconds.
var removedTimes = boundary.As[string, uint64]()

const removedKey = "removed"

func noteRemoved(tx *fsm.Tx, at uint64) {
	if tx.Version() < compliance.ExtendedSince {
		return
	}
	if oldest, ok := removedTimes.Get(tx, removedKey); !ok || at < oldest {
		removedTimes.Put(tx, removedKey, at)
	}
}

// Earliest returns the time of the oldest message that was ever stored; false if there was none. It does not know those
// that were deleted or moved before cluster version 6.
func Earliest(r fsm.Reader) (time.Time, bool) {
	var times []time.Time
	if m, ok := Oldest(r); ok {
		times = append(times, m.Time)
	}
	if first, _, ok := PastEnds(r); ok {
		times = append(times, first)
	}
	if oldest, ok := removedTimes.Get(r, removedKey); ok { // last, so that a message that is being removed is seen
		times = append(times, time.Unix(0, int64(oldest)).UTC())
	}
	if len(times) == 0 {
		return time.Time{}, false
	}
	return slices.MinFunc(times, time.Time.Compare), true
}
