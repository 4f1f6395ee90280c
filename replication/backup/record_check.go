package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/store"
)

// partialDamage is an error in the archived log or the uploaded files of an intact full backup.
type partialDamage struct {
	error
	files bool
	until time.Time // unless files: the last restorable moment
}

func (d *partialDamage) Unwrap() error { return d.error }

func filesDamage(err error) error {
	if err == nil || store.Damaged(err) {
		return err
	}
	return &partialDamage{error: err, files: true}
}

// RecordCheck amends the store's verification result with the outcome of the function Verify for a base backup.
// It reports whether Status will show that outcome.
func (a *Archiver) RecordCheck(ctx context.Context, s backupstore.Store, name, passphrase string, outcome error) (shown bool, err error) {
	_, catalog, err := backupstore.Inventory(ctx, s)
	i := slices.IndexFunc(catalog.Bases, func(b backupstore.Base) bool { return b.Backup == name })
	if err != nil || i < 0 && outcome != nil {
		return false, err
	}
	if i < 0 {
		return false, a.clearUnlinked(ctx, s, catalog, name)
	}

	base, result := catalog.Bases[i], Classify(outcome)
	if result == backupfile.Unchecked || result == backupfile.Locked && base.Passphrase != a.Fingerprint(passphrase) {
		return false, nil
	}
	v, err := catalog.ReadVerification(ctx, s, base.Timeline.ClusterID())
	if _, known := v.Damaged[name]; err != nil || outcome == nil && !known {
		return false, err
	}
	damaged := map[string]backupstore.Damage{}
	maps.Copy(damaged, v.Damaged)
	if delete(damaged, name); outcome != nil {
		now, _ := a.now() // damage is recorded by any clock
		d := backupstore.Damage{Problem: fault.Explain(outcome), Broken: true, Found: now, Unpacked: errors.Is(outcome, errMismatch) || store.Damaged(outcome)}
		if partial, ok := errors.AsType[*partialDamage](outcome); ok {
			d.Broken, d.Until = !partial.files, partial.until
		}
		for _, b := range catalog.Bases[i:] { // the replay may have passed later bases
			if b.Timeline == base.Timeline && b.From <= d.Until.Unix() {
				name = b.Backup
			}
		}
		if earlier := v.Damaged[name]; earlier.Broken && (!d.Broken || name != base.Backup && earlier.Until.IsZero()) {
			d = earlier // this check did not read that part
		}
		damaged[name] = d
	}
	a.spreadDamage(ctx, s, catalog.Bases, outcome, damaged)
	v.Damaged = damaged
	err = v.Write(ctx, s, base.Timeline.ClusterID())
	return err == nil && base.Timeline.Of(a.identity.ClusterID) && a.Status().Store == s.String(), err
}

// clearUnlinked deletes the recorded damage of a backup that no archived log continues.
func (a *Archiver) clearUnlinked(ctx context.Context, s backupstore.Store, catalog backupstore.Catalog, name string) error {
	v, err := catalog.ReadVerification(ctx, s, a.identity.ClusterID)
	if _, known := v.Damaged[name]; err != nil || !known {
		return err
	}

	delete(v.Damaged, name)
	return v.Write(ctx, s, a.identity.ClusterID)
}
