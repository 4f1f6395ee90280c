package node

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"muster/internal/process/pause"
	"muster/internal/storage/disk"
	"muster/router/jobs"
)

// Deleted messages keep their space until a compaction reaches them and the Raft snapshot no longer links their tables.
// A node that is short of space does both at once.
const (
	reclaimPoll   = 10 * time.Second
	reclaimPause  = 200 * time.Millisecond // before a step, so that Pebble has the statistics of new tables
	reclaimBelow  = 1 << 30                // free bytes; the remedy for a full disk lowers disk.reserve, which must not end the shortage
	reclaimAfter  = time.Hour              // for which it goes on after a shortage, because the remedy may still be deleting messages
	reclaimUnlink = 16 << 20               // bytes by which the store must shrink to be worth a snapshot
)

// reclaimer frees the space of deleted messages.
type reclaimer struct {
	node *Node

	short   time.Time // when the disk was last short
	linked  int64     // the store's greatest size since the latest snapshot, in bytes
	flushed bool      // this round has moved the latest deletions into a table

	status atomic.Pointer[string] // for the alarm; nil while there is nothing to free
}

func (n *Node) reclaimJob() jobs.Job {
	r := &n.reclaim
	r.node, r.linked = n, math.MaxInt64
	return jobs.Job{Name: "disk-reclaim", Where: jobs.EveryNode, Every: reclaimPoll, Delayed: true, Event: "disk_reclaim_failed", Step: r.step}
}

func (r *reclaimer) step(ctx context.Context) (more bool, err error) {
	if isShort(r.node.space.State()) {
		r.short = time.Now()
	}
	if begun := r.status.Load() != nil; !begun && time.Since(r.short) > reclaimAfter {
		r.linked = math.MaxInt64
		return false, nil
	}
	if err := pause.For(ctx, reclaimPause); err != nil {
		return false, err
	}

	garbage, err := r.node.messageState.Garbage()
	if err != nil {
		return false, err
	}
	if err := r.unlink(ctx, garbage.Store); err != nil {
		return false, err
	}

	space := r.node.space.Look()
	lacking := garbage.Room - (space.Free - space.Reserve/4)
	switch {
	case garbage.Bytes == 0:
		r.status.Store(nil)
		if r.flushed || space.Level == disk.Spent {
			r.flushed = false
			return false, nil
		}
		r.flushed = true
	case lacking > 0:
		r.status.Store(new(textReclaimBlocked.Text(garbage.Bytes>>20, lacking>>20+1)))
		return false, nil
	default:
		r.status.Store(new(textReclaiming.Text(garbage.Bytes >> 20)))
		r.node.logger.Info("disk_reclaim_progress", "remaining_bytes", garbage.Bytes, "free", space.Free)
	}
	return true, r.node.messageState.Reclaim(ctx, garbage)
}

func isShort(s disk.State) bool {
	return s.Level != disk.Plenty || s.Dir != "" && s.Free < reclaimBelow
}

// unlink replaces the snapshot if it may link tables that compactions have dropped.
func (r *reclaimer) unlink(ctx context.Context, size int64) error {
	if r.linked = max(r.linked, size); r.linked-size < reclaimUnlink {
		return nil
	}
	if err := r.node.messages.Snapshot(ctx); err != nil {
		return err
	}

	r.linked = size
	r.node.logger.Info("disk_reclaim_progress", "store_bytes", size, "free", r.node.space.Look().Free)
	return nil
}

// explain adds the progress to the reason of a disk alarm.
func (r *reclaimer) explain(reason string) string {
	if status := r.status.Load(); status != nil {
		return textWithProgress.Text(reason, *status)
	}
	return reason
}
