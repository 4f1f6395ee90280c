package fsm

import (
	"bytes"
	"strings"
	"sync/atomic"

	"muster/log"
)

// Table is a named set of key-value rows in the replicated state. Each table has a digest: a checksum of its rows,
// which nodes compare to detect divergence. Declare each table once, as a package variable, because a Change identifies
// its table by pointer.
type Table struct {
	name   string
	prefix []byte
	since  log.ClusterVersion
	index  *Mentions // reverse index from JIDs to this table's rows; nil if there is none

	personal  Personal
	unwatched bool
}

// NewTable declares a table. The name is stable: it is part of every stored key.
func NewTable(name string, personal Personal) *Table {
	if name == "" || strings.IndexByte(name, 0) >= 0 || strings.IndexByte(name, 0xff) >= 0 || name[0] == '!' {
		panic("fsm: bad table name " + name)
	}
	return &Table{name: name, prefix: append([]byte(name), 0), personal: personal}
}

// Since declares that the table was added to an existing module in cluster version v. Below that version, handlers must
// not write to the table, and nodes leave it out when they compare table checksums.
func (t *Table) Since(v log.ClusterVersion) *Table {
	t.since = v
	return t
}

// Unwatched excludes the table's changes from those passed to Machine.OnApply callbacks. Use it for frequently written
// internal tables, such as indexes.
func (t *Table) Unwatched() *Table {
	t.unwatched = true
	return t
}

// Name returns the table's name.
func (t *Table) Name() string { return t.name }

func (t *Table) key(k []byte) []byte {
	return append(append(make([]byte, 0, len(t.prefix)+len(k)), t.prefix...), k...)
}

// Key joins the parts of a composite key. Parts must not contain a zero byte; JIDs and names never do.
func Key(parts ...string) []byte { return []byte(strings.Join(parts, "\x00")) }

// Prefix returns the prefix of all composite keys that start with the given parts.
func Prefix(parts ...string) []byte { return append(Key(parts...), 0) }

// SplitKey undoes Key.
func SplitKey(key []byte) []string { return strings.Split(string(key), "\x00") }

// prefixEnd returns the smallest key that is greater than every key with this prefix.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i] != 0xff {
			end[i]++
			return end[:i+1]
		}
	}
	return nil
}

// Reader reads the tables at some applied index. Machine, Tx and View are Readers.
// A store that cannot be read is a broken invariant: reading then panics.
type Reader interface {
	// Get returns the row of t at key and whether it exists. The caller must not modify the returned bytes.
	Get(t *Table, key []byte) ([]byte, bool)
	// Scan calls fn in key order for the rows of t whose key begins with prefix, until fn returns false. The from
	// argument, if not nil, is an inclusive lower bound. The slices passed to fn are valid only during that call.
	Scan(t *Table, prefix, from []byte, fn func(key, value []byte) bool)
	// ScanBack is like Scan, but in descending key order. The before argument, if not nil, is an exclusive upper bound.
	ScanBack(t *Table, prefix, before []byte, fn func(key, value []byte) bool)
	// Index returns the log index of the last entry applied to these rows.
	Index() uint64
	// Clock returns the replicated time of these rows.
	Clock() Clock
}

// Change is one row that an entry changed.
type Change struct {
	Table  *Table
	Key    []byte
	Before []byte // old value; nil if the row is new
	After  []byte // new value; nil if the row was deleted
	Index  uint64 // log index of the entry

	decoded *atomic.Value // caches the result of Decoded; nil if the Change was not created by a Machine
}

// Decoded returns decode(c) and caches the result, so that a change is decoded only once for all OnApply callbacks.
// Callers share the result and must not modify it.
func Decoded[T any](c Change, decode func(Change) *T) *T {
	if c.decoded == nil {
		return decode(c)
	}
	v, ok := c.decoded.Load().(*T)
	if !ok {
		v = decode(c)
		c.decoded.Store(v)
	}
	return v
}
