package fsm

import "sync/atomic"

// Change is one row that an entry changed. Table.KeyOf, Before and After decode it.
type Change struct {
	Table  AnyTable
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

// KeyOf returns the key of a change of this table.
func (t *Table[K, V]) KeyOf(c Change) K { return t.DecodeKey(c.Key) }

// Before returns the row before a change of this table, and whether it existed; see Get.
func (t *Table[K, V]) Before(c Change) (V, bool) { return t.rowOrAbsent(c.Before, c.Before != nil) }

// After returns the row after a change of this table, and whether it exists; see Get.
func (t *Table[K, V]) After(c Change) (V, bool) { return t.rowOrAbsent(c.After, c.After != nil) }
