package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/process/pause"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

const (
	jobRepository = "backups/repository"

	step         = 2 * time.Second  // between checks whether work is due
	standInDelay = 10 * time.Minute // for which a backup may be due before any node writes it; it allows for two retries

	maxReplacements = 4 // damaged scheduled backups within baseRepeat, after which the next one waits
)

// declareJobs declares the steps of backing up. Each is placed on every node, because a node may have a repository of
// its own. runsSchedule selects one node per repository.
func (f *Feature) declareJobs(reg *router.Registry) {
	each := func(period time.Duration) func(time.Duration) time.Duration {
		return func(time.Duration) time.Duration { return pause.NextTick(period) }
	}
	settings := []fsm.AnyTable{config.SettingTable}
	for _, j := range []router.Job{
		{Name: "backups", Step: f.writeScheduled, Begin: f.acceptWork, Pause: each(step), Wake: f.wakeSchedule, Tables: settings, FirstRetry: 2 * time.Minute, MaxRetry: time.Hour, OwnAlarm: true},
		{Name: "backups/log", Step: f.archiveLogs, Pause: each(time.Second), FirstRetry: time.Second, MaxRetry: archiveRetry, Event: "backup_log_failed", OwnAlarm: true},
		{Name: "backups/files", Step: f.copyUploads, Pause: each(time.Second), FirstRetry: time.Second, MaxRetry: archiveRetry, Event: "backup_files_failed"},
		{Name: "backups/restore-points", Step: f.markPoint, Pause: each(time.Second), FirstRetry: time.Second, MaxRetry: time.Second},
		{Name: "backups/verify", Step: f.verifyScheduled, Pause: each(step), Wake: f.wakeVerify, Tables: settings, FirstRetry: 10 * time.Second, MaxRetry: time.Hour},
		{Name: "backups/expire", Step: f.expireScheduled, Pause: each(time.Minute), FirstRetry: time.Minute, OwnAlarm: true},
		{Name: jobInspect, Step: f.inspectScheduled, Pause: each(time.Second), Wake: f.wakeInspect, Tables: settings, FirstRetry: time.Second},
		{Name: jobRepository, Step: f.probeStep(), Pause: each(time.Second), MaxRetry: archiveRetry},
	} {
		j.Where, j.Enabled = jobs.EveryNode, f.scheduled
		reg.Schedule(j)
	}
}

// acceptWork lets administrators start background work, until end cancels it.
func (f *Feature) acceptWork() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ctx = ctx
	return func() {
		f.mu.Lock()
		f.ctx = nil
		f.mu.Unlock()
		cancel()
		f.work.Wait()
	}
}

// startSchedule returns the entry that goes with a new passphrase, unless an administrator has set backup.daily.
func (f *Feature) startSchedule(ctx context.Context) []*log.Entry {
	r := operation.Pending[fsm.Reader](ctx, f.r.State())
	for _, n := range cluster.Nodes(r) {
		if _, source, _ := config.Effective(r, state.Daily.Name(), n.ID); source != "default" {
			return nil
		}
	}
	return []*log.Entry{config.SetEntry(state.Daily.Name(), state.UsualTime, 0)}
}

// scheduled reports whether this node has a schedule that is in force.
func (f *Feature) scheduled() bool {
	if f.r.Live().String(state.Daily) == "" {
		return false
	}
	me, _ := cluster.NodeByID(f.r.State(), f.r.Node())
	return !me.Witness && !f.guarded()
}

// writeScheduled writes a full backup if one is due.
func (f *Feature) writeScheduled(ctx context.Context) (bool, error) {
	now, runs := time.Now(), f.runsSchedule()
	if f.takesTurn(ctx, now, runs) {
		record, err := f.reserve(backupfile.Scheduled)
		if err == nil {
			err = f.write(ctx, record, "")
		}
		if errors.Is(err, ErrWriting) {
			f.dueSince, err = time.Time{}, jobs.ErrSkipped
		}
		return false, err
	}
	if f.stillFailing(ctx, runs) {
		return false, jobs.ErrSkipped
	}
	return false, nil
}

