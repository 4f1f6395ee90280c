package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
)

// queueStore has tables, named by one letter, whose first rows were deleted.
type queueStore struct {
	*DB
	tb testing.TB
}

func queueKey(table rune, row int) string { return fmt.Sprintf("%c%08d", table, row) }

func openQueues(tb testing.TB, tables string, deleted, buffer int) queueStore {
	db, err := Open("queues", Options{FS: vfs.NewMem(), WriteBuffer: buffer, MemTable: 16 << 20})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { db.Close() })

	q := queueStore{db, tb}
	for _, table := range tables {
		for row := range deleted {
			q.move(queueKey(table, row), queueKey(table, row+1))
		}
	}
	return q
}

// move deletes one row and puts another in the same batch.
func (q queueStore) move(from, to string) {
	if err := q.Apply([]fsm.Op{{Key: []byte(from), Delete: true}, {Key: []byte(to)}}); err != nil {
		q.tb.Error(err)
	}
}

func (q queueStore) keys(lower, upper string) (all []string) {
	err := q.Scan([]byte(lower), []byte(upper), func(key, _ []byte) bool {
		all = append(all, string(key))
		return true
	})
	if err != nil {
		q.tb.Error(err)
	}
	return all
}

func TestScanSkipsDeletedRows(t *testing.T) {
	q := openQueues(t, "a", newGapSteps, 0)
	for row := newGapSteps; row < 4*newGapSteps; row++ {
		q.keys("a", "b")
		if start := q.cur.gaps.end([]byte("a"), func() bool { return true }); string(start) < queueKey('a', row-longerGapSteps) {
			t.Fatalf("the scan for row %d begins at %q", row, start)
		}
		q.move(queueKey('a', row), queueKey('a', row+1))
	}

	// Only a write that bypasses the store can show that a scan does not read the gap.
	if err := q.Pebble().Set([]byte(queueKey('a', 0)), nil, nil); err != nil {
		t.Fatal(err)
	}
	if got := q.keys("a", "b"); len(got) != 1 {
		t.Errorf("the scan has read %q", got)
	}
}

func TestGapsHideNoRow(t *testing.T) {
	const tables, deleted = "abcdefghijklmnopqr", 2 * newGapSteps // more tables than maxGaps
	for _, buffer := range []int{0, 1 << 10} {
		q, stored := openQueues(t, tables, deleted, buffer), map[string]bool{}
		for _, table := range tables {
			stored[queueKey(table, deleted)] = true
		}

		random := rand.New(rand.NewPCG(1, uint64(buffer)))
		anyTable := func() rune { return rune(tables[random.IntN(len(tables))]) }
		for range 2000 {
			from := slices.Sorted(maps.Keys(stored))[random.IntN(len(stored))]
			to := queueKey(anyTable(), random.IntN(deleted))
			q.move(from, to)
			delete(stored, from)
			stored[to] = true

			table := anyTable()
			lower, upper := string(table), queueKey(table+random.Int32N(2), random.IntN(deleted))
			want := slices.DeleteFunc(slices.Sorted(maps.Keys(stored)), func(key string) bool { return key < lower || key >= upper })
			if got := q.keys(lower, upper); !slices.Equal(got, want) {
				t.Fatalf("from %s to %s: got %q, want %q", lower, upper, got, want)
			}
		}
	}
}

func TestGapsWhileWriting(t *testing.T) {
	const deleted = 2 * newGapSteps
	q := openQueues(t, "a", deleted, 0)

	var readers sync.WaitGroup
	var done atomic.Bool
	for range 3 {
		readers.Go(func() {
			for !done.Load() {
				if got := q.keys("a", "b"); len(got) != 1 {
					t.Errorf("the table always has one row, but a scan found %q", got)
					return
				}
				runtime.Gosched() // or the writer waits for a time slice of each reader
			}
		})
	}

	for i, row := 0, deleted; i < 1000; i++ {
		next := rand.IntN(deleted)
		q.move(queueKey('a', row), queueKey('a', next))
		row = next
		if got := q.keys("a", "b"); len(got) != 1 {
			t.Errorf("the writer found %q", got)
		}
	}
	done.Store(true)
	readers.Wait()
}

func BenchmarkQueueHead(b *testing.B) {
	for _, deleted := range []int{1_000, 30_000} {
		q := openQueues(b, "a", deleted, 0)
		b.Run(fmt.Sprint("store/", deleted), func(b *testing.B) {
			for b.Loop() {
				q.keys("a", "b")
			}
		})
		b.Run(fmt.Sprint("pebble/", deleted), func(b *testing.B) {
			for b.Loop() {
				if err := scan(q.Pebble(), []byte("a"), []byte("b"), func(_, _ []byte) bool { return true }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
