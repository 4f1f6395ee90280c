package fsm_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/log"
	"muster/store"
)

// Benchmark sizes, modeled on a busy message log.
const (
	benchEntries = 64  // entries per record
	benchRows    = 6   // rows written per entry
	benchBody    = 300 // bytes of the first row; the others are small
)

var benchTable = fsm.NewTable[[]byte, []byte]("bench", fsm.Impersonal)

// benchModule writes six new rows per entry, the first with the entry's full body. The keys sort after the existing
// rows of one of 256 users.
func benchModule(inserts bool) fsm.Module {
	return fsm.Module{Name: "fsm/config", Tables: []fsm.AnyTable{benchTable}, Handlers: map[log.Kind]fsm.Handler{
		log.SettingSet: func(tx *fsm.Tx, e *log.Entry) error {
			for i := range benchRows {
				value := e.Body[:24]
				if i == 0 {
					value = e.Body
				}
				key := fmt.Appendf(nil, "%d\x00user%04d@example.test\x00%016x.%x", i, e.Body[8], tx.Index(), e.Body[:8])
				if inserts {
					benchTable.Insert(tx, key, value)
				} else {
					benchTable.Put(tx, key, value)
				}
			}
			return nil
		},
	}}
}

// BenchmarkApply applies records of 64 entries to an on-disk store, as the message log does. The variants are: with
// idempotency keys, without, and without keys using Table.Insert. The metric to compare is ns/entry.
func BenchmarkApply(b *testing.B) {
	for _, name := range []string{"keyed", "keyless", "keyless-inserts"} {
		b.Run(name, func(b *testing.B) {
			db, err := store.Open(b.TempDir(), store.Options{CacheBytes: 32 << 20})
			if err != nil {
				b.Fatal(err)
			}
			defer db.Close()
			m, err := fsm.New(db, log.Control, benchModule(name == "keyless-inserts"))
			if err != nil {
				b.Fatal(err)
			}
			if name != "keyed" {
				m.SetKeyless(log.SettingSet)
			}
			index, seq := uint64(0), uint64(0)
			for b.Loop() {
				b.StopTimer()
				entries := make([]*log.Entry, benchEntries)
				for i := range entries {
					body := make([]byte, benchBody)
					binary.BigEndian.PutUint64(body, rand.Uint64())
					body[8] = byte(rand.Uint32())
					seq++
					entries[i] = &log.Entry{Kind: log.SettingSet, Body: body, Key: fmt.Sprintf("key%013d", seq), Node: 1}
				}
				index++
				record := fsmtest.Record(b, index, entries...)
				b.StartTimer()
				for _, res := range m.Apply(index, record) {
					if res.Err != nil {
						b.Fatal(res.Err)
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*benchEntries), "ns/entry")
		})
	}
}
