package state

import (
	"bytes"
	"slices"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
)

// Place is how far a scan of all stored messages has come. The zero Place is the beginning.
type Place struct {
	imported []byte // key of the next imported message
	number   uint64
}

// PlaceAt returns the beginning of a scan that omits the messages below a number, except the imported ones.
func PlaceAt(number uint64) Place { return Place{number: number} }

// EachStored calls fn for all messages on this node from a place on, the imported ones first, until it returns false.
// It returns the place behind the last call, and whether fn ended the scan.
func EachStored(r fsm.Reader, from Place, fn func(*Message) bool) (next Place, stopped bool) {
	r.Scan(PastMessages, nil, from.imported, func(k, v []byte) bool {
		m := pastMessage(string(k[:bytes.IndexByte(k, 0)]), placeOf(k), v)
		from.imported, stopped = slices.Concat(k, []byte{0}), !fn(&m)
		return !stopped
	})
	if stopped {
		return from, true
	}
	r.Scan(Messages, nil, numberKey(from.number), func(k, v []byte) bool {
		var row messagepb.MessageRow
		fsm.Decode(Messages, v, &row)
		m := message(numberOf(k), &row)
		from.number, stopped = m.Number+1, !fn(&m)
		return !stopped
	})
	return from, stopped
}
