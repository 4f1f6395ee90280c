package backups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"muster/feature/operations/backups/state"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
	"muster/router/jobs"
)

const (
	jobInspect = "backups/inspect"

	inspectEvery = time.Minute      // least time between two inspections of a repository that this node has not changed
	listingPause = 5                // a large repository is left alone for that many times the duration of its listing
	inspectTime  = 10 * time.Minute // for which the latest backup may lack a verdict before the health check fails
)

// inspection is the latest comparison of this node's repository with what restores need. Its maps are never changed.
type inspection struct {
	location   string
	repository string
	done, next time.Time

	backupstore.Findings
	recorded backupstore.Verification // in the repository
	latest   backupfile.File
	lost     []health.Alarm // about scheduled backups whose file is gone
}

// lastInspection is zero unless this node has inspected its present repository.
func (f *Feature) lastInspection() inspection {
	if f.host == nil {
		return inspection{}
	}
	location, repository := f.location(), f.attachment(f.r.Node()).Repository
	if last := f.inspected.Load(); last != nil && last.location == location && last.repository == repository {
		return *last
	}
	return inspection{}
}

// inspectScheduled inspects the repository if this node runs its schedule and an inspection is due.
func (f *Feature) inspectScheduled(ctx context.Context) (bool, error) {
	if !f.runsSchedule() {
		f.inspected.Store(nil)
		f.verdictDue.Store(nil)
		return false, nil
	}
	f.verdictDue.CompareAndSwap(nil, new(time.Now()))

	last := f.lastInspection()
	if !f.reinspect.Swap(false) && time.Now().Before(last.next) {
		return false, jobs.ErrSkipped
	}

	err := f.inspect(ctx, last)
	if err != nil {
		f.reinspect.Store(true)
	}
	return false, err
}

func (f *Feature) inspect(ctx context.Context, last inspection) error {
	now := inspection{location: f.location(), repository: f.attachment(f.r.Node()).Repository}
	repo, err := f.openRepository(ctx, f.identify)
	if err != nil {
		return err
	}
	defer repo.Close()

	v, err := f.survey(ctx, repo, &now)
	if first := now.Findings; err == nil && lacksAny(last.Damaged, first.Damaged) { // it may be the work of an expiry
		v, err = f.survey(ctx, repo, &now)
		now.confirm(first)
	}
	if err == nil {
		now.lost, err = f.lostBackups(ctx, repo, v.Catalog, last.lost)
	}
	if err == nil {
		_, err = f.identify(ctx, repo) // the mount may have vanished meanwhile
	}
	if err != nil {
		return err
	}

	now.succeed(last, v)
	recorded, changed, err := v.RecordInspection(ctx, repo, f.owner().ID, now.Findings)
	if err == nil {
		now.recorded = recorded
	}
	f.inspected.Store(&now)
	f.noteReceipts(v.Backups, v.Catalog)
	if now.Unknown[f.latestBackup(now)] == nil {
		f.verdictDue.Store(&now.next)
	}

	for name := range last.Damaged {
		if _, stored := v.Objects[name]; stored && now.Damaged[name].Problem == "" {
			f.updateLog(func(s *logState) { s.repaired = now.done })
		}
	}
	if changed {
		f.listing.invalidate()
		f.updateLog(func(s *logState) { s.stale = true })
	}
	return cmp.Or(now.Failure, err)
}

// confirm drops the damage of backups that the preceding survey found intact.
func (in *inspection) confirm(first backupstore.Findings) {
	maps.DeleteFunc(in.Damaged, func(name string, _ backupstore.Damage) bool {
		return first.Damaged[name].Problem == "" && !first.Unfinished(name)
	})
}

