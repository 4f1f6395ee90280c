package backupstore

import (
	"context"
	"math"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// pruneLog deletes the parts of the log archive that no backup needs. It goes by references alone, so it is safe for
// the timelines of any cluster.
func (e *expiry) pruneLog(ctx context.Context, backups []backupfile.File, c Catalog) (err error) {
	unlinked := map[string]bool{} // by owner: nothing says which segments one of its backups needs
	for _, b := range backups {
		unlinked[b.Owner] = unlinked[b.Owner] || c.lacksLink(b)
	}

	for t, written := range c.timelines {
		needed := c.BasesOf(t, Head{})
		var obsolete []string
		for b, linked := range c.dangling {
			switch {
			case b.Timeline != t:
			case e.deleted(b.Backup) || !recent(linked, e.now):
				obsolete = append(obsolete, b.Name())
			default: // it may still be written
				needed = append(needed, b)
			}
		}
		first := uint64(0) // a new timeline has no link yet
		if unlinked[backupfile.Tag(t.ClusterID())] {
			obsolete = nil
		} else if len(needed) > 0 {
			first, err = e.firstNeeded(ctx, t, needed)
		} else if len(obsolete) > 0 || !recent(written, e.now) {
			if first = math.MaxUint64; !written.IsZero() {
				obsolete = append(obsolete, t.HeadName())
			}
		}
		if err == nil {
			err = e.deleteBefore(ctx, t, first, obsolete)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// firstNeeded returns the sequence number of the first segment that one of the bases needs.
func (e *expiry) firstNeeded(ctx context.Context, t Timeline, bases []Base) (uint64, error) {
	h, err := t.ReadHead(ctx, e.store)
	if fault.Is(err, fault.NotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	chain, err := t.Chain(ctx, e.store, h)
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
func (e *expiry) deleteBefore(ctx context.Context, t Timeline, first uint64, then []string) error {
	var old []string
	err := e.store.List(ctx, t.Dir(), false, func(o Object) {
		g, ok := t.parseSegment(o.Name)
		if ok {
			e.retained[e.pool.Index(g.IndexName())] = g.Sequence >= first
		}
		if ok && g.Sequence < first || temporary(o) && !recent(o.Modified, e.now) {
			old = append(old, o.Name)
		}
	})
	if err != nil {
		return err
	}
	gone, err := e.delete(ctx, old...)
	if gone {
		_, err = e.delete(ctx, then...)
	}
	return err
}
