package load

import (
	"log/slog"
	"sync/atomic"
)

// arrival is a kind of stanza that an Office counts.
type arrival int

const (
	gotTyping arrival = iota
	gotLine
	gotReceipt
	gotMarker
	gotRoomLine
	gotAnswer // to a publish or a room configuration
	gotPosition
	gotStatus
	arrivals

	// Kinds from here on are only reported: their number depends on the rosters, and a server may merge updates.
	firstUnchecked = gotPosition
)

// arrivalNames are the keys of WorkdayPhase.Received.
var arrivalNames = [arrivals]string{"typing", "lines", "receipts", "markers", "room_lines", "answers", "positions", "statuses"}

// tally compares the stanzas that the clients received with those that the server owes them.
type tally struct {
	log      *slog.Logger
	expected [arrivals]atomic.Int64
	received [arrivals]atomic.Int64
	refused  atomic.Uint64
}

func (t *tally) expect(kind arrival, n int) { t.expected[kind].Add(int64(n)) }

func (t *tally) count(kind arrival) { t.received[kind].Add(1) }

// refuse counts an error stanza, and logs the first.
func (t *tally) refuse(frame []byte) {
	if t.refused.Add(1) == 1 {
		t.log.Warn("refused", "stanza", string(frame))
	}
}

// missing returns how many stanzas of a kind are still owed; it is negative after duplicates.
func (t *tally) missing(kind arrival) int64 {
	received := t.received[kind].Load()
	return t.expected[kind].Load() - received
}

// settled reports whether no stanza is owed. It reads causes before their effects.
func (t *tally) settled() bool {
	for kind := range firstUnchecked {
		if t.missing(kind) > 0 {
			return false
		}
	}
	return true
}

// errors returns the number of refused, missing and surplus stanzas, and logs each kind with a wrong count.
func (t *tally) errors() uint64 {
	sum := t.refused.Load()
	for kind := range firstUnchecked {
		if n := t.missing(kind); n != 0 {
			t.log.Warn("wrong_count", "stanzas", arrivalNames[kind], "missing", n)
			sum += uint64(max(n, -n))
		}
	}
	return sum
}

// snapshot returns the counts of received stanzas.
func (t *tally) snapshot() (counts [arrivals]int64) {
	for kind := range arrivals {
		counts[kind] = t.received[kind].Load()
	}
	return counts
}

// perEvent returns the stanzas received since a snapshot, per event. It omits kinds without any.
func (t *tally) perEvent(before [arrivals]int64, events uint64) map[string]float64 {
	shares := map[string]float64{}
	for kind, n := range t.snapshot() {
		if n > before[kind] {
			shares[arrivalNames[kind]] = float64(n-before[kind]) / float64(events)
		}
	}
	return shares
}
