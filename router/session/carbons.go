package session

import (
	"encoding/base64"
	"encoding/binary"
	"slices"

	"muster/router/stanza"
	"muster/router/wire"
)

// Carbon copies (XEP-0280) are not persisted, so they can be lost when the user's home node changes or the session's node
// crashes. The session's node tracks which copies its client was sent, the home node rebuilds the missing ones from the
// archive, and the session's node drops any duplicates (router/DESIGN.md, "Carbon copies").

// CopiesAttr is the attach request attribute that holds the session's carbon copy state (Copies). It is never written
// to the session record.
const CopiesAttr = "copies"

// recentCopies is how many delivered carbon copies a session remembers; more than a user's actor can have in flight.
const recentCopies = 64

// Copies tracks which carbon copies (XEP-0280) a client was sent. Messages are identified by their numbers in the
// message log.
type Copies struct {
	Floor    uint64   // number of the newest message when tracking began; only later messages can need a carbon copy resent
	Sent     uint64   // up to this message number, the client has a copy of everything that the user sent from other clients
	Received uint64   // up to this message number, the client has everything addressed to the user's other clients, as a copy or the original
	Recent   []uint64 // numbers of the copied messages most recently delivered to the client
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

func (c *Copies) appendTo(b []byte) []byte {
	for _, n := range []uint64{c.Floor, c.Sent, c.Received, 0, 0, uint64(len(c.Recent))} { // two numbers are retired
		b = binary.AppendUvarint(b, n)
	}
	last := uint64(0)
	for _, n := range slices.Sorted(slices.Values(c.Recent)) {
		b, last = binary.AppendUvarint(b, n-last), n
	}
	return b
}

func readCopies(r *wire.Reader) Copies {
	c := Copies{Floor: r.Uvarint(), Sent: r.Uvarint(), Received: r.Uvarint()}
	_, _ = r.Uvarint(), r.Uvarint()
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

// attr encodes the carbon copy state for the attach request with that number (CopiesAttr).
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

// confirmCopies notes the carbon copies among acknowledged stanzas, for the session's keeper. After a crash, the home node
// rebuilds the later ones.
func (s *Session) confirmCopies(ps []*stanza.Packet) {
	for _, p := range ps {
		if n, sent := s.copyOf(p); n != 0 {
			s.mu.Lock()
			position := s.copiesAcked.position(sent)
			*position = max(*position, n)
			s.acksUnreported = true
			s.mu.Unlock()
		}
	}
}
