package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm/config"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/router/jobs"
)

var (
	setLogInterval = config.Duration("backup.log_interval", time.Minute, 0, 24*time.Hour, config.Cluster,
		"Recovery point objective (RPO) of continuous backup: the maximum time until a change is written to the archived log at the backup location. Requires backup.daily. 0: no log archiving or point-in-time restore.")
	setVerifyInterval = config.Duration("backup.verify_interval", 7*24*time.Hour, 0, 365*24*time.Hour, config.Cluster,
		"Maximum interval between automatic integrity checks of the stored full backups and the archived log. One also follows each scheduled full backup. Requires backup.daily; only a backup that the stored passphrase opens is shown as verified. 0: no such checks.")
)

const (
	archiveRetry = 5 * time.Second  // after a failed round
	minTakeover  = 3 * time.Second  // least silence after which another node continues archiving
	timelineWait = 30 * time.Second // for which a scheduled backup waits for the first round, to become its base
	baseRepeat   = time.Hour        // least time between two full backups for the same reason
	damagedCheck = 24 * time.Hour   // longest time between verifications while there is damage
)

// Archiver copies both logs to a store. replication/backup.Archiver documents the methods.
type Archiver interface {
	Expect(t backupstore.Timeline)
	Retain()
	Release()
	MarkPoint(ctx context.Context) error
	Archive(ctx context.Context, to backupstore.Store, takeover time.Duration, files bool) error
	CopyUploads(ctx context.Context, open func() (backupstore.Store, error), files bool) (more bool, err error)
	Verify(ctx context.Context, s backupstore.Store, passphrase string) error
	VerifyRest(ctx context.Context, s backupstore.Store, passphrase, written string) error
	Inspect(ctx context.Context, s backupstore.Store, v *backupstore.Survey, passphrase string) backupstore.Findings
	RecordCheck(ctx context.Context, s backupstore.Store, name, passphrase string, outcome error) (shown bool, err error)
	Fingerprint(passphrase string) uint32
	Status() backupstore.LogStatus
}

