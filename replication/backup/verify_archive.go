package backup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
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
	if err == nil {
		err = a.recordVerdicts(ctx, j, now, before)
	}
	return cmp.Or(found.Failure, err)
}

// recordVerdicts stores what a verification has found out about each file.
func (a *Archiver) recordVerdicts(ctx context.Context, j *judge, begun time.Time, before backupstore.Verification) error {
	ended, _ := a.now() // the clock was good at the start
	return backupstore.UpdateChecks(ctx, j.pool.store, a.identity.ClusterID, func(checks backupstore.Checks) {
		for _, b := range j.survey.Own() {
			var last backupfile.Check
			if checks[b.Name].Of(b) {
				last = checks[b.Name].Check
			}
			// Unless the Verification tracks damage from a manual check, it may be of a kind that only unpacking reveals.
			stands := last.Result == backupfile.Damaged && last.By != "" && before.Damaged[b.Name].Problem == ""

			switch d := j.Damaged[b.Name]; {
			case stands, last.Ended.After(begun):
			case d.Problem != "":
				checks.Set(b, *d.Verdict(ended))
			case j.Unknown[b.Name] != nil:
			case last.Result == backupfile.Whole || j.opens(ctx, b.Name):
				checks.Set(b, backupfile.Check{Result: backupfile.Whole, Begun: begun, Ended: ended, Contents: last.Contents})
			case last.Result == backupfile.Damaged:
				delete(checks, b.Name)
			}
		}
	})
}

// opens reports whether the passphrase decrypts a backup. A matching checksum does not show that anyone can restore it.
func (j *judge) opens(ctx context.Context, backup string) bool {
	if j.hasPassphrase(backup) {
		return true
	}
	_, err := storedManifest(ctx, j.pool.store, backup, pki.Secret(j.passphrase))
	return err == nil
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
