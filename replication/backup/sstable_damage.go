package backup

import (
	"context"
	"errors"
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
