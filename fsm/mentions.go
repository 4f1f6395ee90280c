package fsm

import (
	"slices"
	"strings"

	"muster/log"
)

// Mentions is a reverse index from a bare JID to the rows of a table that refer to it. Renaming a user needs the index
// to find rows such as other users' block list items.
//
// The table may have rows that are older than the index, so the index is built from all rows: by Tx.BuildMentions, or
// below log.RenameIndexes by the first lookup. From then on, Tx updates it on every write.
type Mentions[K any] struct {
	Table AnyTable // the index; it must be listed in Module.Tables

	index     *reverseIndex
	decodeKey func([]byte) K
}

// reverseIndex is a Mentions without its types.
type reverseIndex struct {
	entries *Table[[]byte, None] // keyed by a bare JID and the key of the referring row
	of      *Table[[]byte, []byte]
	jids    func(key, row []byte) []string
}

// indexBuiltKey is the key of the row that marks an index as complete.
var indexBuiltKey = []byte("/built")

// NewMentions declares a reverse index from JIDs to the rows of a table. The jids function returns the bare or full
// JIDs that a row refers to.
func NewMentions[K, V any](name string, since log.ClusterVersion, of *Table[K, V], jids func(K, V) []string) *Mentions[K] {
	of.s.index = &reverseIndex{
		entries: NewTable[[]byte, None](name, ByKey(1, WithAccount, Internal)).Since(since),
		of:      of.Bytes(),
		jids:    func(key, row []byte) []string { return jids(of.DecodeKey(key), of.Decode(row)) },
	}
	return &Mentions[K]{of.s.index.entries, of.s.index, of.DecodeKey}
}

// Rows returns the keys of the rows that refer to the given user.
func (m *Mentions[K]) Rows(tx *Tx, user string) (keys []K) {
	m.index.build(tx)
	for entry := range m.index.entries.Keys(tx, user) {
		keys = append(keys, m.decodeKey(slices.Clone(entry[len(user)+1:])))
	}
	return keys
}

// BuildMentions builds the reverse indexes that do not exist yet, so that no rename or deletion reads a whole table.
func (tx *Tx) BuildMentions() {
	for _, t := range tx.m.tables {
		if t.index != nil {
			t.index.build(tx)
		}
	}
}

func (x *reverseIndex) build(tx *Tx) {
	if x.entries.Has(tx, indexBuiltKey) {
		return
	}

	x.entries.Add(tx, indexBuiltKey)
	for key, row := range x.of.All(tx) {
		for _, entry := range x.entriesOf(key, row) {
			x.entries.Add(tx, entry)
		}
	}
}

func (x *reverseIndex) entriesOf(key, row []byte) (all [][]byte) {
	for _, j := range x.jids(key, row) {
		if bare, _, _ := strings.Cut(j, "/"); strings.Contains(bare, "@") {
			all = append(all, slices.Concat(Prefix(bare), key))
		}
	}
	return all
}

// update adjusts the index for a row that is about to be written. A nil row is being deleted.
func (x *reverseIndex) update(tx *Tx, key, row []byte) {
	if tx.Version() < x.entries.s.since || !x.entries.Has(tx, indexBuiltKey) {
		return
	}

	if old, ok := x.of.Get(tx, key); ok {
		for _, entry := range x.entriesOf(key, old) {
			x.entries.Delete(tx, entry)
		}
	}
	if row != nil {
		for _, entry := range x.entriesOf(key, row) {
			x.entries.Add(tx, entry)
		}
	}
}
