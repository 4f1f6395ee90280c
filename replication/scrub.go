package replication

import (
	"context"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
)

const (
	// scrubSnapshotEvery bounds the disk space of a scrub, since the latest snapshot links the tables that it replaces.
	scrubSnapshotEvery = 10 * time.Second
	// scrubSpace is the free space beyond the reserve that a step needs, in bytes.
	scrubSpace = 512 << 20
	// maxRewriteRetained bounds, in bytes, the retained records that a rewrite of a bbolt log copies while Raft waits.
	maxRewriteRetained = 16 << 20
)

// Scrub removes from this node's files the data that was deleted up to an index: from the state, the snapshot and the
// log. Records that are retained for a member, a transfer or a caller of RetainFrom stay until a later Scrub. The index
// should be old, because any other member that has not reached it then needs a snapshot.
func (g *Group) Scrub(ctx context.Context, index uint64) error {
	if err := g.cfg.Store.Scrub(ctx, g.scrubPace(ctx)); err != nil {
		return err
	}

	g.retention.expired.Store(index)
	if err := g.Snapshot(ctx); err != nil {
		return err
	}
	if err := g.compact(g.snaps.covered()); err != nil { // the snapshot only logs a failure of its own compaction
		return err
	}

	switch logs := g.files.(type) {
	case *journal:
		return logs.store.Scrub(ctx, g.scrubPace(ctx))
	case *boltLog:
		if retained, _ := g.retention.status(); retained > maxRewriteRetained {
			return fault.New(fault.Unavailable, "replication.scrub", g.cfg.Name,
				"deleted data stays in the Raft log, which is retained for log archiving or a snapshot transfer; check muster status")
		}
		return logs.rewrite()
	}
	return nil
}

// scrubPace returns the function to call between the steps of a scrub. It leaves the disk to others half of the time.
func (g *Group) scrubPace(ctx context.Context) func() error {
	var stepped time.Time
	snapshot := time.Now()
	return func() error {
		defer func() { stepped = time.Now() }()

		if !stepped.IsZero() {
			if err := pause.For(ctx, time.Since(stepped)); err != nil {
				return err
			}
		}
		if time.Since(snapshot) >= scrubSnapshotEvery {
			snapshot = time.Now()
			if err := g.Snapshot(ctx); err != nil {
				return err
			}
		}

		if disk := g.cfg.Limits().Disk; disk != nil && disk.ForSnapshot < scrubSpace {
			_ = g.Snapshot(ctx) // frees the tables that were replaced so far
			return fault.New(fault.Unavailable, "replication.scrub", g.cfg.Name,
				"deleted data stays in the data directory, because its disk is too full to rewrite files; free some space")
		}
		return ctx.Err()
	}
}
