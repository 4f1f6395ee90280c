package state_test

import (
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/log"
	"muster/store"
)

var benchPeers = flag.Int("peers", 4, "full clusters in BenchmarkPeeringDirectory")

// BenchmarkPeeringDirectory measures the directory of full peers in a store on disk, with a node's minimum block cache.
func BenchmarkPeeringDirectory(b *testing.B) {
	const users = 75_000
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	db, err := store.Open(b.TempDir(), store.Options{Logger: slog.New(slog.DiscardHandler), CacheBytes: 16 << 20})
	check(err)
	defer db.Close()
	m, err := fsm.New(db, log.Control, modules()...)
	check(err)
	apply := func(entries ...*log.Entry) {
		for _, e := range entries {
			e.Node, e.Time = 1, fsmtest.Start
			check(m.Apply(m.Applied()+1, fsmtest.Record(b, m.Applied()+1, e))[0].Err)
		}
	}
	apply(founding()...)
	rng := rand.New(rand.NewPCG(1, 1))
	word := func(n int) string { // random letters compress worse than real names
		w := make([]byte, n)
		for i := range w {
			w[i] = byte('a' + rng.IntN(26))
		}
		return string(w)
	}
	var sample []string
	var heapAfterFirst float64
	for i := range *benchPeers {
		p := peer(fmt.Sprint("p", i))
		apply(state.AddEntry(p, "emea", nil))
		var buckets [state.Buckets][]string // a sync arrives in this order
		for range users {
			name := word(6) + "." + word(8) + "@example.com"
			bucket, _ := state.Hash(name)
			buckets[bucket] = append(buckets[bucket], name)
		}
		for names := range slices.Chunk(slices.Concat(buckets[:]...), state.MaxChanges) {
			apply(state.DirectoryEntry(state.ID(p), names, nil))
			sample = append(sample, names[0])
		}
		if i == 0 {
			heapAfterFirst = heapMB()
		}
	}
	check(db.Pebble().Flush())
	b.ReportMetric(float64(db.Pebble().Metrics().Total().TablesSize)/float64(*benchPeers*users), "disk-B/user")
	b.ReportMetric(heapAfterFirst, "heap-MB-first-peer")
	b.ReportMetric(heapMB(), "heap-MB-all-peers")
	start := time.Now()
	for _, name := range sample {
		if len(state.Homes(m, name)) != 1 {
			b.Fatalf("%s has no home", name)
		}
	}
	b.ReportMetric(float64(time.Since(start).Microseconds())/float64(len(sample)), "µs/cold-lookup")
}

func heapMB() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc) / 1e6
}
