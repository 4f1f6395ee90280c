package backups

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

// inventory returns the backups in a store, and marks those of other clusters. If the store lacks the repository that
// this node uses, it returns them with that error. checks adds their verification results, which the scheduler does not need.
func (f *Feature) inventory(ctx context.Context, s backupstore.Store, checks bool) ([]backupfile.File, error) {
	files, catalog, err := backupstore.InventoryWithRanges(ctx, s)
	owner := f.owner()
	if err == nil && checks && len(files) > 0 {
		catalog.AddChecks(ctx, s, owner.ID, files, f.knownDamage())
	}
	if err == nil && len(owner.Sources) > 0 {
		owner, err = owner.WithLineage(ctx, s)
	}
	for i := range files {
		if owner.Foreign(files[i]) {
			files[i].Foreign, files[i].Restorable = true, nil
		}
	}
	a := f.attachment(f.r.Node())
	if err == nil && canonical(s.String()) == a.Location && (a.Repository != "" || f.scheduled() || f.destination() != "") {
		_, err = f.identify(ctx, s)
	}
	return files, err
}

// listing caches the backups at the destination, because the scheduler and the console ask every few seconds.
type listing struct {
	mu    sync.Mutex
	url   string
	at    time.Time
	files []backupfile.File
	err   error
}

// How old a cached listing may be.
const (
	shownAge     = 10 * time.Second // for administrators
	scheduledAge = 10 * time.Minute // for the scheduler
)

// stored returns the backups in the store, the latest first.
func (f *Feature) stored(ctx context.Context, maxAge time.Duration) ([]backupfile.File, error) {
	url := f.destination()
	if url == "" {
		return f.inventory(ctx, f.directory(), false)
	}
	l := &f.listing
	l.mu.Lock()
	files, err, fresh := l.files, l.err, l.url == url && time.Since(l.at) < maxAge
	l.mu.Unlock()
	if fresh {
		return slices.Clone(files), err
	}
	store, err := f.store()
	if files = nil; err == nil {
		defer store.Close()
		files, err = f.inventory(ctx, store, true)
	}
	if err != nil && !isMissing(err) {
		err = &fault.Error{Code: fault.Unavailable, Op: "backup.list", Subject: url, Text: textBackupUnlisted.Text(url, fault.Explain(err)), Err: err}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.url, l.at, l.files, l.err = url, time.Now(), files, err
	return slices.Clone(files), err
}

func (l *listing) invalidate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.at = time.Time{}
}

// annotate adds this node's name to stored backups, and its own checks unless the repository has a later result.
func (f *Feature) annotate(files []backupfile.File) {
	name := f.node()
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range files {
		files[i].Node = name
		b := &files[i]
		for _, checked := range slices.Backward(f.recent) {
			if checked.Handed || checked.Name != b.Name || checked.Bytes != b.Bytes || !checked.Written.Equal(b.Written) {
				continue
			}
			if b.Check == nil || !b.Check.AsOf().After(checked.Check.AsOf()) {
				b.Check = new(*checked.Check)
			}
			break
		}
	}
}

// finished removes the backups that others lists as being written.
func finished(files, others []backupfile.File) []backupfile.File {
	return slices.DeleteFunc(files, func(b backupfile.File) bool {
		return slices.ContainsFunc(others, func(o backupfile.File) bool { return o.Partial && o.Name == b.Name })
	})
}

// markUnreachable removes the restorable range of the backups whose shared files a restore cannot open, and says why.
func markUnreachable(dir backupstore.Directory, files []backupfile.File) (why error) {
	for i, b := range files {
		if err := dir.CheckSymlinks(b.Needs); err != nil && !b.Foreign {
			files[i].Restorable, why = nil, err
		}
	}
	return why
}

// local returns the backups of this node, the latest first, and those that were handed over.
func (f *Feature) local() ([]backupfile.File, error) {
	var writing []backupfile.File // taken first, so that it is listed whenever its retention has not run yet
	f.mu.Lock()
	if f.writes != nil {
		writing = append(writing, *f.writes)
	}
	f.mu.Unlock()
	dir := f.directory()
	files, err := f.inventory(context.Background(), dir, true)
	err = cmp.Or(err, markUnreachable(dir, files))
	f.annotate(files)
	files = append(writing, finished(files, writing)...)
	name := f.node()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, h := range slices.Backward(f.recent) {
		if h.Handed {
			h.Check = new(*h.Check)
			files = append(files, h)
		}
	}
	for i := range files {
		files[i].Node = name
	}
	return files, err
}
