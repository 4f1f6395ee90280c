package session

import (
	"context"
	"maps"
	"math"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func sampleLedger() *ledger {
	return &ledger{claims: 2, acked: math.MaxUint32, count: 7,
		copies: Copies{Floor: 1, Sent: 14, Received: 12, Recent: []uint64{12, 14}, Since: time.UnixMilli(1000)},
		entries: []ledgerEntry{
			{0, entryStored, 10, ""}, {2, entryRoom, 11, "a@rooms"}, {3, entryReceivedCopy, 12, ""},
			{4, entryRoom, 13, "a@rooms"}, {5, entrySentCopy, 14, ""}, {6, entryRoom, 15, "b@rooms"},
		}}
}

// TestLedgerSettles checks that a handled count acknowledges the stanzas up to it, even when it wraps around, and that
// later carbon copies are flagged for replay.
func TestLedgerSettles(t *testing.T) {
	l, ok := parseLedger(sampleLedger().encode(maxLedgerBytes))
	if !ok || !reflect.DeepEqual(l, sampleLedger()) {
		t.Fatalf("decoded %+v", l)
	}
	got, ok := l.settle(4) // five stanzas
	if want := (received{stored: []uint64{10}, rooms: positions{"a@rooms": 13}}); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("confirmed %+v, want %+v", got, want)
	}
	if c := l.copies; c.Sent != 13 || c.Received != 12 || c.Missing != 14 || !slices.Equal(c.Recent, []uint64{12}) {
		t.Errorf("copies are %+v", c)
	}
}

// TestLedgerIsBounded checks that entries beyond the size limit are treated as not received.
func TestLedgerIsBounded(t *testing.T) {
	const count = 10_000
	l := &ledger{count: count, copies: Copies{Sent: count}}
	for i := range uint32(count) {
		l.entries = append(l.entries, ledgerEntry{index: i, kind: entrySentCopy, number: uint64(i) + 1})
	}
	attr := l.encode(maxLedgerBytes)
	cut, ok := parseLedger(attr)
	if n := len(cut.entries); !ok || len(attr) > maxLedgerBytes || n < 1000 || cut.copies.Sent != uint64(n) || !slices.Equal(cut.entries, l.entries[:n]) {
		t.Errorf("%d bytes with %d entries, copies up to %d", len(attr), n, cut.copies.Sent)
	}
}

func FuzzParseLedger(f *testing.F) {
	f.Add(sampleLedger().encode(maxLedgerBytes), uint32(4))
	f.Fuzz(func(t *testing.T, attr string, handled uint32) {
		l, ok := parseLedger(attr)
		if !ok {
			return
		}
		l.settle(handled)
		if again, ok := parseLedger(l.encode(maxLedgerBytes)); !ok || again.acked != l.acked {
			t.Errorf("%+v does not survive encoding", l)
		}
	})
}

// records is a Recorder that holds the latest record of each session.
type records struct {
	mu     sync.Mutex
	m      map[uint64]Recorded
	writes int
	commit time.Duration
}

func (*records) Confirm(Progress, func()) {}
func (*records) Forget(_, _ uint64)       {}
func (*records) Has(uint64) bool          { return true }
func (*records) Claims(uint64) uint64     { return 0 }

func (r *records) Flush(context.Context) error {
	time.Sleep(r.commit)
	return nil
}

func (r *records) Record(rec Recorded) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.m[rec.ID] = rec
	r.writes++
}

func (r *records) Lookup(id uint64) (Recorded, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec, ok := r.m[id]
	rec.Attrs = maps.Clone(rec.Attrs)
	return rec, ok
}

// TestLedgerIsFenced: a ledger confirms messages only under its own claim and with the session's key. The session is
// not claimed before that is committed, even if its home moves meanwhile.
func TestLedgerIsFenced(t *testing.T) {
	tests := []struct {
		name, key string
		claims    uint64
		want      uint64
	}{
		{"valid", "key", 2, 13},
		{"claimed since", "key", 3, 0},
		{"wrong key", "other", 2, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig(t)
				g.table.Recorder = &records{commit: time.Millisecond, m: map[uint64]Recorded{7: {ID: 7, User: addr("bob"), Record: Record{Key: []byte("key")},
					Claims: tt.claims, Attrs: map[string]string{ledgerAttr: sampleLedger().encode(maxLedgerBytes)}}}}
				go g.table.Resume(t.Context(), ResumeRequest{User: addr("bob"), ID: 7, Key: []byte(tt.key), Handled: 4, Sink: &client{}})
				synctest.Wait()
				g.table.Get(7).Follow()
				time.Sleep(time.Second)
				if got := PositionIn(g.request().Attrs[PositionsAttr], "a@rooms"); got != tt.want {
					t.Errorf("the room's position is %d, want %d", got, tt.want)
				}
			})
		})
	}
}
