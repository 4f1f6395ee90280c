package session

import (
	"slices"
	"time"

	"muster/router/stanza"
)

// When a user's home node changes, persisted messages from the old home may still be in flight to the session. The new
// home does not know that and sends them too. The session's node drops whichever copy arrives second.

const (
	overlapWindow = 10 * time.Second // how long duplicates are dropped after an attach request; longer than a failover
	maxOverlap    = 256              // messages remembered after a change of home node; the old home node cannot have had more than this in flight
)

// overlap lists the persisted messages sent to a client since its session reattached to a home node, so that duplicates
// can be dropped.
type overlap struct {
	until   time.Time // when duplicate detection ends; zero if it is off
	numbers []uint64
	limit   int // of len(numbers)
}

// begin starts duplicate detection. It keeps the messages of a detection that is still running, because the home node
// of that attach request may not have sent its copies yet.
func (o *overlap) begin() {
	if time.Now().After(o.until) {
		o.numbers = nil
	}
	o.numbers = o.numbers[max(0, len(o.numbers)-maxOverlap):]
	o.until, o.limit = time.Now().Add(overlapWindow), len(o.numbers)+maxOverlap
}

// repeats reports whether a persisted message is a duplicate that must be dropped. It remembers the numbers of new
// messages. It checks only for a short time (overlapWindow) after the session reattaches to a home node.
//
// Duplicates are allowed while offline messages are being delivered. The next batch of those is fetched only when the
// client acknowledges the current one, so dropping a batch could stall the delivery.
func (s *Session) repeats(p *stanza.Packet) bool {
	if p.Number == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch o := &s.overlap; {
	case o.until.IsZero():
	case time.Now().After(o.until):
		*o = overlap{}
	case slices.Contains(o.numbers, p.Number):
		return s.attrs.Get(BacklogAttr) == ""
	case len(o.numbers) < o.limit:
		o.numbers = append(o.numbers, p.Number)
	}
	return false
}
