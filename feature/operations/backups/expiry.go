package backups

import (
	"context"
	"errors"
	"slices"
	"time"

	"muster/feature/operations/backups/state"
	compliance "muster/feature/records/state"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
	"muster/router/jobs"
)

// expireEvery is the time between expiries that follow no backup. They free a disk that is too full for the next one.
const expireEvery = time.Hour

// expiryState is the state of expiry on this node. Feature.mu guards it.
type expiryState struct {
	ran     time.Time
	pending bool          // a backup was written since
	locked  int           // objects that the latest expiry could not delete yet
	failed  *health.Alarm // of the latest expiry
}

// planner decides what to delete from a repository.
type planner func(context.Context, repository) (backupstore.Plan, error)

func (f *Feature) deletionTime() time.Time { return compliance.DeletionTime(f.r.State(), time.Now()) }

func (f *Feature) planRetention(ctx context.Context, repo repository) (backupstore.Plan, error) {
	p := backupstore.Policy{Owner: f.owner(), Now: f.deletionTime(), Unadopted: !state.Attached(f.r.State(), repo.id), Damaged: f.unrecordedDamage()}
	p.Period, p.Keep = state.Retention(f.r.State(), f.r.Node())
	p.MinBackups = state.MinBackups(f.r.State(), f.r.Node())
	p.Unscheduled = len(state.Scheduled(f.r.State())) == 0
	return p.Plan(ctx, repo)
}

// planUnattended is planRetention for an expiry that no administrator has requested. It does not act on a mistyped unit.
func (f *Feature) planUnattended(ctx context.Context, repo repository) (backupstore.Plan, error) {
	if period, keep := state.Retention(f.r.State(), f.r.Node()); keep == 0 && period < time.Hour {
		return backupstore.Plan{}, fault.New(fault.NotAcceptable, "backup.expire", "", textRetentionShort.Text())
	}
	return f.planRetention(ctx, repo)
}

// preview returns what expire would delete.
func (f *Feature) preview(ctx context.Context, decide planner) (backupstore.Plan, error) {
	repo, err := f.openRepository(ctx, f.identify)
	if err != nil {
		return backupstore.Plan{}, err
	}
	defer repo.Close()
	return decide(ctx, repo)
}

// expire deletes backups from this node's repository, with everything that only they need.
func (f *Feature) expire(ctx context.Context, decide planner) (out backupstore.Outcome, err error) {
	defer func() { f.noteExpiry(ctx, out, err) }()
	repo, err := f.openRepository(ctx, f.identify)
	if err != nil {
		return out, err
	}
	defer repo.Close()
	release, err := f.claimExpiry(ctx, repo)
	if err != nil {
		return out, err
	}
	defer release()
	plan, err := decide(ctx, repo)
	if err != nil {
		return out, err
	}
	backupstore.Sweep(ctx, repo)
	return plan.Apply(ctx, repo, f.host.Pool(), f.deletionTime())
}

