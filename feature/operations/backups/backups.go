// Package backups stores backups in a repository: a directory, or an S3 or SFTP destination. It schedules, verifies and
// expires them, archives the logs between them, and confirms restores (ADR 20).
//
// Invariants: only manual backups are stored at a location that lacks its repository ID; every node judges from the control log
// whether backups are current; a listed backup is complete; verification changes no backup and gives a reason for each file that it cannot
// open; the passphrase for daily backups is encrypted in the log and never shown; a node writes one backup at a time
// and verifies one at a time.
//
// Scenario tests are in cmd/internal/scenarios/restore_test.go.
package backups

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/feature/operations/backups/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

var (
	setFolder = config.String("backup.folder", "", checkFolder, config.Node,
		"Directory in which a node stores backups; the service user needs write access. Empty: the data directory's path with -backups appended.")
	setFiles = config.Bool("backup.files", true, config.Node,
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
	// SingleFile turns the content of a stored backup into a file that restores on its own, and returns its size,
	// which is negative if it is unknown.
	SingleFile(ctx context.Context, name string, r io.Reader, size int64, from backupstore.Store, passphrase string) (io.ReadCloser, int64, error)
	// SFTPKeySeed is the seed of the cluster's Ed25519 client key.
	SFTPKeySeed() []byte
	// Archiver returns the node's log archiver.
	Archiver() Archiver
	// BackingUp reports whether the node is writing a backup, to the repository or to a client.
	BackingUp() bool
	// StoreBackup writes an encrypted backup with all messages, and optionally the uploaded files. If base is set, the archived log continues it.
	// It returns ErrWriting while the node is writing another.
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

	files   vfs.FS // nil: the node has no data directory
	dataDir string

	wakeSchedule, wakeVerify jobs.Signal              // end the backoff of these jobs
	dueSince                 time.Time                // of the scheduled backup; only its job uses this
	found                    atomic.Pointer[[]string] // the IDs that identify last saw at this node's location
	reprobe                  atomic.Bool              // the repository may have changed since its last check
	wakeInspect              jobs.Signal
	reinspect                atomic.Bool // an inspection is due ahead of its time
	inspected                atomic.Pointer[inspection]
	verdictDue               atomic.Pointer[time.Time] // from when the latest backup needs a new verdict; nil: not from this node
	registering              chan struct{}             // a lock that is held while waiting for quorum

	mu     sync.Mutex
	ctx    context.Context // of the job; nil: it does not run
	work   sync.WaitGroup  // writes and checks
	writes *backupfile.File
	recent []backupfile.File // that this node has checked, the latest last
	busy   bool              // a check is going on
	failed *failure          // see setFailure

	lastSecond int64     // in the name of this node's latest backup
	staleSince time.Time // since when this node has seen overdue backups
	activity   activity
	expiry     expiryState

	receipts, space, stray, timer []health.Alarm // see the files of these names

	unreadable int64     // uploaded files that the latest backup with files lacks
	incomplete time.Time // since when
	succeeded  time.Time // when this node last stored a backup

	damaged map[string]backupstore.Damage // by backup; see recordCheck
	archive logState
	listing listing
}

var (
	_ health.Reporter    = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature {
	return &Feature{damaged: map[string]backupstore.Damage{},
		wakeSchedule: jobs.NewSignal(), wakeVerify: jobs.NewSignal(), wakeInspect: jobs.NewSignal(), registering: make(chan struct{}, 1)}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault, f.hub = reg.Env().Secrets, reg.Env().Outside
	f.host = router.Part[Host](reg.Env())
	f.r, f.files, f.dataDir = reg.Router(), reg.Env().FS, reg.Env().DataDir
	f.recall(damageFile, &f.damaged)
	f.recall(failureFile, &f.failed)
	f.system = f.hub.System(outside.Spec{Name: "backup", Test: "muster test backup", Config: f.destinationConfig, Eager: true, OwnAlarm: true})
	reg.OnCallNode(askActivity, f.answerActivity)
	reg.OnCallNode(askList, f.answerList)
	reg.OnCallNode(askCheck, f.answerCheck)
	if f.host != nil {
		f.declareJobs(reg)
	}
	return nil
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

// FilesBackedUp notes how many uploaded files no node could supply to the backup that has just finished.
func (f *Feature) FilesBackedUp(unreadable int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unreadable, f.incomplete = unreadable, time.Now()
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	all, unarchived := slices.Concat(f.restoreAlarms(), f.logAlarms(), f.damageAlarms(), f.missingAlarms(), f.lastInspection().lost, f.receiptAlarms()), f.unarchivedFiles()
	all = append(all, f.staleAlarms(all)...)
	f.mu.Lock()
	defer f.mu.Unlock()
	all = slices.Concat(all, f.space, f.timer)
	if f.failed != nil {
		all = append(all, f.failed.Alarm)
	} else if f.expiry.failed != nil {
		all = append(all, *f.expiry.failed)
	}
	if lacking := max(f.unreadable, unarchived); lacking > 0 {
		all = append(all, alarmIncomplete.AlarmSince(f.incomplete, reasonIncomplete.Text(lacking)))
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
	all = slices.Concat(all, f.freshnessMetrics(), f.logMetrics())
	if done := f.lastInspection().done; !done.IsZero() {
		all = append(all, metric.Gauge("muster_backup_inspected_timestamp_seconds", "Unix time at which this node last compared its backup repository with what restores need.", float64(done.Unix())))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.expiry.ran.IsZero() {
		all = append(all, metric.Gauge("muster_backup_locked_objects", "Expired objects that this node's latest expiry could not delete yet, as under S3 Object Lock.", float64(f.expiry.locked)))
	}
	if !f.succeeded.IsZero() {
		all = append(all, metric.Gauge("muster_backup_last_success_timestamp_seconds", "Unix time at which this node last stored a backup since its start.", float64(f.succeeded.Unix())))
	}
	return all
}

// background runs fn until the node stops. It returns false if the node is not running.
func (f *Feature) background(fn func(context.Context)) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	ctx := f.ctx
	if ctx != nil {
		f.work.Go(func() {
			defer panics.Recover(f.r.Logger(), "backup_panicked", nil)
			fn(ctx)
		})
	}
	return ctx != nil
}
