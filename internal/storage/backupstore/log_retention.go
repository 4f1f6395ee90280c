package backupstore

import (
	"context"
	"math"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/bucket"
)

// logPruner deletes the parts of the log archive that no backup needs. It goes by references alone, so it is safe for
// the timelines of any cluster.
type logPruner struct {
	store    Store
	pool     Pool
	retained map[string]bool // by pool index; false: deleted just now
	skipped  *bucket.Skipped
	now      time.Time
}

func (p logPruner) deleted(backup string) bool {
	keep, known := p.retained[p.pool.Index(backup)]
	return known && !keep
}

func (p logPruner) prune(ctx context.Context, backups []backupfile.File) error {
	c, err := ReadCatalog(ctx, p.store, slices.DeleteFunc(backups, func(b backupfile.File) bool { return p.deleted(b.Name) }))
	if err != nil {
		return err
	}
	for t, written := range c.timelines {
		needed := c.BasesOf(t, Head{})
		var obsolete []string
		for b, linked := range c.dangling {
			switch {
			case b.Timeline != t:
			case p.deleted(b.Backup) || !recent(linked, p.now):
				obsolete = append(obsolete, b.Name())
			default: // it may still be written
				needed = append(needed, b)
			}
		}
		first := uint64(0) // a new timeline has no link yet
		if len(needed) > 0 {
			first, err = p.firstNeeded(ctx, t, needed)
		} else if len(obsolete) > 0 || !recent(written, p.now) {
			if first = math.MaxUint64; !written.IsZero() {
				obsolete = append(obsolete, t.HeadName())
			}
		}
		if err == nil {
			err = p.deleteBefore(ctx, t, first, obsolete)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// firstNeeded returns the sequence number of the first segment that one of the bases needs.
func (p logPruner) firstNeeded(ctx context.Context, t Timeline, bases []Base) (uint64, error) {
	h, err := t.ReadHead(ctx, p.store)
	if fault.Is(err, fault.NotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	chain, err := t.Chain(ctx, p.store, h)
	if err != nil || len(chain) == 0 {
		return 0, err
	}
	first := h.Sequence
	for _, b := range bases {
		first = min(first, chain.From(b)[0].Sequence)
	}
	return first, nil
}

// deleteBefore deletes the segments before first. If all are gone, it deletes the objects in then, by which a later
// run would find the timeline.
func (p logPruner) deleteBefore(ctx context.Context, t Timeline, first uint64, then []string) error {
	var old []string
	err := p.store.List(ctx, t.Dir(), false, func(o Object) {
		g, ok := t.parseSegment(o.Name)
		if ok {
			p.retained[p.pool.Index(g.IndexName())] = g.Sequence >= first
		}
		if ok && g.Sequence < first || temporary(o) && !recent(o.Modified, p.now) {
			old = append(old, o.Name)
		}
	})
	if err != nil {
		return err
	}
	for _, names := range [][]string{old, then} {
		refused := false
		for _, name := range names {
			err := p.store.Delete(ctx, name)
			if err != nil && !p.skipped.Add(err) {
				return err
			}
			refused = refused || err != nil
		}
		if refused {
			break
		}
	}
	return nil
}
