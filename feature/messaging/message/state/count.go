package state

import (
	"time"

	"muster/fsm"
)

// EachTime calls fn with the time of each stored message from start to before end, imported ones first, until it returns false.
func EachTime(r fsm.Reader, start, end time.Time, fn func(time.Time) bool) {
	for key := range pastTimes.Range(r).From(placeAt(start)).Keys() {
		at := time.Unix(0, int64(key.At))
		if !at.Before(end) {
			break
		}
		if !fn(at) {
			return
		}
	}

	going := true
	for n, at, ok := next(r, FirstSince(r, start)); going && ok && at.Before(end); n, at, ok = next(r, n+1) {
		going = fn(at)
	}
}

// EachSurplus calls fn with the time of each of the oldest delivered messages that add up to a size, until it returns false.
func EachSurplus(r fsm.Reader, size uint64, fn func(time.Time) bool) {
	end := time.Unix(0, 1<<62)
	if oldest, ok := Oldest(r); ok {
		end = oldest.Time
	}
	var total uint64
	going := true
	for at, owner := range pastTimes.Range(r).Before(placeAt(end)).All() {
		total += pastCost(r, owner, at)
		going = fn(time.Unix(0, int64(at.At))) && total < size
		if !going {
			break
		}
	}
	Weigh(r, func(number, bytes uint64, queued bool) bool {
		if _, at, ok := next(r, number); going && ok && !queued {
			total += bytes
			going = fn(at) && total < size
		}
		return going
	})
}
