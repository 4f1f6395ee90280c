// Package backups stores backups in a directory on each node or at an S3 or SFTP destination, schedules and verifies
// them, archives the logs between them, and confirms restores.
//
// Invariants: a listed backup is complete; verification changes nothing and gives a reason for each file that it cannot
// open; the passphrase for daily backups is encrypted in the log and never shown; a node writes one backup at a time
// and verifies one at a time.
//
// Scenario tests are in cmd/internal/scenarios/restore_test.go.
package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	compliance "muster/feature/compliance/state"
	"muster/feature/operations/backups/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor"
	"muster/router"
	"muster/router/jobs"
)

var (
	setFolder = config.String("backup.folder", "", checkFolder, config.Node,
		"Directory in which a node stores backups; the service user needs write access. Empty: the data directory's path with -backups appended.")
	setFiles = config.Bool("backup.files", false, config.Node,
		"Whether stored backups include uploaded files. Each file is stored once and shared by all retained backups. Files in files.bucket are not included.")
)

func checkFolder(text string) error {
	if text != "" && (text[0] != '/' || len(text) > 1000) {
		return errors.New("must be a path that begins with /")
	}
	return nil
}

// secretName is where the sealed passphrase stands among the cluster's secrets.
const secretName = "backup.passphrase"

// Host is the node that the feature runs on.
type Host interface {
	// Folder is where backups are kept unless backup.folder names another one.
	Folder() string
	// Spare is the number of bytes that backups must leave free on a disk.
	Spare() int64
	// Pool is where this cluster's stored backups share uploaded files.
	Pool() backupstore.Pool
	// SingleFile turns the content of a stored backup into a file that restores on its own, and returns its size.
	SingleFile(ctx context.Context, r io.Reader, size int64, from backupstore.Store, passphrase string) (io.ReadCloser, int64, error)
	// SFTPKeySeed is the seed of the cluster's Ed25519 client key.
	SFTPKeySeed() []byte
	// Archiver returns the node's log archiver.
	Archiver() Archiver
	// StoreBackup writes an encrypted backup with all messages, and optionally the uploaded files. If base is set, the archived log continues it.
	StoreBackup(ctx context.Context, to backupstore.Store, name, passphrase string, files, base bool, progress func(done, total int64)) error
	// CheckBackup reads a whole backup and says what is in it, or why it cannot be restored. from holds its pool; it may be nil.
	CheckBackup(ctx context.Context, r io.Reader, from backupstore.Store, name, passphrase string, progress func(done, total int64)) (backupfile.Contents, backupfile.Result, error)
}

// Feature keeps backups.
type Feature struct {
	r      *router.Router
	host   Host // nil: this node keeps none
	vault  router.Secrets
	hub    *outside.Hub
	system *outside.System // the destination

	files      vfs.FS // nil: the node has no data directory
	damagePath string

	mu     sync.Mutex
	ctx    context.Context // of the job; nil: it does not run
	work   sync.WaitGroup  // writes and checks
	writes *backupfile.File
	checks map[string]checked
	handed []backupfile.File // the latest last
	busy   bool              // a check is going on
	failed *monitor.Alarm    // the latest backup was not written

	unreadable int64     // uploaded files that the latest backup with files lacks
	incomplete time.Time // since when
	succeeded  time.Time // when this node last stored a backup

	damaged map[string]backupstore.Damage // by backup; see recordCheck
	archive logState
	listing listing
}

// checked is the check of a file as it was then.
type checked struct {
	written time.Time
	bytes   int64
	check   *backupfile.Check
}

