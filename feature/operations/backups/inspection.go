package backups

import (
	"cmp"
	"context"
	"maps"
	"time"

	"muster/feature/operations/backups/state"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor"
	"muster/router/jobs"
)

const (
	jobInspect = "backups/inspect"

	inspectEvery = time.Minute      // least time between two inspections of a repository that this node has not changed
	listingPause = 5                // a large repository is left alone for that many times the duration of its listing
	inspectTime  = 10 * time.Minute // by which an inspection may be late before its last result counts as unknown
)

// inspection is the latest comparison of this node's repository with what restores need. Its map is never changed.
type inspection struct {
	location   string
	repository string
	done, next time.Time

	damaged map[string]backupstore.Damage // by backup
	latest  string                        // the backup that restores the last moment
	lost    []monitor.Alarm               // about scheduled backups whose file is gone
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
		return false, nil
	}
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
	if first := now.damaged; err == nil && lacksAny(last.damaged, first) { // it may be the work of an expiry
		v, err = f.survey(ctx, repo, &now)
		maps.DeleteFunc(now.damaged, func(name string, _ backupstore.Damage) bool { return first[name].Problem == "" })
	}
	if err == nil {
		now.lost, err = f.lostBackups(ctx, v, last.lost)
	}
	if err == nil {
		_, err = f.identify(ctx, repo) // the mount may have vanished meanwhile
	}
	if err != nil {
		return err
	}

	now.done, now.latest = time.Now(), f.latestOwn(v.Backups).Name
	for name, d := range now.damaged {
		d.Found = cmp.Or(last.damaged[name].Found, now.done)
		now.damaged[name] = d
	}
	f.inspected.Store(&now)
	f.noteReceipts(v.Backups, v.Catalog)

	for name := range last.damaged {
		if _, stored := v.Objects[name]; stored && now.damaged[name].Problem == "" {
			f.updateLog(func(s *logState) { s.repaired = now.done })
		}
	}
	changed, err := v.RecordInspection(ctx, repo, f.owner().ID, now.damaged)
	if changed {
		f.listing.invalidate()
		f.updateLog(func(s *logState) { s.stale = true })
	}
	return err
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

// survey lists the repository, and sets an inspection's damage and the time of the next one.
func (f *Feature) survey(ctx context.Context, repo repository, in *inspection) (*backupstore.Survey, error) {
	begun := time.Now()
	v, err := backupstore.NewSurvey(ctx, repo, f.owner(), f.host.Pool())
	if err == nil {
		err = v.List(ctx)
	}
	if err != nil {
		return nil, err
	}
	in.next = time.Now().Add(max(inspectEvery, listingPause*time.Since(begun)))

	passphrase, err := f.vault.Open(secretName)
	if err == nil {
		in.damaged, err = f.host.Archiver().Inspect(ctx, repo, v, passphrase)
	}
	return v, err
}

// lostBackups returns the alarm about vanished backups. A new full backup makes the backups current again, so nothing
// else would report them.
func (f *Feature) lostBackups(ctx context.Context, v *backupstore.Survey, before []monitor.Alarm) ([]monitor.Alarm, error) {
	if !f.usesIDs() { // an earlier release expires backups without their records
		return nil, nil
	}
	period, _ := state.Retention(f.r.State(), f.r.Node())
	lost, err := v.Lost(ctx, time.Now().Add(-period))
	if len(lost) == 0 {
		return nil, err
	}
	return continued(before, alarmLost, reasonLost.Text(f.location(), len(lost), lost[0])), nil
}

// continued returns a warning that keeps the start time of its predecessor, if there is one.
func continued(before []monitor.Alarm, name, reason string) []monitor.Alarm {
	a := monitor.Alarm{Name: name, Severity: monitor.Warning, Since: time.Now(), Reason: reason}
	for _, earlier := range before {
		if earlier.Name == name {
			a.Since = earlier.Since
		}
	}
	return []monitor.Alarm{a}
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

// unsound says why a restore of the last moment fails, or why this node cannot tell. It is "" if neither is the case.
func (f *Feature) unsound() string {
	last := f.lastInspection()
	if f.archives() {
		last.latest = f.host.Archiver().Status().Base.Backup
	}

	switch d, err := f.knownDamage()[last.latest], f.r.Jobs().Status(jobInspect).Failure(); {
	case d.Problem != "":
		return d.Problem
	case !f.runsSchedule():
	case err != nil:
		return textBackupUnlisted.Text(f.location(), fault.Explain(err))
	case time.Since(last.next) > inspectTime:
		return textUninspected.Text()
	}
	return ""
}
