package backups

import (
	"context"
	"time"

	"muster/feature/operations/backups/state"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
)

const (
	// pilingBackups is the number of further backups that must fit if none expires: a nightly one outlasts a weekend.
	pilingBackups = 3
	// lastUseTime is the age of the latest backup from which a directory without a schedule expects no further one.
	lastUseTime = 8 * 24 * time.Hour
)

// checkSpace raises backup-space while the backup directory's volume is too full for the next backups.
func (f *Feature) checkSpace(ctx context.Context) {
	var files []backupfile.File
	var catalog backupstore.Catalog
	if f.destination() == "" {
		files, catalog, _ = backupstore.Inventory(ctx, f.directory()) // an unreadable directory fails the backup itself
	}
	f.noteSpace(files, catalog)
}

// noteSpace is checkSpace for a caller that has the inventory.
func (f *Feature) noteSpace(files []backupfile.File, catalog backupstore.Catalog) {
	reason := f.spaceShortage(files, catalog)
	f.mu.Lock()
	defer f.mu.Unlock()
	var alarms []health.Alarm
	if reason != "" {
		alarms = continued(f.space, alarmSpace, reason)
	}
	f.space = alarms
}

func (f *Feature) spaceShortage(files []backupfile.File, catalog backupstore.Catalog) (reason string) {
	if f.destination() != "" {
		return ""
	}
	dir := f.directory()
	latest := f.latestOwn(files)
	expected := f.scheduled() || time.Since(latest.Taken) < lastUseTime
	if latest.Name == "" || !expected {
		return ""
	}

	size := latest.Bytes
	if r, _ := catalog.Receipt(latest); len(files) > 1 { // the first backup fills the pool
		size += r.Added
	}
	need := size + size/4 // for growth and the archived log
	if _, keep := state.Retention(f.r.State(), f.r.Node()); keep == 0 && latest.Kind == backupfile.Manual {
		need = pilingBackups * size
	}

	free, known := dir.Free()
	if !known || free-dir.Spare >= need {
		return ""
	}
	return reasonSpace.Text(dir.Path, max(free-dir.Spare, 0)/1e6, size/1e6+1)
}
