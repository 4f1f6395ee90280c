package session

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/internal/fault"
)

// sampleLedger is in the encoding of release 1.7.0. Under claim 2, it lists seven stanzas after the count 2^32-1: stored
// message 10, another stanza, room message 11, received copy 12, room message 13, sent copy 14, and room message 15.
const sampleLedger = "Av////8PBwEODADoBwIMAgABCgIDCwdhQHJvb21zAwUMBAMNAAUEDgYDDwdiQHJvb21z"

func settleLedger(t *testing.T, attr string, claims uint64, handled uint32) (*rig, *Session) {
	g := newRig(t)
	g.table.Recorder = &records{m: map[uint64]Recorded{}}
	s := g.table.newSession(7, addr("bob"), &client{}, "", "")
	rec := Recorded{ID: 7, Claims: claims, Attrs: map[string]string{ledgerAttr: attr}}
	if err := s.prepareFromLedger(t.Context(), rec, handled); err != nil {
		t.Fatal(err)
	}
	return g, s
}

// TestLedgerSettles checks that a handled count acknowledges the stanzas up to it, even when it wraps around, and that
// later carbon copies are flagged for replay.
func TestLedgerSettles(t *testing.T) {
	g, s := settleLedger(t, sampleLedger, 2, 4) // five stanzas
	if !slices.Equal(g.acknowledged, []uint64{10}) || !maps.Equal(s.positions, positions{"a@rooms": 13}) {
		t.Errorf("confirmed %v and %v", g.acknowledged, s.positions)
	}
	if c := s.copies; c.Sent != 13 || c.Received != 12 || c.Missing != 14 || !slices.Equal(c.Recent, []uint64{12}) {
		t.Errorf("copies are %+v", c)
	}
}

func TestLedgerIsFenced(t *testing.T) {
	for name, tc := range map[string]struct {
		claims  uint64
		handled uint32
	}{"claimed since": {3, 4}, "count too high": {2, 7}} {
		if g, s := settleLedger(t, sampleLedger, tc.claims, tc.handled); len(g.acknowledged)+len(s.positions) > 0 {
			t.Errorf("%s: confirmed %v and %v", name, g.acknowledged, s.positions)
		}
	}
}

func TestLedgerNeedsTheKey(t *testing.T) {
	g := newRig(t)
	rec := Recorded{ID: 7, User: addr("bob"), Claims: 2, Attrs: map[string]string{ledgerAttr: sampleLedger}}
	rec.Key = []byte("key")
	stored := &records{m: map[uint64]Recorded{7: rec}}
	g.table.Recorder = stored

	_, _, err := g.table.Resume(t.Context(), ResumeRequest{User: rec.User, ID: 7, Key: []byte("other"), Handled: 4, Sink: &client{}})
	if !fault.Is(err, fault.NotFound) || len(g.acknowledged) > 0 || stored.writes > 0 {
		t.Errorf("got %v, with the messages %v confirmed and %d writes", err, g.acknowledged, stored.writes)
	}
}

func FuzzParseLedger(f *testing.F) {
	f.Add(sampleLedger, uint32(4))
	f.Fuzz(func(t *testing.T, attr string, handled uint32) {
		g, _ := settleLedger(t, attr, 2, handled)
		settled, _ := g.table.Recorder.Lookup(7)
		if again, _ := settleLedger(t, settled.Attrs[ledgerAttr], 2, handled+1); len(again.acknowledged) > 0 {
			t.Errorf("the settled ledger confirms %v", again.acknowledged)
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
