package backup

import (
	"cmp"
	"context"
	"slices"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

// Verify reads everything that the restores from this cluster's backups need. It unpacks nothing, so it needs no disk
// space.
//
// It writes the result, including any damage found, to the backup store. After an error, the verification stays due.
func (a *Archiver) Verify(ctx context.Context, s backupstore.Store, passphrase string) error {
	return a.VerifyRest(ctx, s, passphrase, "")
}

// VerifyRest is Verify right after the full backup written. It leaves out the shared files that this backup has read.
func (a *Archiver) VerifyRest(ctx context.Context, s backupstore.Store, passphrase, written string) error {
	now, err := a.now()
	if err != nil {
		return err
	}
	pool, latest := PoolOf(a.identity.ClusterKey), a.Status().Base.Backup
	v, err := backupstore.NewSurvey(ctx, s, backupstore.Owner{ID: a.identity.ClusterID}, pool)
	if err != nil {
		return err
	}
	before, err := v.ReadVerification(ctx, s, a.identity.ClusterID)
	if err != nil {
		return err
	}
	reused, err := reusedBy(ctx, v, pool, written)
	if err != nil {
		return err
	}

	j := a.newJudge(s, v, passphrase)
	j.pool.mark = true
	j.doubts = func(n backupstore.Need) bool { return !reused[n.Name] }
	found := j.run(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}

	if own := v.Own(); latest == "" && len(own) > 0 { // no log is archived
		latest = own[0].Name
	}
	result := backupstore.Verification{Time: now, Base: latest, Damaged: found.Damaged}
	if found.Failure != nil {
		result.Time, result.Base = before.Time, before.Base
	}
	for name, d := range result.Damaged {
		d.Found = cmp.Or(before.Damaged[name].Found, now)
		result.Damaged[name] = d
	}

	err = a.addStandingDamage(ctx, s, before, found)
	if err == nil {
		err = result.Write(ctx, s, a.identity.ClusterID)
	}
	return cmp.Or(found.Failure, err)
}

// reusedBy returns the names of the shared files that a backup has read instead of storing them.
func reusedBy(ctx context.Context, v *backupstore.Survey, pool backupstore.Pool, backup string) (map[string]bool, error) {
	reused, begun := map[string]bool{}, v.Objects[pool.Index(backup)].Modified
	i := slices.IndexFunc(v.Backups, func(b backupfile.File) bool { return b.Name == backup })
	if i < 0 {
		return reused, nil
	}
	receipt, recorded := v.Receipt(v.Backups[i])
	if !recorded { // a release that writes none reads nothing
		return reused, nil
	}

	return reused, v.Needs(ctx, v.Backups[i], backupstore.OnlyBackup, func(n backupstore.Need) error {
		checked := n.Role == backupstore.SSTable || n.Role == backupstore.UploadedFile && receipt.Omitted == 0
		reused[n.Name] = checked && v.Objects[n.Name].Modified.Before(begun)
		return nil
	})
}

// addStandingDamage adds to found the recorded damage that a verification has not disproved. before is the record from
// its start.
func (a *Archiver) addStandingDamage(ctx context.Context, s backupstore.Store, before backupstore.Verification, found backupstore.Findings) error {
	_, catalog, err := backupstore.Inventory(ctx, s)
	if err != nil {
		return err
	}

	current, err := catalog.ReadVerification(ctx, s, a.identity.ClusterID)
	for name, d := range current.Damaged {
		meanwhile := d.Found.After(before.Damaged[name].Found)
		inUnopenedFile := found.Unknown[name] != nil && d.Broken && d.Until.IsZero()
		switch {
		case d.Unpacked:
			found.Damaged[name] = d.Worse(found.Damaged[name])
		case d.Listed, meanwhile, inUnopenedFile, found.Unfinished(name):
			found.Damaged[name] = found.Damaged[name].Worse(d)
		}
	}
	return err
}
