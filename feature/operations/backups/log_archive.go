package backups

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/router/jobs"
)

var (
	setLogInterval = config.Duration("backup.log_interval", time.Minute, 0, 24*time.Hour, config.Cluster,
		"Recovery point objective (RPO) of continuous backup: the maximum time until a change is written to the archived log at the backup location. Requires backup.daily. 0: no log archiving or point-in-time restore.")
	setVerifyInterval = config.Duration("backup.verify_interval", 7*24*time.Hour, 0, 365*24*time.Hour, config.Cluster,
		"Interval between automatic integrity checks of the latest full backup and the archived log. 0: no automatic checks.")
)

// archiveSince is the cluster version from which the logs are archived. Retention by an earlier release would delete
// the uploaded files of segments.
const archiveSince log.ClusterVersion = 6

const (
	archiveRetry = 5 * time.Second  // after a failed round
	minTakeover  = 3 * time.Second  // least silence after which another node continues archiving
	timelineWait = 30 * time.Second // for which a scheduled backup waits for the first round, to become its base
	baseRepeat   = time.Hour        // least time between two full backups for the same reason
	damagedCheck = 24 * time.Hour   // longest time between verifications while there is damage
)

// Archiver copies both logs to a store. replication/backup.Archiver documents the methods.
type Archiver interface {
	Retain()
	Release()
	MarkPoint(ctx context.Context) error
	Archive(ctx context.Context, to backupstore.Store, takeover time.Duration, files bool) error
	CopyUploads(ctx context.Context, open func() (backupstore.Store, error)) error
	Verify(ctx context.Context, s backupstore.Store, passphrase string) error
	RecordCheck(ctx context.Context, s backupstore.Store, name, passphrase string, outcome error) (shown bool, err error)
	Fingerprint(passphrase string) uint32
	Status() backupstore.LogStatus
}

// logState is the state of log archiving on this node. Feature.mu guards it.
type logState struct {
	since     time.Time // when archiving to the current location began; zero: it is off
	err       error     // of the latest round
	verifyErr error     // why the latest scheduled verification has no result
	stale     bool      // this node has changed the store since the round began

	baseReason string // of the latest full backup
	baseTime   time.Time
}

func (f *Feature) logState() logState {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.archive
}

func (f *Feature) updateLog(fn func(*logState)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn(&f.archive)
}

// location returns the directory or URL of this node's stored backups.
func (f *Feature) location() string { return cmp.Or(f.destination(), f.folder()) }

// archives reports whether this node takes part in log archiving.
func (f *Feature) archives() bool {
	if live := f.r.Live(); live.String(state.Daily) == "" || live.Duration(setLogInterval) == 0 {
		return false
	}
	info, _ := cluster.Get(f.r.State())
	me, _ := cluster.NodeByID(f.r.State(), f.r.Node())
	return info.Version >= archiveSince && !me.Witness && !f.guarded() && f.hasPassphrase()
}

// markPoints records a restore point every second, also while a round waits for the store.
func (f *Feature) markPoints(ctx context.Context) {
	for pause.UntilTick(ctx, time.Second) == nil {
		var err error
		if f.archives() {
			err = f.host.Archiver().MarkPoint(ctx)
		}
		jobs.Report(ctx, err)
	}
}

// archiveLogs runs a round twice per backup.log_interval, which leaves half of it for the transfer.
func (f *Feature) archiveLogs(ctx context.Context) {
	var location string
	var last time.Time
	for ; ctx.Err() == nil; _ = pause.UntilTick(ctx, time.Second) {
		if wanted := f.archiveLocation(); wanted != location {
			location, last = wanted, time.Time{}
			f.switchArchive(location != "")
		}
		state, interval := f.logState(), f.r.Live().Duration(setLogInterval)
		period := interval / 2
		if state.err != nil {
			period = min(period, archiveRetry)
		}
		switch {
		case location == "":
		case state.stale || time.Since(last).Round(time.Second) >= period:
			last = time.Now()
			f.archiveRound(ctx, max(interval*3/4, minTakeover))
		case state.err == nil && f.r.Live().Bool(setFiles):
			_ = f.host.Archiver().CopyUploads(ctx, f.store) // the next round repeats it
		}
		jobs.Report(ctx, f.logState().err)
	}
}

