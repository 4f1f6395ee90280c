package state

import (
	"slices"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
)

// removedKey is the row of boundary with the time of the oldest message that has left the nodes, in Unix nanoseconds.
var removedKey = []byte("removed")

func noteRemoved(tx *fsm.Tx, at uint64) {
	if tx.Version() < compliance.ExtendedSince {
		return
	}
	if oldest, ok := tx.Get(boundary, removedKey); !ok || at < numberOf(oldest) {
		tx.Put(boundary, removedKey, numberKey(at))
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
	if oldest, ok := r.Get(boundary, removedKey); ok { // last, so that a message that is being removed is seen
		times = append(times, time.Unix(0, int64(numberOf(oldest))).UTC())
	}
	if len(times) == 0 {
		return time.Time{}, false
	}
	return slices.MinFunc(times, time.Time.Compare), true
}
