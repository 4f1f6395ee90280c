package state

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"slices"

	"muster/fsm"
)

// Of returns the latest messages of an owner between two numbers, in order: in the archive, or waiting.
func Of(r fsm.Reader, owner string, from, before uint64, limit int) []Message {
	var numbers []uint64
	for key := range archives.Range(r, owner).From(archiveKey{owner, from}).Before(archiveKey{owner, before}).Backward().Limit(limit).Keys() {
		numbers = append(numbers, key.Number)
	}
	for _, n := range Queue(r, owner) {
		if n >= from && n < before {
			numbers = append(numbers, n)
		}
	}
	return latest(r, numbers, limit)
}

// OwnersUnder returns the JIDs that begin with a prefix and have an archive.
func OwnersUnder(r fsm.Reader, prefix string) []string {
	return slices.Collect(names(storedArchives.Range(r).StartingWith(prefix), 0, nil))
}

// Between is Of for the messages that two JIDs have exchanged. It reads both archives and both queues.
func Between(r fsm.Reader, a, b string, from, before uint64, limit int) []Message {
	var numbers []uint64
	for _, q := range []*Query{{Owner: a, With: b}, {Owner: b, With: a}} {
		most := len(numbers) + limit
		archive := source{r: r, q: q}
		archive.scan(span{lo: from, hi: before}, true, func(n uint64) bool {
			numbers = append(numbers, n)
			return len(numbers) < most
		})

		for _, n := range Queue(r, q.Owner) {
			if n < from || n >= before {
				continue
			}
			if m, ok := ByNumber(r, n); ok && m.From == q.With {
				numbers = append(numbers, n)
			}
		}
	}
	return latest(r, numbers, limit)
}

// latest returns the messages with the highest numbers, in order.
func latest(r fsm.Reader, numbers []uint64, limit int) []Message {
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	var out []Message
	for _, n := range numbers[max(0, len(numbers)-limit):] {
		if m, ok := ByNumber(r, n); ok {
			out = append(out, m)
		}
	}
	return out
}

// Named returns the messages that an id may mean, the latest first: one that an
// archive gave, or a client: bears says of a message whether it does. It looks
// at no more than most of the latest messages for the latter.
func Named(r fsm.Reader, id string, bears func(m *Message) bool, most, limit int) (out []Message) {
	if b, err := base64.RawURLEncoding.Strict().DecodeString(id); err == nil && len(b) == 16 {
		if m, ok := ByNumber(r, binary.BigEndian.Uint64(b)); ok && (m.ID(m.From) == id || m.ID(m.To) == id) {
			return []Message{m}
		}
	}
	plain := []byte(id) // as it stands in a stanza, up to a character that is written otherwise there
	if i := bytes.IndexAny(plain, `&<>"'`); i >= 0 {
		plain = plain[:i]
	}
	for n, stored := range storedMessages.Range(r).Backward().All() {
		if bytes.Contains(stored, plain) {
			if m, ok := ByNumber(r, n); ok && bears(&m) {
				out = append(out, m)
			}
		}

		most--
		if most <= 0 || len(out) >= limit {
			break
		}
	}
	return out
}
