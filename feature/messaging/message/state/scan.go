package state

import (
	"bytes"
	"iter"

	"muster/fsm"
)

// Place is how far a scan of all stored messages has come. The zero Place is the beginning.
type Place struct {
	imported pastKey // of the last imported message
	number   uint64
}

// PlaceAt returns the beginning of a scan that omits the messages below a number, except the imported ones.
func PlaceAt(number uint64) Place { return Place{number: number} }

// EachStored calls fn for all messages on this node from a place on, the imported ones first, until it returns false.
// It returns the place behind the last call, and whether fn ended the scan.
func EachStored(r fsm.Reader, from Place, fn func(*Message) bool) (next Place, stopped bool) {
	for key, row := range PastMessages.Range(r).After(from.imported).All() {
		from.imported = key
		if !fn(new(pastMessage(key.Owner, key.Place, row))) {
			return from, true
		}
	}

	for n, row := range Messages.Range(r).From(from.number).All() {
		from.number = n + 1
		if !fn(new(message(n, row))) {
			return from, true
		}
	}
	return from, false
}

// names yields the distinct names at an offset in a range's stored keys, from a key on. It costs one lookup for each.
func names(g fsm.Range[[]byte, []byte], offset int, from []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for {
			key, _, ok := g.From(from).First()
			if !ok {
				return
			}

			name, _, _ := bytes.Cut(key[offset:], []byte{0})
			if !yield(string(name)) {
				return
			}
			from = append(key[:offset+len(name)], 1) // behind all keys with that name
		}
	}
}
