package session

import (
	"encoding/base64"
	"encoding/binary"
	"slices"
	"time"

	"muster/router/stanza"
	"muster/router/wire"
)

// Carbon copies (XEP-0280) are not persisted, so they can be lost when the user's home node changes. Most of them can
// be rebuilt, because the original is in the message archive. The session's node tracks which copies its client was
// sent. The new home node rebuilds the missing ones from the archive, and the session's node drops any duplicates.

// CopiesAttr is the attach request attribute that holds the session's carbon copy state (Copies). It is never written
// to the session record.
const CopiesAttr = "copies"

const (
	recentCopies = 64               // how many delivered carbon copies a session remembers; more than a user's actor can have in flight
	copyWindow   = 10 * time.Second // carbon copies sent this long before a change of home node may have been lost; longer than a failover takes
)

// Copies tracks which carbon copies (XEP-0280) a client was sent. Messages are identified by their numbers in the
// message log.
type Copies struct {
	Floor    uint64    // number of the newest message when tracking began; only later messages can need a carbon copy resent
	Sent     uint64    // up to this message number, the client has a copy of everything that the user sent from other clients
	Received uint64    // up to this message number, the client has everything addressed to the user's other clients, as a copy or the original
	Recent   []uint64  // numbers of the copied messages most recently delivered to the client
	Since    time.Time // a home node of release 1.8.0 or earlier looks for lost carbon copies from this time on, or from Missing
	Missing  uint64    // lowest number of a message whose copy did not reach the client; resending starts there; 0 if none
}

// Has reports whether message number n is among those most recently delivered to the client.
func (c *Copies) Has(n uint64) bool { return slices.Contains(c.Recent, n) }

func (c *Copies) position(sent bool) *uint64 {
	if sent {
		return &c.Sent
	}
	return &c.Received
}

// add records that message number n was delivered to the client. The sent argument is true if another of the user's
// resources sent the message, and false if one received it.
func (c *Copies) add(n uint64, sent bool) {
	*c.position(sent) = max(*c.position(sent), n)
	if len(c.Recent) >= recentCopies {
		c.Recent = slices.Delete(c.Recent, 0, 1)
	}
	c.Recent = append(c.Recent, n)
}

// interrupted returns a clone of the carbon copy state, for a session that is changing its home node or moving to
// another node.
//
// Carbon copies sent just before such a change may be lost. The clone therefore asks the home node to check the recent
// past (copyWindow), unless the Since field already gives a start time.
func (c Copies) interrupted() Copies {
	c.Recent = slices.Clone(c.Recent)
	if c.Since.IsZero() {
		c.Since = time.Now().Add(-copyWindow)
	}
	return c
}

func (c *Copies) appendTo(b []byte) []byte {
	for _, n := range []uint64{c.Floor, c.Sent, c.Received, c.Missing, uint64(c.Since.UnixMilli()), uint64(len(c.Recent))} {
		b = binary.AppendUvarint(b, n)
	}
	last := uint64(0)
	for _, n := range slices.Sorted(slices.Values(c.Recent)) {
		b, last = binary.AppendUvarint(b, n-last), n
	}
	return b
}

func readCopies(r *wire.Reader) Copies {
	c := Copies{Floor: r.Uvarint(), Sent: r.Uvarint(), Received: r.Uvarint(), Missing: r.Uvarint(), Since: time.UnixMilli(int64(r.Uvarint()))}
	count, last := r.Uvarint(), uint64(0)
	for r.Bad = r.Bad || count > recentCopies; count > 0 && !r.Bad; count-- {
		last += r.Uvarint()
		c.Recent = append(c.Recent, last)
	}
	return c
}

// MarshalText implements encoding.TextMarshaler.
func (c Copies) MarshalText() ([]byte, error) { return []byte(encodeAttr(c.appendTo(nil))), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *Copies) UnmarshalText(text []byte) error {
	r := decodeAttr(string(text))
	*c = readCopies(r)
	if r.Bad {
		return errMalformed
	}
	return nil
}

// attr encodes the carbon copy state for an attach request (CopiesAttr).
//
// A node of an older release may store this value and repeat it in a later request, when it is outdated. The value
// therefore includes the request's number (generation), which ParseCopies checks.
func (c Copies) attr(generation uint32) string {
	return encodeAttr(c.appendTo(binary.AppendUvarint(nil, uint64(generation))))
}

// ParseCopies reads from an attach request which carbon copies the client already has. Pass the request's CopiesAttr
// value and the request's number (generation). The result is nil if the value is missing, malformed, or left over from
// another request.
func ParseCopies(attr string, generation uint32) *Copies {
	r := decodeAttr(attr)
	madeFor, c := r.Uvarint(), readCopies(r)
	if r.Bad || madeFor != uint64(generation) {
		return nil
	}
	return &c
}

// encodeAttr encodes b as Base64, because attribute values must be text.
func encodeAttr(b []byte) string { return base64.RawStdEncoding.EncodeToString(b) }

func decodeAttr(attr string) *wire.Reader {
	b, err := base64.RawStdEncoding.DecodeString(attr)
	return &wire.Reader{B: b, Bad: err != nil}
}

// copyOf returns the message log number to record in Copies when p is delivered:
//   - for a carbon copy, the number of the original message;
//   - for a message addressed to another of the user's resources, its own number, because the client then needs no copy
//     of it;
//   - for any other stanza, 0.
//
// The second result is true if the user sent the original.
func (s *Session) copyOf(p *stanza.Packet) (n uint64, sent bool) {
	switch {
	case p.Kind != stanza.KindMessage || s.t.CopyNumber == nil:
	case p.To.Resource != "" && p.To.Resource != s.full.Resource && p.Number != 0:
		return p.Number, false
	case p.From == s.user:
		return s.t.CopyNumber(p)
	}
	return 0, false
}

// recordCopy records that a carbon copy of message number n was queued for the client.
func (s *Session) recordCopy(n uint64, sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copies.add(n, sent)
}

func (s *Session) hasCopy(n uint64) bool {
	if n == 0 {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.copies.Has(n)
}

// confirmCopies notes the carbon copies among acknowledged stanzas. After a crash, the home node rebuilds the later ones.
func (s *Session) confirmCopies(ps []*stanza.Packet) {
	for _, p := range ps {
		if n, sent := s.copyOf(p); n != 0 {
			s.mu.Lock()
			position := s.copiesAcked.position(sent)
			*position = max(*position, n)
			s.copiesUnreported = true
			s.mu.Unlock()
		}
	}
}

// reportCopies returns the acknowledged carbon copies, for the session's keeper. The caller must hold the s.out mutex.
func (s *Session) reportCopies() Copies {
	s.mu.Lock()
	defer s.mu.Unlock()
	acked := &s.copiesAcked
	outstanding := acked.Sent < s.copies.Sent || acked.Received < s.copies.Received
	if !outstanding && s.state == attached && s.copy.reported != 0 && !s.t.node.IsIsolated() { // shortens the search of the archive
		acked.Since = time.Now().Add(-copyWindow)
	}

	s.copiesUnreported = false
	return *acked
}
