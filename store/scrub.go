package store

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Pebble deletes a row by writing a tombstone. The value stays in its table until a compaction brings the two together,
// which may never happen on a quiet store, and in the unused ends of recycled write-ahead log (WAL) files.

const (
	walFiles   = 6         // more than the current WAL file and the three that Pebble recycles
	readerWait = time.Hour // for the snapshots that can still read deleted values
)

// Scrub removes from the store's files every value that was deleted or overwritten before the call. It works table by
// table, so that Pebble's own compactions continue, and leaves the tables alone that no change has reached. It calls
// pace before each step and stops if that fails. Only one Scrub may run at a time.
func (d *DB) Scrub(ctx context.Context, pace func() error) error {
	for {
		g, err := d.use()
		if err != nil {
			return err
		}

		err = d.scrub(ctx, g, pace)
		if err != nil || d.Pebble() == g.pebble { // else Replace has brought other files
			return fault.Wrap(err, fault.CodeOf(err), "store.scrub", d.dir)
		}
	}
}

// scrub releases the generation.
func (d *DB) scrub(ctx context.Context, g *generation, pace func() error) error {
	defer g.users.Done()

	if err := d.renewWAL(g); err != nil {
		return err
	}
	if err := g.mergeDown(ctx, pace); err != nil {
		return err
	}
	if marked, err := g.markBottom(); err != nil || !marked {
		return err
	}
	return g.mergeDown(ctx, pace)
}

// renewWAL moves all writes into tables, and replaces the WAL files by empty ones.
func (d *DB) renewWAL(g *generation) error {
	if err := g.drain(); err != nil {
		return err
	}

	d.freshWAL.Store(true)
	defer d.freshWAL.Store(false)
	for range walFiles {
		if err := g.pebble.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// walFS gives Pebble a new file in place of a recycled one while fresh is set. Recycling stays on otherwise, because it
// makes each fsync cheaper.
type walFS struct {
	vfs.FS
	fresh *atomic.Bool
}

// ReuseForWrite implements vfs.FS.
func (fs walFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if !fs.fresh.Load() {
		return fs.FS.ReuseForWrite(old, name, category)
	}
	if err := fs.Remove(old); err != nil {
		return nil, err
	}
	return fs.Create(name, category)
}

// Unwrap implements vfs.FS.
func (fs walFS) Unwrap() vfs.FS { return fs.FS }

// mergeDown compacts what the tables hold now into the bottom level.
func (g *generation) mergeDown(ctx context.Context, pace func() error) error {
	levels, err := g.pebble.SSTables()
	if err != nil {
		return err
	}
	var newest pebble.SeqNum
	for _, t := range slices.Concat(levels...) {
		newest = max(newest, t.LargestSeqNum)
	}
	if err := g.awaitReaders(ctx, newest); err != nil {
		return err
	}

	for {
		upper := slices.Concat(levels[:len(levels)-1]...)
		i := slices.IndexFunc(upper, func(t pebble.SSTableInfo) bool { return t.SmallestSeqNum <= newest })
		if i < 0 {
			return nil
		}

		if err := pace(); err != nil {
			return err
		}
		start, end := firstKeyOf(upper[i])
		if err := g.pebble.Compact(ctx, start, end, false); err != nil {
			return err
		}
		if levels, err = g.pebble.SSTables(); err != nil {
			return err
		}
	}
}

// awaitReaders waits until no snapshot predates a write. A compaction keeps the values that a snapshot can read.
func (g *generation) awaitReaders(ctx context.Context, write pebble.SeqNum) error {
	for began := time.Now(); time.Since(began) < readerWait; {
		if open := g.pebble.Metrics().Snapshots; open.Count == 0 || open.EarliestSeqNum > write {
			return nil
		}
		if err := pause.For(ctx, time.Second); err != nil {
			return err
		}
	}
	return fault.New(fault.Unavailable, "store.scrub", g.path,
		"a read of the database has been open for an hour and retains deleted data; restart the node if this persists")
}

// markBottom makes mergeDown rewrite the bottom tables that have tombstones, or values that were kept for a snapshot.
// Pebble rewrites a table only for a write in its range. Deleting range keys is one that changes nothing, since no store
// has any.
func (g *generation) markBottom() (marked bool, err error) {
	levels, err := g.pebble.SSTables(pebble.WithProperties())
	if err != nil {
		return false, err
	}

	for _, t := range levels[len(levels)-1] {
		if t.Properties.NumDeletions == 0 && t.Properties.SnapshotPinnedKeys == 0 {
			continue
		}
		start, end := firstKeyOf(t)
		if err := g.pebble.RangeKeyDelete(start, end, pebble.NoSync); err != nil {
			return false, err
		}
		marked = true
	}
	return marked, g.pebble.Flush()
}

// firstKeyOf returns the smallest range that selects a table.
func firstKeyOf(t pebble.SSTableInfo) (start, end []byte) {
	return t.Smallest.UserKey, append(slices.Clone(t.Smallest.UserKey), 0)
}