func (f *Feature) archiveLocation() string {
	if !f.archives() {
		return ""
	}
	return f.location()
}

func (f *Feature) switchArchive(on bool) {
	var state logState
	if f.host.Archiver().Release(); on {
		f.host.Archiver().Retain()
		state.since = time.Now()
	}
	f.updateLog(func(s *logState) { *s = state })
}

func (f *Feature) archiveRound(ctx context.Context, takeover time.Duration) {
	f.updateLog(func(s *logState) { s.stale = false })
	a, failing := f.host.Archiver(), f.logState().err != nil
	before := a.Status().Timeline
	store, err := f.store()
	if err == nil {
		defer store.Close()
		err = a.Archive(ctx, store, takeover, f.r.Live().Bool(setFiles))
	}
	if ctx.Err() != nil {
		return
	}
	if err != nil && !failing {
		f.r.Logger().Warn("backup_log_failed", "error", err)
	}
	if status := a.Status(); status.Timeline != before && status.Timeline != "" {
		f.r.Logger().Info("backup_log_timeline", "timeline", status.Timeline, "gap", status.Head.Gap)
	}
	f.updateLog(func(s *logState) { s.err = err })
}

// awaitsTimeline reports whether archiving has only just begun.
func (f *Feature) awaitsTimeline() bool {
	since := f.logState().since
	return f.archives() && f.host.Archiver().Status().Timeline == "" && (since.IsZero() || time.Since(since) < timelineWait)
}

// baseReason identifies why the timeline needs a full backup out of schedule. It is "" if it needs none.
func (f *Feature) baseReason() string {
	a := f.host.Archiver()
	status, files := a.Status(), f.r.Live().Bool(setFiles)
	passphrase, _ := f.vault.Open(secretName) // write reports the error
	base, fingerprint := status.Base, a.Fingerprint(passphrase)
	usable := base.Backup != "" && (base.Files || !files) && base.Passphrase == fingerprint && !status.Verification.Damaged[base.Backup].Broken
	if status.Timeline == "" || usable {
		return ""
	}
	return fmt.Sprintln(status.Timeline, status.Head.Start, base.Backup, files, fingerprint)
}

func (f *Feature) baseDue() bool {
	reason, state := f.baseReason(), f.logState()
	return reason != "" && (reason != state.baseReason || time.Since(state.baseTime) > baseRepeat)
}

// verifyDue reports whether this node must run the scheduled verification. ran is when it last completed one.
func (f *Feature) verifyDue(ran time.Time) bool {
	status, interval := f.host.Archiver().Status(), f.r.Live().Duration(setVerifyInterval)
	if len(status.Verification.Damaged) > 0 {
		interval = min(interval, damagedCheck)
	}
	return interval > 0 && status.Base.Backup != "" && f.writesDaily() && f.baseReason() == "" &&
		time.Since(status.Verification.Time).Abs() >= interval && time.Since(ran) >= interval
}

var verifyRetries = outside.Backoff{First: 10 * time.Second, Max: time.Hour}

// verifyLogs runs the scheduled verifications.
func (f *Feature) verifyLogs(ctx context.Context) {
	var ran, next time.Time
	for failures := 0; pause.UntilTick(ctx, step) == nil; jobs.Report(ctx, f.logState().verifyErr) {
		if !f.verifyDue(ran) {
			f.updateLog(func(s *logState) { s.verifyErr = nil })
			continue
		}
		if f.logState().err != nil { // retry as soon as the store works again
			next = time.Time{}
			continue
		}
		if time.Now().Before(next) {
			continue
		}
		err := f.verify(ctx)
		if err == nil {
			ran, failures = time.Now(), 0
		} else {
			failures++
			next = time.Now().Add(verifyRetries.Delay(failures, err))
		}
		f.listing.invalidate()
		f.updateLog(func(s *logState) { s.verifyErr, s.stale = err, true })
	}
}

func (f *Feature) verify(ctx context.Context) error {
	passphrase, err := f.orDaily("")
	if err != nil {
		return err
	}
	store, err := f.store()
	if err != nil {
		return err
	}
	defer store.Close()
	return f.host.Archiver().Verify(ctx, store, passphrase)
}
