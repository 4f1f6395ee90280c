package stanza

import (
	"cmp"
	"encoding/binary"
)

// Stamp orders a stanza from a MUC room on its way through the cluster. It is part of the binary form only and
// never reaches a client or another server. Nodes before cluster version 5 cannot decode a stamped packet.
type Stamp struct {
	Order Order // of a presence

	// Of a self-presence: the session's latest membership update that the room has applied.
	Session, Claims, Input uint64

	Previous uint64 // of a persisted message: the number of the room's message before it; 0: none
}

// Order is a position in the sequence of a room's presence.
type Order struct {
	Epoch    uint64 // control log index at which the room's actor started
	Sequence uint64
}

// Before reports whether o is older than other.
func (o Order) Before(other Order) bool {
	return cmp.Or(cmp.Compare(o.Epoch, other.Epoch), cmp.Compare(o.Sequence, other.Sequence)) < 0
}

// IsRemoval reports whether the stanza is a stamped self-presence of type unavailable.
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
	return dst
}

// stamp reads the optional stamp that ends a packet.
func (r *binaryReader) stamp() *Stamp {
	if len(r.b) == 0 {
		return nil
	}
	s := &Stamp{}
	for _, n := range s.fields() {
		*n = r.uint64()
	}
	return s
}
