package session

import (
	"context"
	"maps"
	"sync"
	"time"
)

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
