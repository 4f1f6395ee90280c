package fsm

import (
	"reflect"

	"muster/log"
)

// Table is a named set of rows of type V in the replicated state, ordered by their stored keys of type K. Each table has
// a digest: a checksum of its rows, which nodes compare to detect divergence. Declare each table once, as a package
// variable. A key or row that cannot be decoded is a broken invariant: reading then panics.
type Table[K, V any] struct {
	s          *Storage
	keys, rows layout
}

// AnyTable is a Table of any types.
type AnyTable interface {
	Name() string
	Personal() Personal
	// Bytes returns a view of the stored keys and rows, for code that handles all tables alike.
	Bytes() *Table[[]byte, []byte]
	// Row decodes a stored row.
	Row(stored []byte) any
	// Recode decodes a stored key and row, and encodes them again. Tests check the table's types with it.
	Recode(key, row []byte) ([]byte, []byte)

	storage() *Storage
}

// NewTable declares a table. The name is stable: it is part of every stored key. So are the layouts of K and V:
//
//   - A pointer to a protobuf message is encoded deterministically.
//   - A string or []byte is stored as it is. A []byte that is read must not be modified, and one from an iterator is valid
//     only during its iteration.
//   - A uint8, uint32, uint64 or int64 is big-endian, and a byte array is stored as it is.
//   - A struct is its fields in order, which must be exported. A zero byte follows each string but the last field, so
//     such a string must not contain one; JIDs and names never do. Only the last field may be a []byte.
//   - A type that implements Encoding has its own layout.
func NewTable[K, V any](name string, personal Personal) *Table[K, V] {
	t := &Table[K, V]{newStorage(name, personal), layoutOf(reflect.TypeFor[K]()), layoutOf(reflect.TypeFor[V]())}
	t.s.declared = t
	return t
}

// Since declares that the table was added to an existing module in cluster version v. Below that version, handlers must
// not write to the table, and nodes leave it out when they compare table checksums.
func (t *Table[K, V]) Since(v log.ClusterVersion) *Table[K, V] {
	t.s.since = v
	return t
}

// Unwatched excludes the table's changes from those passed to Machine.OnApply callbacks. Use it for frequently written
// internal tables, such as indexes.
func (t *Table[K, V]) Unwatched() *Table[K, V] {
	t.s.unwatched = true
	return t
}

// As declares a view of the same rows with other types: for one kind of row in a table that has several, or with V2 =
// []byte to read single fields with EachField. Modules and watchers name the table itself, never a view.
func (t *Table[K, V]) As[K2, V2 any]() *Table[K2, V2] {
	return &Table[K2, V2]{t.s, layoutOf(reflect.TypeFor[K2]()), layoutOf(reflect.TypeFor[V2]())}
}

// Name returns the table's name.
func (t *Table[K, V]) Name() string { return t.s.name }

// Get returns a row and whether it exists. A missing row is the zero value, or an empty protobuf message, never nil.
func (t *Table[K, V]) Get(r Reader, key K) (V, bool) {
	return t.rowOrAbsent(r.Get(t.s, encode(t.keys, key)))
}

// Value is Get for a caller to whom a missing row is an empty one.
func (t *Table[K, V]) Value(r Reader, key K) V {
	row, _ := t.Get(r, key)
	return row
}

// Has reports whether a row exists, without decoding it.
func (t *Table[K, V]) Has(r Reader, key K) bool {
	_, ok := r.Get(t.s, encode(t.keys, key))
	return ok
}

// Put writes a row.
func (t *Table[K, V]) Put(tx *Tx, key K, row V) {
	tx.put(t.s, encode(t.keys, key), encode(t.rows, row), false)
}

// Add writes an empty row, as in a table of None.
func (t *Table[K, V]) Add(tx *Tx, key K) { t.Put(tx, key, *new(V)) }

// Insert is a faster Put for a row that is certain to be new, because its key contains the current log index. Insert
// does not read the previous row from the store. If the row does exist, the table's digest becomes wrong.
func (t *Table[K, V]) Insert(tx *Tx, key K, row V) {
	tx.put(t.s, encode(t.keys, key), encode(t.rows, row), true)
}

// Delete removes a row, if there is one.
func (t *Table[K, V]) Delete(tx *Tx, key K) { tx.write(t.s, encode(t.keys, key), nil, false) }

// PutOrDelete writes a row, or deletes it if keep is false.
func (t *Table[K, V]) PutOrDelete(tx *Tx, key K, row V, keep bool) {
	if keep {
		t.Put(tx, key, row)
	} else {
		t.Delete(tx, key)
	}
}

// Move changes the key of a row, if the row exists. It overwrites any row that already has the new key.
func (t *Table[K, V]) Move(tx *Tx, from, to K) {
	tx.move(t.s, encode(t.keys, from), encode(t.keys, to))
}

// EncodeKey returns a key as it is stored, for a cursor or a reference in another row.
func (t *Table[K, V]) EncodeKey(key K) []byte { return encode(t.keys, key) }

// DecodeKey undoes EncodeKey.
func (t *Table[K, V]) DecodeKey(stored []byte) K { return decode[K](t.s, t.keys, stored) }

// Decode decodes a stored row.
func (t *Table[K, V]) Decode(stored []byte) V { return decode[V](t.s, t.rows, stored) }

func (t *Table[K, V]) rowOrAbsent(stored []byte, exists bool) (row V, _ bool) {
	if exists || t.rows == messageLayout {
		row = t.Decode(stored)
	}
	return row, exists
}

// Bytes implements AnyTable.
func (t *Table[K, V]) Bytes() *Table[[]byte, []byte] {
	return &Table[[]byte, []byte]{t.s, bytesLayout, bytesLayout}
}

// Row implements AnyTable.
func (t *Table[K, V]) Row(stored []byte) any { return t.Decode(stored) }

// Recode implements AnyTable.
func (t *Table[K, V]) Recode(key, row []byte) ([]byte, []byte) {
	return t.EncodeKey(t.DecodeKey(key)), encode(t.rows, t.Decode(row))
}

func (t *Table[K, V]) storage() *Storage { return t.s }