var (
	_ router.Feature     = (*Feature)(nil)
	_ monitor.Reporter   = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature {
	return &Feature{checks: map[string]checked{}, damaged: map[string]backupstore.Damage{}}
}

// Name implements router.Feature.
func (*Feature) Name() string { return "backups" }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

func (f *Feature) keep() int {
	text, _, _ := config.Effective(f.r.State(), "backup.keep", f.r.Node())
	n, _ := strconv.Atoi(text) // the setting's check holds it
	return n
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault, f.hub = reg.Env().Secrets, reg.Env().Outside
	f.host = router.Part[Host](reg.Env())
	f.r = reg.Router()
	f.loadDamage(reg.Env())
	f.system = f.hub.System(outside.Spec{Name: "backup", Test: "muster backup test", Config: f.destinationConfig, Eager: true, OwnAlarm: true})
	reg.OnCallNode(askList, f.answerList)
	reg.OnCallNode(askCheck, f.answerCheck)
	if f.host != nil {
		reg.Schedule(router.Job{Name: "backups", Where: jobs.EveryNode, Begin: func() func() { return f.work.Wait }, Run: f.run, OwnAlarm: true})
		reg.Schedule(router.Job{Name: "backups/log", Where: jobs.EveryNode, Run: f.archiveLogs, OwnAlarm: true})
		reg.Schedule(router.Job{Name: "backups/restore-points", Where: jobs.EveryNode, Run: f.markPoints})
		reg.Schedule(router.Job{Name: "backups/verify", Where: jobs.EveryNode, Run: f.verifyLogs})
	}
	return nil
}

const step = 2 * time.Second // between looks at the clock, and into the folder if there is a time

// retries spaces the attempts at a daily backup.
var retries = outside.Backoff{First: 2 * time.Minute, Max: time.Hour}

// run writes the daily backups until ctx ends. Writes and checks in the background end with ctx too.
func (f *Feature) run(ctx context.Context) {
	f.mu.Lock()
	f.ctx = ctx
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.ctx = nil // nothing new begins
	}()
	var next, tidied time.Time
	for failures := 0; ctx.Err() == nil; _ = pause.UntilTick(ctx, step) {
		if time.Since(tidied) >= time.Minute {
			tidied = time.Now()
			f.tidy(ctx)
		}
		if now := time.Now(); !now.Before(next) && f.due(ctx, now, scheduledAge) && f.due(ctx, now, 0) {
			if err := f.write(ctx, ""); err == nil {
				failures = 0
			} else {
				failures++
				next = time.Now().Add(retries.Delay(failures, err))
			}
		}
		jobs.Report(ctx, f.failure())
	}
}

// tidy removes what deleted and interrupted backups have left behind.
func (f *Feature) tidy(ctx context.Context) {
	f.forgetDeleted(ctx)
	if !f.guarded() {
		backupstore.Sweep(ctx, f.directory())
	}
}

// failure returns why the latest backup failed.
func (f *Feature) failure() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed == nil {
		return nil
	}
	return fault.New(fault.Unavailable, "backup.write", "", f.failed.Reason)
}

// due reports whether the store lacks the scheduled backup, or a base for the archived log. maxAge applies to a cached listing.
func (f *Feature) due(ctx context.Context, now time.Time, maxAge time.Duration) bool {
	at := f.r.Live().String(state.Daily)
	if at == "" || f.host == nil || f.guarded() || !f.writesDaily() {
		return false
	}
	days := int(f.r.Live().Int(state.FullDays))
	oldest := latest(now, at).AddDate(0, 0, 1-days) // by name: the destination has its own clock
	files, err := f.stored(ctx, maxAge)
	switch {
	case err != nil:
		// The attempt raises backup-failed. If the last known base is recent, backup-log-behind reports the outage.
		return backupfile.TimeOf(f.host.Archiver().Status().Base.Backup).Before(oldest)
	case f.awaitsTimeline():
		return false
	case f.baseDue():
		return true
	}
	damaged := f.unrecordedDamage()
	own, _ := backupfile.Parse(f.newName(now))
	return !slices.ContainsFunc(files, func(one backupfile.File) bool {
		l, _ := backupfile.Parse(one.Name)
		return l.Cluster == own.Cluster && one.Owner == own.Tag && !l.Time.Before(oldest) && !backupstore.Postdated(one, now) && damaged[one.Name].Problem == ""
	})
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

func (f *Feature) folder() string {
	if set := f.r.Live().String(setFolder); set != "" {
		return set
	}
	return f.host.Folder()
}

func (f *Feature) node() string {
	n, _ := cluster.NodeByID(f.r.State(), f.r.Node())
	return n.Name
}

// write writes a backup into the folder; with passphrase "" it has that of the daily ones.
func (f *Feature) write(ctx context.Context, passphrase string) (err error) {
	where, name := f.location(), f.newName(time.Now())
	stored, _ := f.vault.Open(secretName) // if it is needed, the error is reported below
	written, base, reason := false, passphrase == "" || passphrase == stored, f.baseReason()
	f.mu.Lock()
	if f.writes != nil {
		f.mu.Unlock()
		return errWriting
	}
	f.writes = &backupfile.File{Name: name, Remote: f.destination(), Written: time.Now(), Partial: true}
	f.mu.Unlock()
	defer func() {
		f.listing.invalidate()
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.writes = nil; written {
			f.succeeded, f.archive.stale = time.Now(), true
		}
		if written && base {
			f.archive.baseReason, f.archive.baseTime = reason, time.Now()
		}
		switch {
		case err == nil:
			f.failed = nil
		case ctx.Err() != nil:
		case written:
			f.failed = &monitor.Alarm{Name: alarmFailed, Severity: monitor.Warning, Since: time.Now(),
				Reason: reasonNotPruned.Text(where, fault.Explain(err))}
		default:
			f.failed = &monitor.Alarm{Name: alarmFailed, Severity: monitor.Warning, Since: time.Now(),
				Reason: reasonFailed.Text(where, fault.Explain(err))}
		}
	}()
	if passphrase == "" {
		if passphrase, err = f.vault.Open(secretName); err != nil {
			return err
		}
		if passphrase == "" {
			return errNoPassphrase
		}
	}
	if err := f.system.Suspended(); err != nil {
		return backupstore.Explained(err)
	}
	store, err := f.store()
	if err != nil {
		return err
	}
	defer store.Close()
	if !f.guarded() {
		backupstore.Sweep(ctx, store)
		if err := f.owner().RecordLineage(ctx, store); err != nil {
			return err
		}
	}
	err = f.host.StoreBackup(ctx, store, name, passphrase, f.r.Live().Bool(setFiles), base, func(done, _ int64) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.writes.Bytes = done
	})
	if written = err == nil; !written || f.guarded() {
		return err
	}
	return backupstore.Prune(ctx, store, f.owner(), f.keep(), f.host.Pool(), compliance.DeletionTime(f.r.State(), time.Now()))
}

