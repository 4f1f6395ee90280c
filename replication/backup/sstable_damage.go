package backup

import (
	"context"
	"errors"
	"maps"
	"slices"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// lostSSTables returns the error for a backup that lacks the SSTables with these IDs; nil if there are none.
func lostSSTables(clusterKey pki.Secret, ids ...string) error {
	if len(ids) == 0 {
		return nil
	}
	return &sstablesLost{fault.New(fault.BadRequest, "backup.read", "", textSSTablesLost.Text(len(ids), PoolOf(clusterKey).Object(ids[0]))), ids}
}

type sstablesLost struct {
	error
	ids []string
}

func (e *sstablesLost) Unwrap() error { return e.error }

// spreadDamage adds to damaged the other backups that share an SSTable whose loss a check has found.
func (a *Archiver) spreadDamage(ctx context.Context, s backupstore.Store, bases []backupstore.Base, outcome error, damaged map[string]backupstore.Damage) {
	lost, ok := errors.AsType[*sstablesLost](outcome)
	if !ok {
		return
	}
	key, ids := a.identity.ClusterKey, slices.Sorted(slices.Values(lost.ids))
	now, _ := a.now() // damage is recorded by any clock
	for _, b := range bases {
		var shared []string
		_ = backupstore.ReadIndex(ctx, s, PoolOf(key).Index(b.Backup), func(id string) { // the next scheduled verification covers the rest
			if _, found := slices.BinarySearch(ids, id); found {
				shared = append(shared, id)
			}
		})
		if err := lostSSTables(key, shared...); err != nil && !damaged[b.Backup].Unpacked {
			damaged[b.Backup] = backupstore.Damage{Problem: fault.Explain(err), Broken: true, Found: now}
		}
	}
}

func lostIndex(err error) bool { return lostObject(err) || errors.Is(err, backupstore.ErrBadIndex) }

// indexDamage describes a deduplicated backup without a valid index. Nothing shows that its SSTables exist.
func indexDamage(clusterKey pki.Secret, backup string) backupstore.Damage {
	return backupstore.Damage{Problem: textChainLost.Text(PoolOf(clusterKey).Index(backup)), Broken: true}
}

// checkPool records the loss of the pool without waiting for a scheduled verification. It looks for the indexes of the
// deduplicated backups, from the latest back to the first that has one.
func (r *round) checkPool(ctx context.Context) error {
	key, lost := r.identity.ClusterKey, map[string]backupstore.Damage{}
	for _, b := range slices.Backward(r.catalog.Bases) {
		if !b.Timeline.Of(r.identity.ClusterID) || r.verified.Damaged[b.Backup].Broken {
			continue
		}
		if gone, err := r.lacksIndex(ctx, b.Backup); err != nil {
			return err
		} else if !gone {
			break
		}
		d := indexDamage(key, b.Backup)
		d.Found = r.begun
		lost[b.Backup] = d
	}
	if len(lost) == 0 {
		return nil
	}
	damaged := map[string]backupstore.Damage{} // Status shares the old map
	maps.Copy(damaged, r.verified.Damaged)
	maps.Copy(damaged, lost)
	r.verified.Damaged = damaged
	r.publish()
	return r.verified.Write(ctx, r.store, r.identity.ClusterID)
}

// lacksIndex reports whether a backup is deduplicated and its index does not exist.
func (r *round) lacksIndex(ctx context.Context, backup string) (bool, error) {
	if backup == r.singleFile {
		return false, nil
	}
	index, _, err := r.store.Get(ctx, PoolOf(r.identity.ClusterKey).Index(backup))
	if err == nil {
		return false, index.Close()
	} else if !fault.Is(err, fault.NotFound) {
		return false, err
	}
	deduplicated, err := backupstore.Deduplicated(ctx, r.store, backup)
	if err == nil && !deduplicated {
		r.singleFile = backup
	}
	return deduplicated, err
}
