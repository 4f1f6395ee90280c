package store_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"muster/fsm"
	"muster/store"
)

const scrubRowSize = 1000

// BenchmarkScrub measures the worst case, in which every table has a deletion, beside one manual compaction of the whole
// store. Run it with -benchtime 1x.
func BenchmarkScrub(b *testing.B) {
	for _, megabytes := range []int{200, 2000} {
		b.Run(fmt.Sprint(megabytes, "MB"), func(b *testing.B) {
			db, err := store.Open(b.TempDir(), store.Options{})
			if err != nil {
				b.Fatal(err)
			}
			defer db.Close()

			rows := megabytes * 1_000_000 / scrubRowSize
			fillForScrub(b, db, rows)

			compact := func() error { return db.Pebble().Compact(b.Context(), []byte("r"), []byte("s"), false) }
			scrub := func() error { return db.Scrub(b.Context(), b.Context().Err) }
			cpuAfterDeletions(b, db, rows, 0, compact) // moves everything to the bottom level

			b.ReportMetric(cpuAfterDeletions(b, db, rows, 1, compact).Seconds(), "compaction-CPU-s")
			b.ReportMetric(cpuAfterDeletions(b, db, rows, 2, scrub).Seconds(), "scrub-CPU-s")
		})
	}
}

func scrubKey(row int) []byte { return binary.BigEndian.AppendUint32([]byte("r"), uint32(row)) }

func fillForScrub(b *testing.B, db *store.DB, rows int) {
	const batch = 1000
	random := rand.NewChaCha8([32]byte{})

	for first := 0; first < rows; first += batch {
		ops := make([]fsm.Op, batch)
		for i := range ops {
			ops[i] = fsm.Op{Key: scrubKey(first + i), Value: make([]byte, scrubRowSize)}
			_, _ = random.Read(ops[i].Value[:scrubRowSize/2]) // half of each row compresses
		}
		if err := db.Apply(ops); err != nil {
			b.Fatal(err)
		}
	}
}

// cpuAfterDeletions deletes every 500th row, beginning with first, and returns the CPU time that erase then takes.
func cpuAfterDeletions(b *testing.B, db *store.DB, rows, first int, erase func() error) time.Duration {
	var deletions []fsm.Op
	for row := first; row < rows; row += 500 {
		deletions = append(deletions, fsm.Op{Key: scrubKey(row), Delete: true})
	}
	if err := db.Apply(deletions); err != nil {
		b.Fatal(err)
	}

	cpu := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}

	before := cpu()
	if err := erase(); err != nil {
		b.Fatal(err)
	}
	return cpu() - before
}
