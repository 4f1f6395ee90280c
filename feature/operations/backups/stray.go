package backups

import (
	"context"
	"slices"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// A manual backup is written even where the repository is missing, as after a script has moved the directory's content
// away. It creates no repository, because the cause may be a missing mount: the schedule stays suspended. Such
// a backup is not deduplicated, and no archived log continues it.

// openStray opens a location that lacks its repository, and raises the alarm. missing is the error of identify.
func (f *Feature) openStray(missing error) (repository, error) {
	f.mu.Lock()
	f.stray = continued(f.stray, alarmMissing, fault.Explain(missing))
	f.mu.Unlock()

	store, err := f.store()
	return repository{Store: store}, err
}

func (f *Feature) hasStray() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stray != nil
}

func (f *Feature) clearStray() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stray = nil
}

// recheckStray ends the alarm when the repository is back. Without a schedule, nothing else opens it.
func (f *Feature) recheckStray(ctx context.Context) {
	if !f.hasStray() {
		return
	}
	if repo, err := f.openRepository(ctx, f.identify); err == nil {
		repo.Close()
	}
}

// strayIn reports whether a backup is a manual one in a folder, or is being written. A script then awaits it in the
// list, which must not fail for the missing repository.
func strayIn(folder backupfile.Folder, b backupfile.File) bool {
	listed := slices.ContainsFunc(folder.Backups, func(o backupfile.File) bool { return o.Name == b.Name })
	return b.Kind == backupfile.Manual && (listed || b.Partial)
}
