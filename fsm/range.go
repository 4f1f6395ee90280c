package fsm

import (
	"bytes"
	"iter"
	"reflect"
	"slices"
)

// Range selects consecutive rows of a table, in key order. An iterator on a Tx does not see what its loop writes, so
// the loop may change and delete rows.
type Range[K, V any] struct {
	t        *Table[K, V]
	r        Reader
	prefix   []byte
	from     []byte // inclusive; nil: no bound
	before   []byte // exclusive; nil: no bound
	limit    int    // negative: none
	backward bool
}

// Range selects the rows whose keys begin with the given string fields, or all rows.
func (t *Table[K, V]) Range(r Reader, leading ...string) Range[K, V] {
	g := Range[K, V]{t: t, r: r, limit: -1}
	if len(leading) > 0 {
		g.prefix = Prefix(leading...)
	}
	return g
}

// All is short for Range(r, leading...).All().
func (t *Table[K, V]) All(r Reader, leading ...string) iter.Seq2[K, V] {
	return t.Range(r, leading...).All()
}

// Keys is short for Range(r, leading...).Keys().
func (t *Table[K, V]) Keys(r Reader, leading ...string) iter.Seq[K] {
	return t.Range(r, leading...).Keys()
}

// Values is short for Range(r, leading...).Values().
func (t *Table[K, V]) Values(r Reader, leading ...string) iter.Seq[V] {
	return t.Range(r, leading...).Values()
}

// DeleteAll deletes the rows of Range(tx, leading...), and returns their number.
func (t *Table[K, V]) DeleteAll(tx *Tx, leading ...string) int {
	return t.Range(tx, leading...).Delete(tx)
}

// Under narrows the range to the keys whose next fields are those of a value, such as a number.
func (g Range[K, V]) Under[P any](fields P) Range[K, V] {
	g.prefix = slices.Concat(g.prefix, encodeFields(reflect.ValueOf(fields), false))
	return g
}

// StartingWith narrows the range to the keys whose next field starts with a text.
func (g Range[K, V]) StartingWith(text string) Range[K, V] {
	g.prefix = slices.Concat(g.prefix, []byte(text))
	return g
}

// From leaves out the keys that precede key.
func (g Range[K, V]) From(key K) Range[K, V] {
	g.from = g.t.keys.encode(key)
	return g
}

// After leaves out key and the keys that precede it.
func (g Range[K, V]) After(key K) Range[K, V] {
	g.from = slices.Concat(g.t.keys.encode(key), []byte{0})
	return g
}

// Before leaves out key and the keys that follow it.
func (g Range[K, V]) Before(key K) Range[K, V] {
	g.before = append([]byte{}, g.t.keys.encode(key)...)
	return g
}

// Backward reverses the order.
func (g Range[K, V]) Backward() Range[K, V] {
	g.backward = true
	return g
}

// Limit ends the range after n rows.
func (g Range[K, V]) Limit(n int) Range[K, V] {
	g.limit = max(n, 0)
	return g
}

// stored iterates over the stored keys and rows.
func (g Range[K, V]) stored(yield func(key, row []byte) bool) {
	left := g.limit
	if left == 0 {
		return
	}

	visit := func(key, row []byte) bool {
		tooLow := g.backward && bytes.Compare(key, g.from) < 0
		tooHigh := !g.backward && g.before != nil && bytes.Compare(key, g.before) >= 0
		left--
		return !tooLow && !tooHigh && yield(key, row) && left != 0
	}
	if g.backward {
		g.r.ScanBack(g.t, g.prefix, g.before, visit)
	} else {
		g.r.Scan(g.t, g.prefix, g.from, visit)
	}
}

// All iterates over the keys and rows.
func (g Range[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		g.stored(func(key, row []byte) bool { return yield(g.t.DecodeKey(key), g.t.Decode(row)) })
	}
}

// Keys iterates over the keys, and decodes no row.
func (g Range[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) {
		g.stored(func(key, _ []byte) bool { return yield(g.t.DecodeKey(key)) })
	}
}

// Values iterates over the rows, and decodes no key.
func (g Range[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		g.stored(func(_, row []byte) bool { return yield(g.t.Decode(row)) })
	}
}

// Map returns the results of fn for all rows; nil if there is no row.
func (g Range[K, V]) Map[T any](fn func(K, V) T) (all []T) {
	for key, row := range g.All() {
		all = append(all, fn(key, row))
	}
	return all
}

// First returns the first key and row, and false if there is none; see Table.Get.
func (g Range[K, V]) First() (key K, row V, ok bool) {
	g.stored(func(k, v []byte) bool {
		key, row, ok = g.t.DecodeKey(bytes.Clone(k)), g.t.Decode(bytes.Clone(v)), true
		return false
	})
	if !ok {
		row = g.t.rows.absent()
	}
	return key, row, ok
}

// Count returns the number of rows.
func (g Range[K, V]) Count() (n int) {
	for range g.stored {
		n++
	}
	return n
}

// Empty reports whether there is no row.
func (g Range[K, V]) Empty() bool {
	for range g.stored {
		return false
	}
	return true
}

// Any reports whether a row matches.
func (g Range[K, V]) Any(match func(V) bool) bool {
	for row := range g.Values() {
		if match(row) {
			return true
		}
	}
	return false
}

// Update calls change for each row, and writes the row if it returns true. V must be a pointer.
func (g Range[K, V]) Update(tx *Tx, change func(V) bool) {
	for key, stored := range g.stored {
		row := g.t.Decode(stored)
		if change(row) {
			tx.Put(g.t, key, g.t.rows.encode(row))
		}
	}
}

// Delete deletes the rows, and returns their number.
func (g Range[K, V]) Delete(tx *Tx) (n int) {
	for key := range g.stored {
		tx.Delete(g.t, key)
		n++
	}
	return n
}
