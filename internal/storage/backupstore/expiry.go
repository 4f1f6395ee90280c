package backupstore

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/bucket"
)

// Outcome is what an expiry has done.
type Outcome struct {
	Deleted []string // full backups
	Locked  int      // objects that the store does not let anyone delete yet

	LacksSSTable bool // the pool lacks one that a retained backup lists
}

// expiry is one run of Plan.Apply.
type expiry struct {
	Outcome
	store    Store
	pool     Pool
	now      time.Time
	retained map[string]bool // by pool index; false: deleted just now
	skipped  bucket.Skipped
}

// Apply deletes what the plan lists, then the log segments, pooled files and records that no backup needs. It writes
// nothing, so it works on a full disk, and a later run completes an interrupted one. It measures ages from now.
//
// A locked backup stays restorable, and is no error. Other refusals are skipped too, and the first is returned.
func (p Plan) Apply(ctx context.Context, s Store, pool Pool, now time.Time) (Outcome, error) {
	e := &expiry{store: s, pool: pool, now: now, retained: map[string]bool{}}
	err := e.run(ctx, p)
	return e.Outcome, cmp.Or(err, e.skipped.First)
}

func (e *expiry) run(ctx context.Context, p Plan) error {
	for _, b := range p.Backups {
		if gone, err := e.delete(ctx, b.Name); err != nil {
			return err
		} else if gone {
			e.retained[e.pool.Index(b.Name)], e.Deleted = false, append(e.Deleted, b.Name)
		}
	}
	for _, b := range p.Links {
		if _, err := e.delete(ctx, b.Name()); err != nil {
			return err
		}
	}
	backups, c, err := Inventory(ctx, e.store)
	if err != nil {
		return err
	}
	for _, b := range backups {
		e.retained[e.pool.Index(b.Name)] = true
	}
	if err := e.pruneLog(ctx, c); err != nil {
		return err
	}
	pools := map[string]Pool{}
	for _, r := range c.records {
		pools[r.Backup] = cmp.Or(r.pool, pools[r.Backup])
		if !e.retained[e.pool.Index(r.Backup)] && (e.deleted(r.Backup) || !recent(r.Taken, e.now) && !r.promised(p.Since)) {
			if _, err := e.delete(ctx, r.name()); err != nil {
				return err
			}
		}
	}
	if err := e.checkIndexes(ctx, p.Owner, backups, pools); err != nil {
		return err
	}
	return e.collect(ctx)
}

// checkIndexes fails if a backup needs the pool but has no index there, because that was lost or the backup was renamed.
// pools has the pool that the catalog records for a backup.
func (e *expiry) checkIndexes(ctx context.Context, owner Owner, backups []backupfile.File, pools map[string]Pool) error {
	exists := map[string]bool{}
	err := e.store.List(ctx, path.Clean(e.pool.indexes()), false, func(o Object) { exists[o.Name] = true })
	for _, b := range backups {
		index, needed := e.pool.Index(b.Name), pools[b.Name] == e.pool
		if err != nil || exists[index] {
			continue
		}
		if pools[b.Name] == "" && !owner.Foreign(b) {
			needed, err = Deduplicated(ctx, e.store, b.Name)
		}
		if needed {
			return fault.New(fault.Unavailable, "backup.expire", b.Name, b.Name+" lacks its index "+index+", so no shared files were deleted; "+
				"restore the index or the backup's original name, or save the backup with muster backup export and delete it")
		}
	}
	return err
}

// delete deletes objects, and reports whether all are gone. It fails only if the store does.
func (e *expiry) delete(ctx context.Context, names ...string) (gone bool, _ error) {
	gone = true
	for _, name := range names {
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		switch err := e.store.Delete(ctx, name); {
		case err == nil:
			continue
		case errors.Is(err, ErrLocked):
			e.Locked++
		case !e.skipped.Add(err):
			return false, err
		}
		gone = false
	}
	return gone, nil
}

func (e *expiry) deleted(backup string) bool { return slices.Contains(e.Deleted, backup) }
