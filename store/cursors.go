package store

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"muster/internal/fault"
)

// For each read, Pebble opens and searches one file in each level, so a read costs more as the store grows. An iterator
// keeps its files and blocks, which makes the next read near the same key several times cheaper.

const (
	burstReads = 8                      // reads of one table that make a burst, during which iterators are reused
	burstGap   = 2 * time.Millisecond   // the longest pause between the reads of a burst
	cursorLife = 100 * time.Millisecond // an iterator keeps Pebble from deleting obsolete files
)

// cursor is an iterator that may serve several reads of one table, one at a time.
type cursor struct {
	*pebble.Iterator
	burst *burst
	seq   uint64 // rows.seq before it was opened
	epoch uint64
}

// burst is the recent use of one table, either for single rows or for scans.
type burst struct {
	reads int
	last  time.Time
	epoch uint64
	idle  *cursor
}

// bursts has a slot for each table. Tables that share one only get less from their cursor.
type bursts [512]burst

// of returns the slot for a key, which has the name of its fsm.Table before the first zero byte.
func (all *bursts) of(key []byte) *burst {
	table := key[:max(0, bytes.IndexByte(key, 0))]
	return &all[xxhash.Sum64(table)%uint64(len(all))]
}

// cursors holds the iterators between the reads of a burst. Snapshots do not use it.
//
// A cursor is reused only while rows.seq is even and has not changed since before it was opened, so it shows what a
// new iterator would.
type cursors struct {
	mu          sync.Mutex
	gets, scans bursts
	epoch       uint64      // raised by closeIdle, which ends all bursts
	opened      []*burst    // those that have had an idle cursor in this epoch
	expiry      *time.Timer // runs while opened is not empty
}

// take counts a read. In a burst it returns a cursor, whose iterator is nil if the caller has to open it.
func (s *cursors) take(b *burst, seq uint64) *cursor {
	if seq%2 != 0 {
		return nil
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()

	if b.epoch != s.epoch || now.Sub(b.last) > burstGap {
		b.reads, b.epoch = 0, s.epoch
	}
	b.reads++
	b.last = now

	if c := b.idle; c != nil && c.seq == seq {
		b.idle = nil
		return c
	}
	if b.reads < burstReads {
		return nil
	}
	return &cursor{burst: b, seq: seq, epoch: s.epoch}
}

// keep retains a cursor for the next read, unless it is outdated. seq returns the present rows.seq.
func (s *cursors) keep(c *cursor, seq func() uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.seq != seq() || c.epoch != s.epoch || c.burst.idle != nil {
		return false
	}

	c.burst.idle = c
	if len(s.opened) == 0 {
		s.expiry = time.AfterFunc(cursorLife, s.closeIdle)
	}
	if !slices.Contains(s.opened, c.burst) {
		s.opened = append(s.opened, c.burst)
	}
	return true
}

// closeIdle closes the idle cursors, and has those in use closed after their read.
func (s *cursors) closeIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.epoch++
	if len(s.opened) == 0 {
		return
	}

	s.expiry.Stop()
	for _, b := range s.opened {
		if b.idle != nil {
			_ = b.idle.Close() // a cursor with an error is not retained
			b.idle = nil
		}
	}
	s.opened = s.opened[:0]
}

// release ends a read with a cursor.
func (g *generation) release(c *cursor) {
	if c.Error() != nil || !g.cursors.keep(c, g.rows.seq.Load) {
		_ = c.Close() // the read has reported any error
	}
}

// read returns a row from Pebble. seq is rows.seq before the read.
func (g *generation) read(key []byte, seq uint64) (value []byte, found bool, err error) {
	c := g.cursors.take(g.cursors.gets.of(key), seq)
	if c == nil {
		return get(g.pebble, key)
	}
	if c.Iterator == nil {
		c.Iterator, err = g.pebble.NewIter(&pebble.IterOptions{UseL6Filters: true})
		if err != nil {
			return nil, false, fault.Wrap(err, fault.Internal, "store.get", "")
		}
	}
	defer g.release(c)

	if !c.SeekPrefixGE(key) { // the default comparer takes the whole key for the prefix
		return nil, false, fault.Wrap(c.Error(), fault.Internal, "store.get", "")
	}
	value, err = c.ValueAndErr()
	if err != nil {
		return nil, false, fault.Wrap(err, fault.Internal, "store.get", "")
	}
	return append(make([]byte, 0, len(value)), value...), true, nil
}

// iterate is the function iterate on the latest rows. seq is rows.seq before the scan.
func (g *generation) iterate(lower, upper []byte, seq uint64, begin, next func(*pebble.Iterator) bool, fn func(key, value []byte) bool) (err error) {
	c := g.cursors.take(g.cursors.scans.of(lower), seq)
	if c == nil {
		return iterate(g.pebble, lower, upper, begin, next, fn)
	}
	if c.Iterator == nil {
		c.Iterator, err = g.pebble.NewIter(nil)
		if err != nil {
			return fault.Wrap(err, fault.Internal, "store.scan", "")
		}
	}
	defer g.release(c)

	c.SetBounds(lower, upper)
	c.ResetStats()
	return visit(c.Iterator, begin, next, fn)
}

// close closes the database, which must have no users left.
func (g *generation) close() error {
	g.cursors.closeIdle()
	return g.pebble.Close()
}
