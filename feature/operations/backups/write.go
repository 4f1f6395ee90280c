package backups

import (
	"context"
	"errors"
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

// ErrWriting refuses a backup while another one is being written. A scheduled backup then waits for its next turn.
var ErrWriting = fault.New(fault.Conflict, "backup.write", "", textBackupWriting.Text())

// reserve names the next backup and lists it as being written. The caller must call write.
func (f *Feature) reserve(kind backupfile.Kind) (backupstore.Record, error) {
	owner, nodes := f.owner(), cluster.Nodes(f.r.State())
	rank := max(0, slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == f.r.Node() }))
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writes != nil || f.host.BackingUp() {
		return backupstore.Record{}, ErrWriting
	}
	// A name has only the second, so nodes take turns: two that write at once must not overwrite each other.
	second := time.Now().Unix()
	for second%int64(max(len(nodes), 1)) != int64(rank) || second == f.lastSecond {
		second++
	}
	r := backupstore.Record{Kind: kind, Owner: backupfile.Tag(owner.ID), Taken: time.Unix(second, 0).UTC()}
	r.Backup = backupfile.TaggedName(owner.Name, owner.ID, r.Taken)
	f.lastSecond, f.writes = second, &backupfile.File{Name: r.Backup, Kind: kind, Remote: f.destination(), Written: time.Now(), Partial: true}
	return r, nil
}

// write stores a reserved backup, then expires old ones. The passphrase "" is the stored one.
func (f *Feature) write(ctx context.Context, r backupstore.Record, passphrase string) error {
	defer func() {
		f.listing.invalidate()
		f.mu.Lock()
		defer f.mu.Unlock()
		f.writes = nil
	}()
	where := f.location()
	err := f.storeBackup(ctx, r, passphrase)
	inRepository := !f.hasStray()
	postponed := r.Kind == backupfile.Scheduled && errors.Is(err, ErrWriting)
	f.mu.Lock()
	if err == nil {
		f.setFailure(nil)
		f.succeeded, f.archive.stale, f.expiry.pending = time.Now(), true, inRepository
	} else if ctx.Err() == nil && !postponed {
		f.setFailure(&failure{alarmFailed.AlarmSince(time.Now(), reasonFailed.Text(where, fault.Explain(err))), r.Kind})
	}
	f.mu.Unlock()
	if err == nil && inRepository && !f.guarded() {
		f.reprobe.Store(true)
		_, _ = f.expire(ctx, f.planUnattended) // it has its own alarm and retry
		f.reinspect.Store(true)
		f.wakeSchedule.Send()
	}

	if err == nil {
		f.reviewStored(ctx)
	} else {
		f.checkSpace(ctx)
	}
	return err
}

// reviewStored updates the alarms that follow from the inventory. Its failure is not that of the backup, which is
// complete: the inspection and the expiry job read the inventory again.
func (f *Feature) reviewStored(ctx context.Context) {
	store, err := f.store()
	if err != nil {
		return
	}
	defer store.Close()

	if files, catalog, err := backupstore.Inventory(ctx, store); err == nil {
		f.noteReceipts(files, catalog)
		f.noteSpace(files, catalog)
	}
}

func (f *Feature) storeBackup(ctx context.Context, r backupstore.Record, passphrase string) error {
	stored, err := f.vault.Open(secretName)
	switch {
	case passphrase != "":
	case err != nil:
		return err
	case stored == "":
		return errNoPassphrase
	default:
		passphrase = stored
	}
	if err := f.system.Suspended(); err != nil {
		return backupstore.Explained(err)
	}
	repo, err := f.openRepository(ctx, f.attach)
	if _, unrecorded := errors.AsType[unrecordedError](err); unrecorded { // without quorum, save what this node has
		repo, err = f.openRepository(ctx, f.identify)
	}
	stray := isMissing(err) && r.Kind == backupfile.Manual
	if stray {
		repo, err = f.openStray(err)
	}
	if err != nil {
		return err
	}
	defer repo.Close()
	release, err := f.claimWriting(ctx, repo, r.Kind)
	if err != nil {
		return err
	}
	defer release()
	if err := f.prepare(ctx, repo, r); err != nil {
		return err
	}
	base, reason := passphrase == stored && !stray, f.baseReason(f.host.Archiver().Status())
	err = f.host.StoreBackup(ctx, repo.Store, r.Backup, passphrase, f.r.Live().Bool(setFiles), base, f.noteProgress)
	if err != nil {
		return err
	}
	if _, err := f.identify(ctx, repo); err != nil && !stray { // the mount may have vanished meanwhile
		return err
	}
	if base {
		f.updateLog(func(s *logState) { s.baseReason, s.base = reason, r })
	}
	return r.Complete(ctx, repo, f.host.Pool())
}

func (f *Feature) noteProgress(done, _ int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.writes.Bytes = done
}

// prepare waits for the backup's second, and records the backup in the catalog.
func (f *Feature) prepare(ctx context.Context, repo repository, r backupstore.Record) error {
	if err := pause.For(ctx, min(time.Until(r.Taken), time.Minute)); err != nil {
		return err
	}
	if !f.guarded() {
		backupstore.Sweep(ctx, repo)
		if err := f.owner().RecordLineage(ctx, repo); err != nil {
			return err
		}
	}
	return r.Write(ctx, repo)
}
