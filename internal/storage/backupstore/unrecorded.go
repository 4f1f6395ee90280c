package backupstore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/internal/storage/backupfile"
)

// Backups that no catalog records come from earlier releases and from muster backup DIRECTORY. Only for them do the
// owner and the time come from the file name.

func (c Catalog) guessRecord(b backupfile.File) Record {
	base, _ := c.BaseOf(b.Name)
	return Record{Backup: b.Name, Owner: cmp.Or(b.Owner, backupfile.Tag(base.Timeline.ClusterID())), Taken: backupfile.TimeOf(b.Name)}
}

// claims returns a test for whether a backup with a generated name is the cluster's. One without an owner is not while
// another cluster of the same name has backups in the store.
func (o Owner) claims(all []backupfile.File) func(backupfile.File) bool {
	contested := slices.ContainsFunc(all, func(b backupfile.File) bool { return o.Foreign(b) && backupfile.Named(b.Name, o.Name) })
	return func(b backupfile.File) bool {
		return !b.Taken.IsZero() && !o.Foreign(b) && (b.Owner != "" || !contested)
	}
}

// Classify sets the Kind of the cluster's unrecorded backups in an inventory, and returns the records that they lack.
func (o Owner) Classify(all []backupfile.File, c Catalog) (missing []Record) {
	ours := o.claims(all)
	for i, b := range all {
		if b.Kind != "" || !ours(b) {
			continue
		}
		all[i].Kind = backupfile.Adopted
		if _, linked := c.BaseOf(b.Name); linked {
			all[i].Kind = backupfile.Scheduled
		}
		missing = append(missing, Record{Backup: b.Name, Kind: all[i].Kind, Owner: b.Owner, Taken: b.Taken})
	}
	return missing
}

// Adopt adds the cluster's unrecorded backups to the catalog. It deletes nothing, and can be repeated. If the catalog
// was lost, any of them may have been a manual one, which must not expire.
func (o Owner) Adopt(ctx context.Context, s Store, catalogLost bool) error {
	all, c, err := Inventory(ctx, s)
	for _, r := range o.Classify(all, c) {
		if catalogLost && r.Kind == backupfile.Scheduled {
			r.Kind = backupfile.Manual
		}
		if err == nil {
			err = r.Write(ctx, s)
		}
	}
	return err
}

// HasBackups reports whether a store holds a backup that a node of the cluster may have written. Manual backups count
// only in a repository, because they are also written where that is missing.
func (o Owner) HasBackups(ctx context.Context, s Store, repository bool) (bool, error) {
	all, _, err := Inventory(ctx, s)
	ours := o.claims(all)
	return slices.ContainsFunc(all, func(b backupfile.File) bool {
		stray := !repository && b.Kind == backupfile.Manual
		return ours(b) && !stray
	}), err
}

// Thin implements muster backup --keep: it deletes all but the latest keep of the cluster's single files. The backups
// that nodes have stored are neither counted nor deleted.
func Thin(ctx context.Context, s Store, owner Owner, keep int) error {
	all, c, err := Inventory(ctx, s)
	ours := owner.claims(all)
	owner.Classify(all, c)
	files := slices.DeleteFunc(chronological(all), func(b backupfile.File) bool {
		return b.Kind != backupfile.Adopted || !ours(b) || Postdated(b, time.Now())
	})
	for _, b := range files[:max(0, len(files)-keep)] {
		if err == nil {
			err = s.Delete(ctx, b.Name)
		}
	}
	return err
}
