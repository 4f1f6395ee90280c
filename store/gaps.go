package store

import (
	"bytes"
	"iter"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"muster/fsm"
)

// Pebble steps over a deleted row until a compaction has removed it. A table that is used as a queue therefore begins
// with thousands of them, and each scan for its oldest row would pass them all again.

const (
	maxGaps = 16

	// The number of Pebble's steps before a scan's first row that creates a gap, and that extends one.
	newGapSteps    = 256
	longerGapSteps = 16
)

// gap is a key range without rows. It includes from, which is the lower bound of some scan, and excludes to.
type gap struct{ from, to []byte }

// gaps lets forward scans skip deleted rows. Snapshots do not use it.
//
// Every gap is true of the store between two batches. A batch shortens the gaps that it writes into while rows.seq is
// odd. A scan uses or records a gap only if rows.seq was even before it opened its iterator, and has not changed since.
type gaps struct {
	mu  sync.RWMutex
	all []gap // the most recently extended last
}

func (s *gaps) index(from []byte) int {
	return slices.IndexFunc(s.all, func(g gap) bool { return bytes.Equal(g.from, from) })
}

// end returns where the gap that begins at a key ends, or nil. current reports whether the caller's view is up to date.
func (s *gaps) end(from []byte, current func() bool) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if i := s.index(from); i >= 0 && current() {
		return s.all[i].to
	}
	return nil
}

func (s *gaps) record(from, to []byte, current func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !current() {
		return
	}

	if i := s.index(from); i >= 0 {
		s.all = slices.Delete(s.all, i, i+1)
	} else if len(s.all) == maxGaps {
		s.all = slices.Delete(s.all, 0, 1)
	}
	s.all = append(s.all, gap{bytes.Clone(from), bytes.Clone(to)})
}

// shorten ends each gap at the first row that a batch puts into it.
func (s *gaps) shorten(ops iter.Seq[fsm.Op]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for op := range ops {
		for i, g := range s.all {
			if !op.Delete && bytes.Compare(g.from, op.Key) <= 0 && bytes.Compare(op.Key, g.to) < 0 {
				s.all[i].to = bytes.Clone(op.Key)
			}
		}
	}
}

// scan begins behind the gap at lower, if there is one.
func (g *generation) scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	seq := g.rows.seq.Load()
	current := func() bool { return seq%2 == 0 && g.rows.seq.Load() == seq }

	first := func(it *pebble.Iterator) (found bool) {
		limit := newGapSteps
		if start := g.gaps.end(lower, current); start != nil {
			limit = longerGapSteps
			found = it.SeekGE(start)
		} else {
			found = it.First()
		}

		switch {
		case it.Stats().ForwardStepCount[pebble.InternalIterCall] < limit:
		case found:
			g.gaps.record(lower, it.Key(), current)
		case upper != nil && it.Error() == nil:
			g.gaps.record(lower, upper, current)
		}
		return found
	}
	return g.iterate(lower, upper, seq, first, (*pebble.Iterator).Next, fn)
}
