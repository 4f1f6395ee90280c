package fsm

import (
	"bytes"
	"slices"
)

// span is a Range without its types. It is never modified: narrowing returns a copy.
type span struct {
	r        Reader
	table    *Storage
	prefix   []byte
	from     []byte // inclusive; nil: no bound
	before   []byte // exclusive; nil: no bound
	limit    int    // negative: none
	backward bool
}

// The functions of a span are not inlined, because the compiler would repeat them for the types of every table.

//go:noinline
func newSpan(r Reader, table *Storage, leading []string) *span {
	s := &span{r: r, table: table, limit: -1}
	if len(leading) > 0 {
		s.prefix = Prefix(leading...)
	}
	return s
}

//go:noinline
func (s *span) under(more []byte) *span {
	narrow := *s
	narrow.prefix = slices.Concat(s.prefix, more)
	return &narrow
}

//go:noinline
func (s *span) startingAt(key []byte, included bool) *span {
	narrow := *s
	narrow.from = key
	if !included {
		narrow.from = slices.Concat(key, []byte{0})
	}
	return &narrow
}

//go:noinline
func (s *span) endingBefore(key []byte) *span {
	narrow := *s
	narrow.before = append([]byte{}, key...)
	return &narrow
}

//go:noinline
func (s *span) ordered(backward bool, limit int) *span {
	narrow := *s
	narrow.backward, narrow.limit = backward, limit
	return &narrow
}

// each calls fn with the stored keys and rows until it returns false.
//
//go:noinline
func (s *span) each(fn func(key, row []byte) bool) {
	left := s.limit
	if left == 0 {
		return
	}

	visit := func(key, row []byte) bool {
		tooLow := s.backward && bytes.Compare(key, s.from) < 0
		tooHigh := !s.backward && s.before != nil && bytes.Compare(key, s.before) >= 0
		left--
		return !tooLow && !tooHigh && fn(key, row) && left != 0
	}
	if s.backward {
		s.r.ScanBack(s.table, s.prefix, s.before, visit)
	} else {
		s.r.Scan(s.table, s.prefix, s.from, visit)
	}
}

// first returns copies of the first key and row.
//
//go:noinline
func (s *span) first() (key, row []byte, ok bool) {
	for k, v := range s.each {
		return bytes.Clone(k), bytes.Clone(v), true
	}
	return nil, nil, false
}

// count counts the rows, and deletes them unless tx is nil.
//
//go:noinline
func (s *span) count(tx *Tx) (n int) {
	for key := range s.each {
		if tx != nil {
			tx.write(s.table, key, nil, false)
		}
		n++
	}
	return n
}