// takesTurn reports whether this node must write a backup now. A node that does not run the schedule stands in for one
// that can open the repository but fails to write.
func (f *Feature) takesTurn(ctx context.Context, now time.Time, runs bool) bool {
	able := runs || f.scheduled() && f.usesIDs() && !f.attachment(f.r.Node()).Failing
	if !able || !f.due(ctx, now, scheduledAge) {
		f.dueSince = time.Time{}
		return false
	}
	if f.dueSince.IsZero() {
		f.dueSince = now
	}
	// Stand-ins start a step apart, so that each sees whether another is writing.
	rank := slices.IndexFunc(state.Scheduled(f.r.State()), func(n cluster.Node) bool { return n.ID == f.r.Node() })
	if now.Sub(f.dueSince) >= standInDelay+time.Duration(rank)*step {
		return f.due(ctx, now, 0)
	}
	// The repository is listed after the earlier nodes have named theirs, so the last call knows which of them share it.
	return f.runsSchedule() && !f.awaitsEarlierNode() && f.due(ctx, now, 0) && f.runsSchedule()
}

// awaitsEarlierNode reports whether a node that would precede this one in a shared repository has yet to name its own.
func (f *Feature) awaitsEarlierNode() bool {
	for _, n := range state.Scheduled(f.r.State()) {
		if n.ID == f.r.Node() {
			break
		}
		if n.Up && f.awaitsRepository(n.ID) {
			return true
		}
	}
	return false
}

// stillFailing reports whether backup-failed is raised. It clears the failure of a scheduled backup if this node no
// longer runs the schedule, or another has written the backup since.
func (f *Feature) stillFailing(ctx context.Context, runs bool) bool {
	f.mu.Lock()
	failed := f.failed
	f.mu.Unlock()
	if failed == nil || failed.Kind != backupfile.Scheduled {
		return failed != nil
	}
	if runs {
		if files, err := f.stored(ctx, shownAge); err != nil || !f.lastScheduled(files, time.Now()).After(failed.Alarm.Since) {
			return true
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed == failed {
		f.setFailure(nil)
	}
	return f.failed != nil
}

// due reports whether the repository lacks the scheduled backup, or a base for the archived log. maxAge applies to a
// cached listing. With 0, the answer does not rest on the archiver's latest round either.
func (f *Feature) due(ctx context.Context, now time.Time, maxAge time.Duration) bool {
	oldest := latest(now, f.r.Live().String(state.Daily)).AddDate(0, 0, 1-int(f.r.Live().Int(state.FullDays)))
	files, err := f.stored(ctx, maxAge)
	switch {
	case isMissing(err): // it has its own alarm
		f.reprobe.Store(true)
		return false
	case err != nil:
		// The attempt raises backup-failed. If the last known base is recent, backup-log-behind reports the outage.
		return f.host.Archiver().Status().Base.From < oldest.Unix()
	case f.awaitsRepository(f.r.Node()), f.awaitsTimeline(), f.keepsDamaging(files, now):
		return false
	case f.lastScheduled(files, now).Before(oldest):
		return true
	case !f.baseDue(files):
		return false
	}
	return maxAge > 0 || !f.baseArrived(ctx)
}

// keepsDamaging reports whether the replacements of a damaged backup are damaged too. The next attempt then waits, so
// that faulty storage is not filled with full backups.
func (f *Feature) keepsDamaging(files []backupfile.File, now time.Time) bool {
	damaged, recent := f.knownDamage(), 0
	for _, b := range files {
		if b.Kind == backupfile.Scheduled && damaged[b.Name].Problem != "" && now.Sub(b.Taken).Abs() < baseRepeat {
			recent++
		}
	}
	return recent >= maxReplacements
}

// awaitsRepository reports whether a node has yet to find out which nodes share its location.
func (f *Feature) awaitsRepository(node uint32) bool {
	a := f.attachment(node)
	return f.usesIDs() && a.Repository == "" && !a.Failing
}

// lastScheduled returns the time of this cluster's latest intact backup that is not a manual one.
func (f *Feature) lastScheduled(files []backupfile.File, now time.Time) (last time.Time) {
	owner, damaged, adopted := f.owner(), f.unrecordedDamage(), f.usesIDs()
	for _, b := range files {
		own := b.Owner == backupfile.Tag(owner.ID)
		manual := b.Kind == backupfile.Manual || b.Kind == "" && adopted
		if own && !manual && b.Taken.After(last) && !backupstore.Postdated(b, now) && damaged[b.Name].Problem == "" {
			last = b.Taken
		}
	}
	return last
}

// latest returns when a clock showed a time last.
func latest(now time.Time, clock string) time.Time {
	var hour, minute int
	_, _ = fmt.Sscanf(clock, "%d:%d", &hour, &minute) // the setting's check holds it
	at := time.Date(now.Year(), now.Month(), now.Day(), hour, minute, 0, 0, now.Location())
	if at.After(now) {
		at = time.Date(now.Year(), now.Month(), now.Day()-1, hour, minute, 0, 0, now.Location())
	}
	return at
}