// succeed completes an inspection with what still holds of the last one.
func (in *inspection) succeed(last inspection, v *backupstore.Survey) {
	in.done, in.recorded = time.Now(), last.recorded
	if own := v.Own(); len(own) > 0 {
		in.latest = own[0]
	}

	for name, d := range last.Damaged {
		if in.Unfinished(name) {
			in.Damaged[name] = in.Damaged[name].Worse(d)
		}
	}
	for name, d := range in.Damaged {
		d.Found = cmp.Or(last.Damaged[name].Found, in.done)
		in.Damaged[name] = d
	}
}

// lacksAny reports whether found has a backup that known lacks.
func lacksAny(known, found map[string]backupstore.Damage) bool {
	for name := range found {
		if _, ok := known[name]; !ok {
			return true
		}
	}
	return false
}

// survey lists the repository, and sets an inspection's findings and the time of the next one.
func (f *Feature) survey(ctx context.Context, repo repository, in *inspection) (*backupstore.Survey, error) {
	begun := time.Now()
	v, err := backupstore.NewSurvey(ctx, repo, f.owner(), f.host.Pool())
	if err != nil {
		return nil, err
	}
	listed := time.Now()
	passphrase, err := f.vault.Open(secretName)
	if err != nil {
		return nil, err
	}

	in.Findings = f.host.Archiver().Inspect(ctx, repo, v, passphrase)
	pause := listingPause * listed.Sub(begun)
	if !in.Postponed {
		pause = max(pause, inspectEvery)
	}
	in.next = listed.Add(pause)
	return v, ctx.Err()
}

// lostBackups returns the alarm about vanished backups. A new full backup makes the backups current again, so nothing
// else would report them.
func (f *Feature) lostBackups(ctx context.Context, repo repository, c backupstore.Catalog, before []health.Alarm) ([]health.Alarm, error) {
	if !f.usesIDs() { // an earlier release expires backups without their records
		return nil, nil
	}
	period, _ := state.Retention(f.r.State(), f.r.Node())
	lost, err := c.Lost(ctx, repo, f.owner(), time.Now().Add(-period))
	if len(lost) == 0 {
		return nil, err
	}
	return continued(before, alarmLost, reasonLost.Text(f.location(), len(lost), lost[0])), nil
}

// continued returns a warning that keeps the start time of its predecessor, if there is one.
func continued(before []health.Alarm, c health.Condition, reason string) []health.Alarm {
	a := c.AlarmSince(time.Now(), reason)
	for _, earlier := range before {
		if earlier.Is(c) {
			a.Since = earlier.Since
		}
	}
	return []health.Alarm{a}
}

// latestOwn returns this cluster's latest backup; zero if there is none.
func (f *Feature) latestOwn(files []backupfile.File) (latest backupfile.File) {
	tag := backupfile.Tag(f.owner().ID)
	for _, b := range files {
		if b.Owner == tag && b.Taken.After(latest.Taken) {
			latest = b
		}
	}
	return latest
}

// latestBackup returns the backup that restores the last moment.
func (f *Feature) latestBackup(in inspection) string {
	if f.archives() {
		return f.host.Archiver().Status().Base.Backup
	}
	return in.latest.Name
}

// unsound says why a restore of the last moment fails, or why this node has not been able to tell for inspectTime. It
// is "" if neither is the case. After a restart or a failed listing, the earlier verdict thus stands for that long.
func (f *Feature) unsound() string {
	last := f.lastInspection()
	latest := f.latestBackup(last)
	if d := f.knownDamage()[latest]; d.Problem != "" {
		return d.Problem
	}

	failure := f.r.Jobs().Status(jobInspect).Failure()
	if errors.Is(failure, backupstore.ErrSymlink) { // a restore fails in the same way
		return fault.Explain(failure)
	}
	if due := f.verdictDue.Load(); due == nil || time.Since(*due) <= inspectTime {
		return ""
	}

	if why := cmp.Or(failure, last.Unknown[latest]); why != nil {
		return textNoVerdict.Text(fault.Explain(why))
	}
	return textUninspected.Text()
}
