package backups

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
)

// recordCheck makes the outcome of a manual verification count like that of a scheduled one. Damage that the log
// archive does not record is recorded in this node's data directory.
func (f *Feature) recordCheck(ctx context.Context, file backupfile.File, from backupstore.Store, passphrase string, result backupfile.Result, outcome error) {
	if file.Handed || f.owner().Foreign(file) {
		return
	}
	shown := false
	if !f.guarded() {
		var err error
		if shown, err = f.host.Archiver().RecordCheck(ctx, from, file.Name, passphrase, outcome); err != nil {
			f.r.Logger().Warn("backup_log_failed", "error", err)
		}
	}
	f.listing.invalidate()
	f.reinspect.Store(true)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.archive.stale = true; shown || result == backupfile.Whole {
		delete(f.damaged, file.Name)
	} else if result == backupfile.Damaged {
		f.damaged[file.Name] = backupstore.Damage{Problem: fault.Explain(outcome), Found: time.Now()}
	}
	f.remember(damageFile, f.damaged)
}

// unrecordedDamage returns the damage that this node has found, whether or not the repository records it.
func (f *Feature) unrecordedDamage() map[string]backupstore.Damage {
	damaged, last := f.checkedDamage(), f.lastInspection()
	addDamage(damaged, backupstore.Verification{Damaged: last.Damaged})
	if f.logState().since.IsZero() { // no archiver reads the result of the verification
		addDamage(damaged, last.recorded)
	}
	return damaged
}

// addDamage adds a result's findings, except where a worse one is known.
func addDamage(known map[string]backupstore.Damage, v backupstore.Verification) {
	for name, d := range v.Damaged {
		d.Found = cmp.Or(d.Found, v.Time)
		known[name] = d.Worse(known[name])
	}
}

func (f *Feature) checkedDamage() map[string]backupstore.Damage {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.damaged)
}

// forgetDeleted ends the alarm for damaged backups that no longer exist.
func (f *Feature) forgetDeleted(ctx context.Context) {
	for name := range f.checkedDamage() {
		if file, err := f.open(ctx, name); err == nil {
			file.Close()
		} else if fault.Is(err, fault.NotFound) {
			f.mu.Lock()
			delete(f.damaged, name)
			f.remember(damageFile, f.damaged)
			f.mu.Unlock()
		}
	}
}

// knownDamage adds what the repository records.
func (f *Feature) knownDamage() map[string]backupstore.Damage {
	damaged := f.unrecordedDamage()
	if !f.logState().since.IsZero() {
		addDamage(damaged, f.host.Archiver().Status().Verification)
	}
	return damaged
}

func (f *Feature) damageAlarms() []health.Alarm {
	damaged := f.knownDamage()
	if len(damaged) == 0 {
		return nil
	}
	name := slices.Max(slices.Collect(maps.Keys(damaged)))
	d := damaged[name]
	return []health.Alarm{alarmDamaged.AlarmSince(d.Found, reasonDamaged.Text(name, f.location(), d.Problem))}
}