func (f *Feature) noteExpiry(ctx context.Context, out backupstore.Outcome, err error) {
	if ctx.Err() != nil || errors.Is(err, errInUse) {
		return
	}
	f.reinspect.Store(true)
	if f.listing.invalidate(); len(out.Deleted) > 0 {
		f.r.Logger().Info("backups_expired", "backups", out.Deleted, "locked", out.Locked)
		f.reprobe.Store(true)
		f.wakeSchedule.Send() // there may be room now
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.expiry, f.archive.stale = (expiryState{ran: time.Now(), locked: out.Locked}), true; err != nil {
		f.expiry.failed = new(alarmFailed.AlarmSince(time.Now(), reasonNotPruned.Text(f.location(), fault.Explain(err))))
	}
}

// expireScheduled removes what interrupted backups have left behind, and runs an expiry if one is due.
func (f *Feature) expireScheduled(ctx context.Context) (bool, error) {
	if f.forgetDeleted(ctx); f.guarded() {
		return false, nil
	}
	backupstore.Sweep(ctx, f.directory())
	defer f.checkSpace(ctx)
	f.recheckStray(ctx)
	f.checkTimer(ctx)
	f.mu.Lock()
	last := f.expiry
	f.mu.Unlock()
	switch waiting := time.Since(last.ran) < expireEvery; {
	case last.pending:
	case waiting && last.failed != nil:
		return false, jobs.ErrSkipped
	case waiting:
		return false, nil
	case last.failed != nil || last.locked > 0:
	case !f.runsSchedule():
		return false, nil
	default: // list the whole pool only if something has expired
		plan, err := f.preview(ctx, f.planRetention)
		if err != nil {
			return false, err
		}
		if len(plan.Backups)+len(plan.Links) == 0 {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.expiry.ran = time.Now()
			return false, nil
		}
	}
	_, err := f.expire(ctx, f.planUnattended)
	if errors.Is(err, errInUse) {
		err = jobs.ErrSkipped
	}
	return false, err
}

// Expiry is the input of backup.expire.
type Expiry struct {
	DryRun bool `json:"dry_run" label:"Dry run" help:"List the expired backups without deleting them."`
}

// Deletion is the input of backup.delete.
type Deletion struct {
	Name  string `json:"name" label:"Name" arg:"" help:"Backup name, as shown by muster backup list."`
	Force bool   `json:"force" label:"Delete even if the restorable period shrinks" help:"Delete the backup even if that shortens the restorable period."`
}

// Expired is the result of backup.expire and backup.delete.
type Expired struct {
	operation.Sentence
	Backups []ExpiredBackup `json:"backups"`
}

// ExpiredBackup is a full backup that was selected for deletion.
type ExpiredBackup struct {
	Name   string `json:"name"`
	Result string `json:"result"` // "expired" (not deleted so far), "deleted" or "locked"
}

func expiryLoss(_ context.Context, in *Expiry, loss string) string {
	if in.DryRun {
		return ""
	}
	return loss
}

func (f *Feature) expireNow(ctx context.Context, in *Expiry) (*Expired, error) {
	return f.runExpiry(ctx, f.planRetention, in.DryRun)
}

func (f *Feature) deleteBackup(ctx context.Context, in *Deletion) (*Expired, error) {
	return f.runExpiry(ctx, func(ctx context.Context, repo repository) (plan backupstore.Plan, err error) {
		owner, err := f.owner().WithLineage(ctx, repo)
		if err != nil {
			return plan, err
		}
		_, catalog, err := backupstore.Inventory(ctx, repo)
		if err != nil {
			return plan, err
		}
		if lost, err := catalog.Lost(ctx, repo, owner, time.Time{}); err != nil || slices.Contains(lost, in.Name) {
			return backupstore.Plan{Owner: owner, Backups: []backupfile.File{{Name: in.Name}}}, err
		}
		all, err := backupstore.BackupsWithRanges(ctx, repo)
		switch i := slices.IndexFunc(all, func(b backupfile.File) bool { return b.Name == in.Name }); {
		case err != nil:
		case i < 0:
			err = fault.New(fault.NotFound, "backup.delete", in.Name, "there is no backup "+in.Name+" in "+repo.String()+"; run the command on the node that muster backup list shows")
		case owner.Foreign(all[i]):
			err = fault.New(fault.NotAllowed, "backup.delete", in.Name, in.Name+" belongs to another cluster; delete it from that cluster")
		case !in.Force && startsRange(all[i], all):
			err = fault.New(fault.Conflict, "backup.delete", in.Name, "deleting "+in.Name+" shortens the restorable period; pass --force, or lower backup.retention and run muster backup expire")
		default:
			plan.Owner, plan.Backups = owner, all[i:i+1]
		}
		return plan, err
	}, false)
}

// startsRange reports whether a backup restores moments that no earlier one reaches through the archived log. Without
// a log, that counts for a scheduled backup and for the only one.
func startsRange(b backupfile.File, all []backupfile.File) bool {
	if b.Restorable == nil {
		return b.Kind == backupfile.Scheduled || len(all) == 1
	}
	return !slices.ContainsFunc(all, func(o backupfile.File) bool {
		return o.Name != b.Name && o.Owner == b.Owner && o.Restorable != nil && o.Restorable.Until.Equal(b.Restorable.From)
	})
}

// runExpiry expires in the background, and waits for the result as long as an operation may.
func (f *Feature) runExpiry(ctx context.Context, decide planner, dryRun bool) (*Expired, error) {
	if f.host == nil {
		return nil, errNoFolder
	} else if f.guarded() && !dryRun {
		return nil, backupstore.ErrProtected
	}
	ctx, cancel := context.WithTimeout(ctx, waitTime)
	defer cancel()
	plan, err := f.preview(ctx, decide)
	if err != nil {
		return nil, err
	}
	out := &Expired{Backups: []ExpiredBackup{}}
	for _, b := range plan.Backups {
		out.Backups = append(out.Backups, ExpiredBackup{b.Name, "expired"})
	}
	if dryRun {
		out.Text = "Dry run: " + plural.Count(len(plan.Backups), "backup", "backups") + " would be deleted from " + f.location() + ", and the archived log and files that no other backup needs."
		return out, nil
	}
	var outcome backupstore.Outcome
	done := make(chan error, 1)
	started := f.background(func(ctx context.Context) {
		var err error
		outcome, err = f.expire(ctx, decide)
		f.checkSpace(ctx)
		done <- err
	})
	if !started {
		return nil, errNoFolder
	}
	select {
	case <-ctx.Done():
		out.Text = "Deletion continues in the background; muster backup list shows what remains. A failure raises backup-failed."
	case err := <-done:
		if err != nil {
			return nil, err
		}
		out.describe(outcome, f.location())
	}
	return out, nil
}

func (e *Expired) describe(o backupstore.Outcome, location string) {
	for i, b := range e.Backups {
		if slices.Contains(o.Deleted, b.Name) {
			e.Backups[i].Result = "deleted"
		} else if o.Locked > 0 {
			e.Backups[i].Result = "locked"
		}
	}
	if e.Text = "Deleted " + plural.Count(len(o.Deleted), "backup", "backups") + " from " + location + "."; o.Locked > 0 {
		e.Text += " " + plural.Count(o.Locked, "object is", "objects are") + " locked and cannot be deleted yet."
	}
}
