package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"muster/fsm"
)

// countedRows is a Reader of one table, in which each row's value is its key.
type countedRows struct {
	fsm.Reader
	keys  [][]byte
	reads int
}

func (c *countedRows) Get(_ *fsm.Storage, key []byte) ([]byte, bool) {
	c.reads++
	if _, found := slices.BinarySearchFunc(c.keys, key, bytes.Compare); !found {
		return nil, false
	}
	return key, true
}

func (c *countedRows) Scan(_ *fsm.Storage, _, from []byte, fn func(key, value []byte) bool) {
	c.reads++
	first, _ := slices.BinarySearchFunc(c.keys, from, bytes.Compare)

	var reused []byte
	for _, key := range c.keys[first:] {
		reused = append(reused[:0], key...)
		if !fn(reused, reused) {
			return
		}
	}
}

func TestReadAhead(t *testing.T) {
	const keys = 5000
	keyOf := func(i int) []byte { return fmt.Appendf(nil, "%05d", i) }
	ascending := make([]int, keys)
	for i := range ascending {
		ascending[i] = i
	}
	shuffled := rand.New(rand.NewPCG(1, 2)).Perm(keys)

	for name, c := range map[string]struct {
		isStored func(i int) bool
		order    []int
		maxReads int
	}{
		"full":          {func(int) bool { return true }, ascending, 10},
		"with gaps":     {func(i int) bool { return i%3 == 1 }, ascending, 4},
		"one batch":     {func(i int) bool { return i < 512 }, ascending, 2},
		"empty":         {func(int) bool { return false }, ascending, 1},
		"in any order":  {func(i int) bool { return i%3 == 1 }, shuffled, keys},
		"the same keys": {func(int) bool { return true }, []int{7, 7, 6, 7}, 2},
	} {
		rows := &countedRows{}
		for i := range keys {
			if c.isStored(i) {
				rows.keys = append(rows.keys, keyOf(i))
			}
		}

		ahead := fsm.ReadAhead(rows)
		for _, i := range c.order {
			if value, ok := toys.Get(ahead, keyOf(i)); ok != c.isStored(i) || ok && !bytes.Equal(value, keyOf(i)) {
				t.Fatalf("%s: row %d is %q, %v", name, i, value, ok)
			}
		}
		if rows.reads > c.maxReads {
			t.Errorf("%s: %d reads, want at most %d", name, rows.reads, c.maxReads)
		}
	}
}
