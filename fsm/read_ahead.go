package fsm

import (
	"bytes"
	"slices"
)

// Limits of one scan of ReadAhead.
const (
	aheadRows  = 512
	aheadBytes = 64 << 10
)

// ReadAhead returns a Reader for a pass over many keys in ascending order, such as all users. It answers Get from
// batches that it scans, which costs a fraction of a point read, and nearly nothing in a sparse table. A key that
// precedes the current batch is read from r.
//
// Rows can be as old as the pass, so do not keep the Reader. It is not safe for concurrent use, nor for a Tx that writes.
func ReadAhead(r Reader) Reader { return &readAhead{Reader: r, batches: map[*Storage]*rowBatch{}} }

type readAhead struct {
	Reader
	batches map[*Storage]*rowBatch
}

// rowBatch has all rows of a table from first to its last key, or to the table's end.
type rowBatch struct {
	first        []byte
	keys, values [][]byte
	reachesEnd   bool
}

// Get implements Reader.
func (r *readAhead) Get(t *Storage, key []byte) ([]byte, bool) {
	b := r.batches[t]
	if b == nil || b.endsBefore(key) {
		b = scanBatch(r.Reader, t, key)
		r.batches[t] = b
	}
	if bytes.Compare(key, b.first) < 0 {
		return r.Reader.Get(t, key)
	}

	i, found := slices.BinarySearchFunc(b.keys, key, bytes.Compare)
	if !found {
		return nil, false
	}
	return b.values[i], true
}

func (b *rowBatch) endsBefore(key []byte) bool {
	return !b.reachesEnd && bytes.Compare(key, b.keys[len(b.keys)-1]) > 0
}

func scanBatch(r Reader, t *Storage, first []byte) *rowBatch {
	b := &rowBatch{first: bytes.Clone(first), reachesEnd: true}
	size := 0
	r.Scan(t, nil, b.first, func(key, value []byte) bool {
		row := slices.Concat(key, value)
		b.keys = append(b.keys, row[:len(key)])
		b.values = append(b.values, row[len(key):])

		size += len(row)
		b.reachesEnd = len(b.keys) < aheadRows && size < aheadBytes
		return b.reachesEnd
	})
	return b
}
