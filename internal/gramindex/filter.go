// Package gramindex tells a substring search which rows of an ordered table it need not read.
//
// Consecutive rows form a block, which has a Bloom filter of the short character sequences in their text, and of terms
// such as a record's type. Up to 64 blocks form a segment, which is one file. A Series is the segments of one table.
//
// Callers: feature/messaging/searchindex builds series; the state packages of the compliance record and the message
// archive select from them.
//
// Invariants: the index only excludes rows, and never one that matches; what it does not cover or cannot read is not
// excluded. This holds while rows are only appended or deleted. Any other change requires a new Series.Dir.
package gramindex

import (
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Each sequence sets one bit. A word has several sequences, so that is selective enough.
const (
	filterOrder = 14
	filterBits  = 1 << filterOrder
	filterFull  = filterBits / 3 // set bits at which a block ends
	maxProbes   = 24             // bits that are tested for a word; more would exclude nothing further
	golden      = 0x9e3779b97f4a7c15
)

// bit is a position in a filter.
type bit uint16

func bitOf(hash uint64) bit { return bit(hash * golden >> (64 - filterOrder)) }

// eachBit calls fn for each sequence of three and of four bytes in a skeleton, except across white space.
func eachBit(skeleton []byte, fn func(bit)) {
	var window uint32
	run := 0
	for _, c := range skeleton {
		if c <= ' ' {
			run = 0
			continue
		}

		window = window<<8 | uint32(c)
		run++
		if run >= 3 {
			fn(bitOf(uint64(window & 0xffffff)))
		}
		if run >= 4 {
			fn(bitOf(uint64(window)))
		}
	}
}

// Term is a property of a row that is not text.
type Term struct {
	hash uint64
	bits int
}

// NewTerm returns the term with a name and values. It takes a number of bits in a filter, each of which excludes at
// least two thirds of the blocks without it.
func NewTerm(bits int, parts ...string) Term {
	t := Term{bits: bits}
	for _, part := range parts {
		t.hash = t.hash*golden + xxhash.Sum64String(part)
	}
	return t
}

func (t Term) eachBit(fn func(bit)) {
	hash := t.hash
	for range t.bits {
		fn(bitOf(hash))
		hash = hash*golden + hash>>32
	}
}

// Filter collects the text and terms of a block's rows.
type Filter struct {
	bits [filterBits]uint8 // 0 or 1
	set  int

	skeletons skeletons
}

func (f *Filter) add(b bit) {
	f.set += int(1 - f.bits[b%filterBits])
	f.bits[b%filterBits] = 1
}

// AddText adds a text in its original form.
func (f *Filter) AddText(text string) { eachBit(f.skeletons.of(text), func(b bit) { f.add(b) }) }

// AddTerm adds a term.
func (f *Filter) AddTerm(t Term) { t.eachBit(f.add) }

func (f *Filter) reset() {
	clear(f.bits[:])
	f.set = 0
}

// Query lists what every matching row has. The zero Query excludes nothing.
type Query struct{ conditions []condition }

// condition is met by a filter that has all bits of any alternative.
type condition [][]bit

// Contains requires substrings of the row's text. Either side may be case-folded, normalized (NFKC or NFKD), or
// stripped of accents and invisible characters. A word of less than three letters or one Chinese character excludes nothing.
func (q *Query) Contains(words ...string) {
	var s skeletons
	for _, word := range words {
		var bits []bit
		eachBit(s.of(word), func(b bit) { bits = append(bits, b) })
		slices.Sort(bits)
		bits = slices.Compact(bits)

		if len(bits) > 0 {
			q.conditions = append(q.conditions, condition{bits[:min(len(bits), maxProbes)]})
		}
	}
}

// HasAny requires one of some terms. Without terms it requires nothing.
func (q *Query) HasAny(terms ...Term) {
	if len(terms) == 0 {
		return
	}

	alternatives := make(condition, len(terms))
	for i, t := range terms {
		t.eachBit(func(b bit) { alternatives[i] = append(alternatives[i], b) })
	}
	q.conditions = append(q.conditions, alternatives)
}
