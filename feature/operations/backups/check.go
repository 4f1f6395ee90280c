package backups

import (
	"context"
	"io"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/panics"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

// checked is the check of a file as it was then.
type checked struct {
	written time.Time
	bytes   int64
	check   *backupfile.Check
}

// maxHanded is how many results of files that were handed over a node remembers.
const maxHanded = 5

// begin checks a backup in the background. done is closed when that has ended.
func (f *Feature) begin(ctx context.Context, file backupfile.File, r io.ReadCloser, from backupstore.Store, passphrase string) (done <-chan struct{}, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.ctx == nil:
		err = fault.New(fault.Unavailable, "backup.check", "", "this node is starting or stopping and cannot verify backups; try again shortly")
	case f.busy:
		err = fault.New(fault.Conflict, "backup.check", file.Name, textBackupVerifying.Text())
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	by := operation.CallerOf(ctx)
	check := &backupfile.Check{Result: backupfile.Running, By: by.Name, Begun: time.Now(), Total: file.Bytes}
	if file.Handed {
		file.Check = check
		f.handed = append(f.handed, file)
		f.handed = slices.Delete(f.handed, 0, max(0, len(f.handed)-maxHanded))
	} else {
		f.checks[file.Name] = checked{file.Written, file.Bytes, check}
	}
	f.busy = true
	ended := make(chan struct{})
	ctx, cancel := context.WithCancel(operation.As(f.ctx, by))
	f.work.Go(func() {
		defer close(ended)
		defer cancel()
		defer r.Close()
		contents, result, err := f.check(ctx, file.Name, r, from, passphrase, check)
		f.recordCheck(ctx, file, from, passphrase, result, err)
		f.mu.Lock()
		check.Result, check.Ended, f.busy = result, time.Now(), false
		if err != nil {
			check.Problem = fault.Explain(err)
		} else {
			check.Contents, check.Done = &contents, check.Total
		}
		f.mu.Unlock()
		f.r.Audit(ctx, "backup.check", file.Name, err)
	})
	return ended, nil
}

func (f *Feature) check(ctx context.Context, name string, r io.Reader, from backupstore.Store, passphrase string, c *backupfile.Check) (contents backupfile.Contents, result backupfile.Result, err error) {
	defer panics.Recover(f.r.Logger(), "backup_check_panicked", func(p error) {
		result, err = backupfile.Damaged, fault.New(fault.BadRequest, "backup.check", name, "the backup cannot be read: "+p.Error())
	})
	return f.host.CheckBackup(ctx, r, from, name, passphrase, func(done, total int64) {
		f.mu.Lock()
		defer f.mu.Unlock()
		c.Done, c.Total = done, total
	})
}
