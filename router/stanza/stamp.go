package stanza

import (
	"cmp"
	"encoding/binary"
)

// Stamp is the ordering data that accompanies a MUC room's stanza inside the cluster. It exists only in the binary
// encoding and never reaches a client or another server.
type Stamp struct {
	Order Order // for presence: its position among all the presence that the room has sent

	// These fields are set only on the presence that a room sends an occupant about itself. They identify the
	// occupant's latest membership change, such as a join, that the room has applied. Session is the session ID. Claims
	// is how often the session had been resumed at another node. Input is the sequence number of the client's stanza.
	Session, Claims, Input uint64

	Previous uint64 // for a persisted message: the log number of the room's preceding message, or 0 if there is none

	Step Step // for presence; zero: none
}

// Step links a presence to a MUC room's numbered presence changes. A client that has the changes up to From has those
// up to To once it receives the stanza. From is 0 at the start of an occupant list. If both are equal, the stanza
// repeats that change.
type Step struct{ From, To uint64 }

// PresencePosition returns the end of the stanza's Step; 0 if it has none.
func (p *Packet) PresencePosition() uint64 {
	if p.Stamp == nil {
		return 0
	}
	return p.Stamp.Step.To
}

// Order numbers the presence stanzas that a MUC room sends, so that a recipient can tell which of two is newer.
type Order struct {
	Epoch    uint64 // control log index at which the room's actor started
	Sequence uint64
}

// Before reports whether o is older than other.
func (o Order) Before(other Order) bool {
	return cmp.Or(cmp.Compare(o.Epoch, other.Epoch), cmp.Compare(o.Sequence, other.Sequence)) < 0
}

// IsRemoval reports whether the stanza tells an occupant that it is no longer in a MUC room: an unavailable
// self-presence with a Stamp.
func (p *Packet) IsRemoval() bool {
	return p.Stamp != nil && p.Stamp.Session != 0 && p.Type == TypeUnavailable
}

func (s *Stamp) fields() [6]*uint64 {
	return [...]*uint64{&s.Order.Epoch, &s.Order.Sequence, &s.Session, &s.Claims, &s.Input, &s.Previous}
}

// appendBinary appends the fields as varints; nothing for nil.
func (s *Stamp) appendBinary(dst []byte) []byte {
	if s == nil {
		return dst
	}
	for _, n := range s.fields() {
		dst = binary.AppendUvarint(dst, *n)
	}
	if s.Step != (Step{}) {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, s.Step.From), s.Step.To)
	}
	return dst
}

// stamp reads the MUC ordering data (Stamp) at the end of an encoded packet. It returns nil if there is none.
func (r *binaryReader) stamp() *Stamp {
	if len(r.b) == 0 {
		return nil
	}
	s := &Stamp{}
	for _, n := range s.fields() {
		*n = r.uint64()
	}
	if len(r.b) > 0 {
		s.Step = Step{r.uint64(), r.uint64()}
	}
	return s
}