// logState is the state of log archiving on this node. Feature.mu guards it.
type logState struct {
	location        string
	repository      string    // ID, as of the latest round
	round, verified time.Time // when this node last began a round, and completed a verification

	since time.Time // when archiving to the current location began; zero: it is off
	err   error     // of the latest round
	stale bool      // this node knows that the store has changed since the round began

	repaired     time.Time // when an inspection last saw damage end, which a verification must confirm; zero: it has
	verifiedBase string    // the latest base backup at this node's last verification

	baseReason string // of the latest full backup
	base       backupstore.Record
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

// archives reports whether this node takes part in log archiving.
func (f *Feature) archives() bool {
	return f.scheduled() && f.r.Live().Duration(setLogInterval) > 0 && f.hasPassphrase()
}

// markPoint records a restore point. It is a job of its own, so that it also runs while a round waits for the store.
func (f *Feature) markPoint(ctx context.Context) (bool, error) {
	if !f.archives() {
		return false, nil
	}
	return false, f.host.Archiver().MarkPoint(ctx)
}

// archiveLogs runs a round twice per backup.log_interval, which leaves half of it for the transfer.
func (f *Feature) archiveLogs(ctx context.Context) (bool, error) {
	if wanted := f.archiveLocation(); wanted != f.logState().location {
		f.switchArchive(wanted)
	}
	switch s, interval := f.logState(), f.r.Live().Duration(setLogInterval); {
	case s.location == "":
		return false, nil
	case s.stale || s.err != nil || s.repository != f.attachment(f.r.Node()).Repository || time.Since(s.round).Round(time.Second) >= interval/2:
		f.updateLog(func(s *logState) { s.stale, s.round = false, time.Now() })
		err := f.archiveRound(ctx, max(interval*3/4, minTakeover))
		if f.updateLog(func(s *logState) { s.err = err }); err == nil && s.err != nil {
			f.wakeVerify.Send()
			f.wakeInspect.Send()
		}
		return false, err
	}
	return false, jobs.ErrSkipped
}

// copyUploads archives newly uploaded files. While the rounds fail, their alarm covers the files too.
func (f *Feature) copyUploads(ctx context.Context) (bool, error) {
	s := f.logState()
	if s.err != nil || s.location != f.archiveLocation() {
		return false, jobs.ErrSkipped
	}

	open := func() (backupstore.Store, error) { return f.openRepository(ctx, f.identify) }
	return f.host.Archiver().CopyUploads(ctx, open, f.r.Live().Bool(setFiles))
}

func (f *Feature) archiveLocation() string {
	if !f.archives() {
		return ""
	}
	return f.location()
}

// switchArchive starts archiving afresh, or ends it if location is empty.
func (f *Feature) switchArchive(location string) {
	next := logState{location: location}
	if f.host.Archiver().Release(); location != "" {
		f.host.Archiver().Retain()
		next.since = time.Now()
	}
	f.updateLog(func(s *logState) { *s = next })
}

func (f *Feature) archiveRound(ctx context.Context, takeover time.Duration) error {
	repo, err := f.openRepository(ctx, f.attach)
	if err != nil {
		return err
	}
	defer repo.Close()

	// Nodes that created the repository at the same time settle on one of its IDs. Starting afresh for that would leave
	// a backup that begins meanwhile without a timeline.
	if s := f.logState(); s.repository != "" && s.repository != repo.id && !slices.Contains(f.storedIDs(), s.repository) {
		f.switchArchive(s.location)
	}
	f.updateLog(func(s *logState) { s.repository = repo.id })
	a := f.host.Archiver()
	a.Expect(backupstore.Timeline(state.ProgressOf(f.r.State(), repo.id).Timeline))
	before := a.Status().Timeline
	err = a.Archive(ctx, repo.Store, takeover, f.r.Live().Bool(setFiles))
	status := a.Status()
	if status.Timeline != before && status.Timeline != "" {
		f.r.Logger().Info("backup_log_timeline", "timeline", status.Timeline, "gap", status.Head.Gap)
	}
	// A node that stands by reports only its new base backup, which the archiving node sees a round later.
	if status.Timeline == "" || status.Head.Node != f.r.Node() && (err != nil || !state.ProgressOf(f.r.State(), repo.id).Restorable.IsZero()) {
		return err
	}
	return cmp.Or(err, f.report(ctx, state.Progress{Repository: repo.id, Restorable: restorable(status), Timeline: string(status.Timeline)}))
}

// awaitsTimeline reports whether archiving to this repository has only just begun.
func (f *Feature) awaitsTimeline() bool {
	s := f.logState()
	switching := s.location != f.location() || s.repository != "" && s.repository != f.attachment(f.r.Node()).Repository
	return f.archives() && (switching || f.host.Archiver().Status().Timeline == "" && time.Since(s.since) < timelineWait)
}

// baseReason identifies why the timeline needs a full backup out of schedule. It is "" if it needs none.
func (f *Feature) baseReason(status backupstore.LogStatus) string {
	a, files := f.host.Archiver(), f.r.Live().Bool(setFiles)
	passphrase, _ := f.vault.Open(secretName) // write reports the error
	base, fingerprint := status.Base, a.Fingerprint(passphrase)
	usable := base.Backup != "" && (base.Files || !files) && base.Passphrase == fingerprint && status.Verification.Damaged[base.Backup].Problem == ""
	if status.Timeline == "" || usable {
		return ""
	}
	return fmt.Sprintln(status.Timeline, status.Head.Start, base.Backup, files, fingerprint)
}

// baseDue reports whether, as of the latest round, the timeline needs a full backup that is not among the stored ones yet.
func (f *Feature) baseDue(stored []backupfile.File) bool {
	reason, s := f.baseReason(f.host.Archiver().Status()), f.logState()
	return reason != "" && (reason != s.baseReason || time.Since(s.base.Taken) > baseRepeat ||
		!slices.ContainsFunc(stored, func(b backupfile.File) bool { return b.Name == s.base.Backup }))
}

// baseArrived reports whether any node has stored a usable base backup since the latest round, and then asks for another round.
func (f *Feature) baseArrived(ctx context.Context) bool {
	store, err := f.store()
	if err != nil {
		return false // the attempt to write reports it
	}
	defer store.Close()

	_, catalog, err := backupstore.Inventory(ctx, store)
	status := f.host.Archiver().Status()
	bases := catalog.BasesOf(status.Timeline, status.Head)
	if err != nil || len(bases) == 0 {
		return false
	}

	status.Base = bases[len(bases)-1]
	if f.baseReason(status) != "" {
		return false
	}
	f.updateLog(func(s *logState) { s.stale = true })
	return true
}