var errWriting = fault.New(fault.Conflict, "backup.write", "", textBackupWriting.Text())

// FilesBackedUp notes how many uploaded files no node could supply to the backup that has just finished.
func (f *Feature) FilesBackedUp(unreadable int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unreadable, f.incomplete = unreadable, time.Now()
}

// Alarms implements monitor.Reporter.
func (f *Feature) Alarms() []monitor.Alarm {
	all, unarchived := slices.Concat(f.restoreAlarms(), f.logAlarms(), f.damageAlarms()), f.unarchivedFiles()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed != nil {
		all = append(all, *f.failed)
	}
	if lacking := max(f.unreadable, unarchived); lacking > 0 {
		all = append(all, monitor.Alarm{Name: alarmIncomplete, Severity: monitor.Warning, Since: f.incomplete,
			Reason: reasonIncomplete.Text(lacking)})
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	pending := 0.0
	if restore.Pending(f.r.State()) {
		pending = 1
	}
	all := []metric.Sample{metric.Gauge("muster_restore_unconfirmed", "Whether this is a restored cluster that awaits muster backup confirm-restore.", pending)}
	all = append(all, f.logMetrics()...)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.succeeded.IsZero() {
		all = append(all, metric.Gauge("muster_backup_last_success_timestamp_seconds", "Unix time at which this node last stored a backup since its start.", float64(f.succeeded.Unix())))
	}
	return all
}

// annotate adds this node's name and its verification results to stored backups, and marks those of other clusters.
func (f *Feature) annotate(files []backupfile.File) {
	name, owner := f.node(), f.owner()
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range files {
		files[i].Node = name
		if owner.Foreign(files[i]) {
			files[i].Foreign, files[i].Restorable = true, nil
		}
		if c, ok := f.checks[files[i].Name]; ok && c.written.Equal(files[i].Written) && c.bytes == files[i].Bytes {
			now := *c.check
			files[i].Check = &now
		}
	}
}

// finished removes the backups that others lists as being written.
func finished(files, others []backupfile.File) []backupfile.File {
	return slices.DeleteFunc(files, func(b backupfile.File) bool {
		return slices.ContainsFunc(others, func(o backupfile.File) bool { return o.Partial && o.Name == b.Name })
	})
}

// local returns the backups of this node, the latest first, and those that were handed over.
func (f *Feature) local() ([]backupfile.File, error) {
	var writing []backupfile.File // taken first, so that it is listed whenever its retention has not run yet
	f.mu.Lock()
	if f.writes != nil {
		writing = append(writing, *f.writes)
	}
	f.mu.Unlock()
	files, err := backupstore.BackupsWithRanges(context.Background(), f.directory())
	f.annotate(files)
	files = append(writing, finished(files, writing)...)
	name := f.node()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, h := range slices.Backward(f.handed) {
		now := *h.Check
		h.Check = &now
		files = append(files, h)
	}
	for i := range files {
		files[i].Node = name
	}
	return files, err
}

// maxHanded is how many results of files that were handed over a node remembers.
const maxHanded = 5

// begin checks a backup in the background. done is closed when that has ended.
func (f *Feature) begin(ctx context.Context, file backupfile.File, r io.ReadCloser, from backupstore.Store, passphrase string) (done <-chan struct{}, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.ctx == nil:
		err = fault.New(fault.Unavailable, "backup.check", "", "this node is starting or stopping and cannot verify backups")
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
