package store

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
)

// These tests run on virtual time, where consecutive reads are always a burst.

func openUncached(t *testing.T, buffer int) *DB {
	db, err := Open("cursors", Options{FS: vfs.NewMem(), WriteBuffer: buffer})
	if err != nil {
		t.Fatal(err)
	}
	db.cur.rows.resize(0)
	return db
}

func mustClose(t *testing.T, db *DB) {
	if err := db.Close(); err != nil { // Pebble reports an iterator that is still open
		t.Error(err)
	}
}

func TestBurstsReadWhatWasWritten(t *testing.T) {
	for _, buffer := range []int{0, 256} {
		synctest.Test(t, func(t *testing.T) {
			db := openUncached(t, buffer)
			defer mustClose(t, db)
			rng, model := rand.New(rand.NewPCG(1, 2)), map[string]string{}
			key := func() string { return fmt.Sprintf("t%d\x00%d", rng.IntN(2), rng.IntN(200)) }

			for step := range 20_000 {
				k := key()
				switch n := rng.IntN(1000); {
				case n == 0:
					if err := db.cur.pebble.Flush(); err != nil {
						t.Fatal(err)
					}
				case n < 15:
					var ops []fsm.Op
					for range 10 {
						k := key()
						op := fsm.Op{Key: []byte(k), Value: fmt.Append(nil, step), Delete: rng.IntN(3) == 0}
						ops = append(ops, op)
						model[k] = string(op.Value)
						if op.Delete {
							delete(model, k)
						}
					}
					if err := db.Apply(ops); err != nil {
						t.Fatal(err)
					}
				case n < 600:
					got, found, err := db.Get([]byte(k))
					if want, exists := model[k]; err != nil || found != exists || string(got) != want {
						t.Fatalf("step %d: %q is %q, %v, %v; want %q", step, k, got, found, err, want)
					}
				default:
					checkScan(t, db, model, k, n%2 == 0)
				}
			}
		})
	}
}

// checkScan compares the rows with a prefix with the model.
func checkScan(t *testing.T, db *DB, model map[string]string, prefix string, back bool) {
	t.Helper()
	upper := prefix + "\xff"
	want := slices.DeleteFunc(slices.Collect(maps.Keys(model)), func(k string) bool { return k < prefix || k >= upper })
	slices.Sort(want)
	scan := db.Scan
	if back {
		slices.Reverse(want)
		scan = db.ScanBack
	}

	var got []string
	err := scan([]byte(prefix), []byte(upper), func(k, v []byte) bool {
		_ = db.Scan(k, []byte(upper), func(_, _ []byte) bool { return false }) // must not move the outer scan
		if string(v) == model[string(k)] {
			got = append(got, string(k))
		}
		return true
	})
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("the scan of %q gave %q, %v; want %q", prefix, got, err, want)
	}
}

func TestBurstsMissNoConcurrentBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openUncached(t, 0)
		defer mustClose(t, db)
		key := []byte("t\x00counter")

		const batches = 500
		var applied atomic.Uint64
		var readers sync.WaitGroup
		for range 3 {
			readers.Go(func() {
				for least := uint64(1); least < batches; {
					least = max(least, applied.Load())
					value, found, _ := db.Get(key)
					if !found && least == 1 {
						continue
					}
					if !found || binary.BigEndian.Uint64(value) < least {
						t.Errorf("read %x after %d", value, least)
						return
					}
					least = binary.BigEndian.Uint64(value)
				}
			})
		}

		for n := uint64(1); n <= batches; n++ {
			if err := db.Apply([]fsm.Op{{Key: key, Value: binary.BigEndian.AppendUint64(nil, n)}}); err != nil {
				t.Error(err)
			}
			applied.Store(n)
			for range 2 * burstReads {
				if value, _, _ := db.Get(key); binary.BigEndian.Uint64(value) != n {
					t.Errorf("read %x after writing %d", value, n)
				}
			}
		}
		readers.Wait()
	})
}

func TestBurstSharesOneIteratorAndReleasesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openUncached(t, 0)
		defer mustClose(t, db)
		if err := db.Apply([]fsm.Op{{Key: []byte("t\x00a")}, {Key: []byte("t\x00z")}}); err != nil {
			t.Fatal(err)
		}
		if err := db.cur.pebble.Flush(); err != nil {
			t.Fatal(err)
		}
		read := func(n int) (open int64) {
			for i := range n {
				_, _, _ = db.Get(fmt.Append(nil, "t\x00m", i))
			}
			return db.cur.pebble.Metrics().TableIters
		}

		if open := read(burstReads - 1); open != 0 {
			t.Errorf("%d files are held after single reads", open)
		}
		if open := read(1000); open != 1 {
			t.Errorf("%d files are held during a burst, want 1", open)
		}
		if seeks := db.cur.cursors.gets.of([]byte("t\x00")).idle.Stats().ForwardSeekCount[0]; seeks != 1000 {
			t.Errorf("the iterator has served %d of 1000 reads", seeks)
		}

		time.Sleep(2 * cursorLife)
		if open := read(0); open != 0 {
			t.Errorf("%d files are still held after the burst", open)
		}
	})
}
