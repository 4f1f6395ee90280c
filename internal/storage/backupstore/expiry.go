package backupstore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/bucket"
)

// Outcome is what an expiry has done.
type Outcome struct {
	Deleted []string // full backups
	Locked  int      // objects that the store does not let anyone delete yet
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

	v, err := NewSurvey(ctx, e.store, p.Owner, e.pool)
	if err != nil {
		return err
	}
	for _, b := range v.Backups {
		e.retained[e.pool.Index(b.Name)] = true
	}
	if err := e.pruneLog(ctx, v.Backups, v.Catalog); err != nil {
		return err
	}
	for _, r := range v.records {
		if !e.retained[e.pool.Index(r.Backup)] && (e.deleted(r.Backup) || !recent(r.Taken, e.now) && !r.promised(p.Since)) {
			if _, err := e.delete(ctx, r.name()); err != nil {
				return err
			}
		}
	}
	if err := e.pruneReceipts(ctx, v.Catalog); err != nil {
		return err
	}
	return e.collect(ctx, v)
}

// pruneReceipts deletes the receipts and checksums of backups that are gone, unless those may still be written.
func (e *expiry) pruneReceipts(ctx context.Context, c Catalog) error {
	needed := func(backup string) bool {
		unfinished := !e.deleted(backup) && recent(backupfile.TimeOf(backup), e.now)
		return e.retained[e.pool.Index(backup)] || unfinished
	}

	var obsolete []string
	for backup, receipts := range c.receipts {
		if needed(backup) {
			continue
		}
		for _, r := range receipts {
			obsolete = append(obsolete, r.name())
		}
	}

	for backup, sums := range c.checksums {
		if needed(backup) {
			continue
		}
		for _, sum := range sums {
			obsolete = append(obsolete, checksumName(backup, sum))
		}
	}

	slices.Sort(obsolete)
	_, err := e.delete(ctx, obsolete...)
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
