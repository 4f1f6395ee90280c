package fsm

import (
	"iter"
	"reflect"
)

// Range selects consecutive rows of a table, in key order. An iterator on a Tx does not see what its loop writes, so
// the loop may change and delete rows.
type Range[K, V any] struct {
	t *Table[K, V]
	s *span
}

// Range selects the rows whose keys begin with the given string fields, or all rows.
//
// It and the next three methods are generic so that the compiler builds a Range only where one is used, and not in every
// package that names the table.
func (t *Table[K, V]) Range[R Reader](r R, leading ...string) Range[K, V] {
	return Range[K, V]{t, newSpan(r, t.s, leading)}
}

// All is short for Range(r, leading...).All().
func (t *Table[K, V]) All[R Reader](r R, leading ...string) iter.Seq2[K, V] {
	return t.Range(r, leading...).All()
}

// Keys is short for Range(r, leading...).Keys().
func (t *Table[K, V]) Keys[R Reader](r R, leading ...string) iter.Seq[K] {
	return t.Range(r, leading...).Keys()
}

// Values is short for Range(r, leading...).Values().
func (t *Table[K, V]) Values[R Reader](r R, leading ...string) iter.Seq[V] {
	return t.Range(r, leading...).Values()
}

// DeleteAll deletes the rows of Range(tx, leading...), and returns their number.
func (t *Table[K, V]) DeleteAll(tx *Tx, leading ...string) int {
	return newSpan(tx, t.s, leading).count(tx)
}

// Under narrows the range to the keys whose next fields are those of a value, such as a number.
func (g Range[K, V]) Under[P any](fields P) Range[K, V] {
	return Range[K, V]{g.t, g.s.under(encodeFields(reflect.ValueOf(fields), false))}
}

// StartingWith narrows the range to the keys whose next field starts with a text.
func (g Range[K, V]) StartingWith(text string) Range[K, V] {
	return Range[K, V]{g.t, g.s.under([]byte(text))}
}

// From leaves out the keys that precede key.
func (g Range[K, V]) From(key K) Range[K, V] {
	return Range[K, V]{g.t, g.s.startingAt(g.t.EncodeKey(key), true)}
}

// After leaves out key and the keys that precede it.
func (g Range[K, V]) After(key K) Range[K, V] {
	return Range[K, V]{g.t, g.s.startingAt(g.t.EncodeKey(key), false)}
}

// Before leaves out key and the keys that follow it.
func (g Range[K, V]) Before(key K) Range[K, V] {
	return Range[K, V]{g.t, g.s.endingBefore(g.t.EncodeKey(key))}
}

// Backward reverses the order.
func (g Range[K, V]) Backward() Range[K, V] { return Range[K, V]{g.t, g.s.ordered(true, g.s.limit)} }

// Limit ends the range after n rows.
func (g Range[K, V]) Limit(n int) Range[K, V] {
	return Range[K, V]{g.t, g.s.ordered(g.s.backward, max(n, 0))}
}

// All iterates over the keys and rows.
//
//go:noinline
func (g Range[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		g.s.each(func(key, row []byte) bool { return yield(g.t.DecodeKey(key), g.t.Decode(row)) })
	}
}

// Keys iterates over the keys, and decodes no row.
//
//go:noinline
func (g Range[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) {
		g.s.each(func(key, _ []byte) bool { return yield(g.t.DecodeKey(key)) })
	}
}

// Values iterates over the rows, and decodes no key.
//
//go:noinline
func (g Range[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		g.s.each(func(_, row []byte) bool { return yield(g.t.Decode(row)) })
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
//
//go:noinline
func (g Range[K, V]) First() (key K, row V, ok bool) {
	k, v, ok := g.s.first()
	if ok {
		key = g.t.DecodeKey(k)
	}
	row, _ = g.t.rowOrAbsent(v, ok)
	return key, row, ok
}

// Count returns the number of rows.
func (g Range[K, V]) Count() int { return g.s.count(nil) }

// Empty reports whether there is no row.
func (g Range[K, V]) Empty() bool {
	_, _, ok := g.s.first()
	return !ok
}

// Any reports whether a row matches.
//
//go:noinline
func (g Range[K, V]) Any(match func(V) bool) (found bool) {
	g.s.each(func(_, row []byte) bool {
		found = match(g.t.Decode(row))
		return !found
	})
	return found
}

// Update calls change for each row, and writes the row if it returns true. V must be a pointer.
//
//go:noinline
func (g Range[K, V]) Update(tx *Tx, change func(V) bool) {
	g.s.each(func(key, stored []byte) bool {
		row := g.t.Decode(stored)
		if change(row) {
			tx.put(g.t.s, key, encode(g.t.rows, row), false)
		}
		return true
	})
}

// Delete deletes the rows, and returns their number.
func (g Range[K, V]) Delete(tx *Tx) int { return g.s.count(tx) }
