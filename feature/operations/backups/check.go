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

// maxRecent is how many of its checks a node remembers: the running one, and results that no repository holds.
const maxRecent = 5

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
	file.Check = check
	f.recent = append(f.recent, file)
	f.recent = slices.Delete(f.recent, 0, max(0, len(f.recent)-maxRecent))
	f.busy = true
	ended := make(chan struct{})
	ctx, cancel := context.WithCancel(operation.As(f.ctx, by))
	f.work.Go(func() {
		defer close(ended)
		defer cancel()
		defer r.Close()
		contents, result, err := f.check(ctx, file.Name, r, from, passphrase, check)
		f.recordCheck(ctx, file, from, passphrase, result, err)

		verdict := *check // only this goroutine writes it
		verdict.Result, verdict.Ended = result, time.Now()
		if err != nil {
			verdict.Problem = fault.Explain(err)
		} else {
			verdict.Contents, verdict.Done = &contents, verdict.Total
		}
		f.saveVerdict(ctx, file, from, verdict)

		f.mu.Lock()
		*check, f.busy = verdict, false
		f.mu.Unlock()
		f.r.Audit(ctx, "backup.check", file.Name, err)
	})
	return ended, nil
}

// saveVerdict stores a result next to the backup, where every node finds it. A failure to decrypt may be damage to the
// file's beginning, so it ends a pass.
func (f *Feature) saveVerdict(ctx context.Context, file backupfile.File, in backupstore.Store, verdict backupfile.Check) {
	if verdict.Result == backupfile.Unchecked || file.Handed || f.guarded() {
		return
	}

	err := backupstore.UpdateChecks(ctx, in, f.owner().ID, func(c backupstore.Checks) {
		last := c[file.Name]
		knownDamaged := last.Of(file) && last.Check.Result == backupfile.Damaged
		if verdict.Result != backupfile.Locked || !knownDamaged {
			c.Set(file, verdict)
		}
	})
	if err != nil {
		f.r.Logger().Warn("backup_check_not_saved", "backup", file.Name, "error", err)
	}
	f.listing.invalidate()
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
