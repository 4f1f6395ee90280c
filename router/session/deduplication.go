package session

import (
	"hash/fnv"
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
		return s.repeatsRemote(p)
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

// maxRemoteRepeats is how many messages of remote MUC rooms a session remembers.
const maxRemoteRepeats = 64

// repeatsRemote is repeats for the live messages of a federated or peer room, which have no number here. A failed home
// node may have delivered one without acknowledging it to the node that sent it. That node cannot know, so it must send
// the message to the new home too. Only the room's own stanza-id tells such a copy from the same text sent again.
func (s *Session) repeatsRemote(p *stanza.Packet) bool {
	if p.Kind != stanza.KindMessage || p.Type != stanza.TypeGroupchat || p.Stamp != nil {
		return false
	}
	local := s.t.ServiceOrder != nil && s.t.ServiceOrder.Number(p) != 0
	history := p.Has(stanza.NSDelay, "delay") // each join gets it again
	if local || history || !p.HasStanzaID(p.From.Bare()) {
		return false
	}

	hash := fnv.New64a()
	hash.Write([]byte(p.From.String() + "\x00" + p.ID + "\x00"))
	hash.Write(p.Inner)
	sum := hash.Sum64()

	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.remoteMessages, sum) {
		return time.Now().Before(s.overlap.until)
	}
	if len(s.remoteMessages) == maxRemoteRepeats {
		s.remoteMessages = slices.Delete(s.remoteMessages, 0, 1)
	}
	s.remoteMessages = append(s.remoteMessages, sum)
	return false
}
