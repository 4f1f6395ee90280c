package compliance

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
	"muster/store"
)

var recordCount = flag.Int("records", 1_000_000, "records in the store of BenchmarkRecord")

// liveHeap counts what is written, and samples the reachable heap meanwhile.
type liveHeap struct{ written, next, peak uint64 }

func (h *liveHeap) Write(p []byte) (int, error) {
	if h.written += uint64(len(p)); h.written >= h.next {
		h.next, h.peak = h.written+h.written/8, max(h.peak, heapInUse())
	}
	return len(p), nil
}

func heapInUse() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// BenchmarkRecord searches and exports 100 days of messages among 1,000 users in the real store: make bench NAME=compliance.
func BenchmarkRecord(b *testing.B) {
	db, err := store.Open(b.TempDir(), store.Options{CacheBytes: 48 << 20, MemTable: 16 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	m, err := fsm.New(db, log.Message, state.MessageModule(), cluster.MessageModule())
	if err != nil {
		b.Fatal(err)
	}
	m.Apply(1, fsmtest.Record(b, 1, cluster.MessageVersionEntry(state.Since)))
	rng, step := rand.New(rand.NewPCG(1, 2)), 100*day/time.Duration(*recordCount)
	someone := func() string { return fmt.Sprintf("user%d@example.com", rng.IntN(1000)) }
	for n := 0; n < *recordCount; {
		entries := make([]*log.Entry, 1000)
		for i := range entries {
			entries[i] = chat(n, someone()+"/desk", someone(), fmt.Sprintf("Please confirm order %x by Friday. 请在周五前确认订单。", rng.Uint64()))
			entries[i].Time, n = fsmtest.Start.Add(time.Duration(n)*step), n+1
		}
		m.Apply(m.Applied()+1, fsmtest.Record(b, m.Applied()+1, entries...))
	}
	s := source{messages: m}

	b.Run("search", func(b *testing.B) {
		var slowest time.Duration
		for range 100 {
			since, began := fsmtest.Start.Add(time.Duration(rng.IntN(90))*day), time.Now()
			q := state.Query{Participant: []state.Party{{JID: someone()}}, Start: since, End: since.Add(7 * day), Reverse: true, Max: defaultLimit}
			sel, err := s.withRooms(b.Context(), q)
			if err != nil {
				b.Fatal(err)
			}
			if page, err := s.page(b.Context(), sel, func() bool { return false }); err != nil || len(page.Records) == 0 {
				b.Fatal(len(page.Records), err)
			}
			slowest = max(slowest, time.Since(began))
		}
		if b.ReportMetric(slowest.Seconds()*1000, "ms/slowest-first-page"); slowest > time.Second {
			b.Errorf("the first page took %v", slowest)
		}
	})
	for _, c := range []struct {
		format string
		days   time.Duration
	}{{"csv", 1}, {"csv", 100}, {"eml", 3}, {"eml", 20}} {
		b.Run(fmt.Sprintf("export/%s/%d-days", c.format, c.days), func(b *testing.B) {
			before, heap := heapInUse(), &liveHeap{}
			records, _ := export(b, s, c.format, state.Query{End: fsmtest.Start.Add(c.days * day)}, heap)
			b.ReportMetric(float64(records), "records")
			b.ReportMetric((float64(heap.peak)-float64(before))/(1<<20), "MiB-peak-heap")
		})
	}
}
