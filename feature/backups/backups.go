// Package backups keeps backups of the cluster in a folder of each node, writes
// one a day if that is wanted, and checks whether they can be restored.
// cmd/internal/modules lists it, and package node runs it (Use, Run).
//
// Invariants: a file that is listed is complete; a check changes nothing and
// says for each file that it cannot open why; the passphrase of daily backups is
// sealed in the log and shown nowhere; a node writes one backup at a time and
// checks one at a time.
package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/backupfile"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/monitor"
	"muster/router"
)

var (
	setFolder = config.String("backup.folder", "", checkFolder, config.Node,
		"Folder in which a node keeps backups, which the server's user must be able to write. Empty: beside the data folder, with -backups after its name.")
	setDaily = config.String("backup.daily", "", checkClock, config.Node,
		"When each node writes a backup every day, in its own time: 02:30. It needs muster backup passphrase. Empty: never.")
	setKeep = config.Int("backup.keep", 14, 1, 10_000, config.Node,
		"How many backups of the cluster stay in the folder when a new one is there; older ones are deleted.")
)

func checkFolder(text string) error {
	if text != "" && (text[0] != '/' || len(text) > 1000) {
		return errors.New("must be a path that begins with /")
	}
	return nil
}

var clockPattern = regexp.MustCompile(`^([01][0-9]|2[0-3]):[0-5][0-9]$`)

func checkClock(text string) error {
	if text != "" && !clockPattern.MatchString(text) {
		return errors.New("must be a time of the day, such as 02:30")
	}
	return nil
}

// secretName is where the sealed passphrase stands among the cluster's secrets.
const secretName = "backup.passphrase"

// Host is the node that the feature runs on.
type Host interface {
	// Folder is where backups are kept unless backup.folder names another one.
	Folder() string
	// WriteBackup writes an encrypted backup with all messages.
	WriteBackup(ctx context.Context, w io.Writer, passphrase string) error
	// CheckBackup reads a whole backup and says what is in it, or why it cannot be restored.
	CheckBackup(ctx context.Context, r io.Reader, name, passphrase string, progress func(done, total int64)) (backupfile.Contents, backupfile.Result, error)
	// Seal encrypts a secret for the log; name is where it will stand.
	Seal(name, secret string) ([]byte, error)
	// Open returns a secret; "" if there is none.
	Open(name string) (string, error)
}

// Feature keeps backups.
type Feature struct {
	r    *router.Router
	host Host // nil: this node keeps none

	mu     sync.Mutex
	ctx    context.Context // of Run; nil: it does not run
	work   sync.WaitGroup  // writes and checks
	writes *backupfile.File
	checks map[string]checked
	handed []backupfile.File // the latest last
	busy   bool              // a check is going on
	failed *monitor.Alarm    // the latest backup was not written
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
func New() *Feature { return &Feature{checks: map[string]checked{}} }

// Name implements router.Feature.
func (*Feature) Name() string { return "backups" }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.OnAskNode(askList, f.answerList)
	reg.OnAskNode(askCheck, f.answerCheck)
	return nil
}

// Use gives the feature its node, before Run.
func (f *Feature) Use(h Host) { f.host = h }

// Times of daily backups.
const (
	step  = 2 * time.Second // between looks at the clock, and into the folder if there is a time
	retry = time.Hour       // after a backup that could not be written
)

// Run writes the daily backups until ctx ends, and waits for what goes on in the background.
func (f *Feature) Run(ctx context.Context) {
	f.mu.Lock()
	f.ctx = ctx
	f.mu.Unlock()
	var tried time.Time
	for ctx.Err() == nil {
		if now := time.Now(); now.Sub(tried) > retry && f.due(now) {
			tried = now
			if err := f.write(ctx, ""); err == nil {
				tried = time.Time{}
			}
		}
		select {
		case <-time.After(step):
		case <-ctx.Done():
		}
	}
	f.mu.Lock()
	f.ctx = nil // nothing new begins
	f.mu.Unlock()
	f.work.Wait()
}

// due reports whether the folder lacks the backup of the day.
func (f *Feature) due(now time.Time) bool {
	at := f.r.Live().String(setDaily)
	if at == "" || f.host == nil || f.guarded() {
		return false
	}
	files, err := backupfile.List(f.folder())
	if err != nil {
		return true // that is what the alarm will say
	}
	info, _ := cluster.Get(f.r.State())
	i := slices.IndexFunc(files, func(one backupfile.File) bool { return backupfile.Named(one.Name, info.Name) })
	return i < 0 || files[i].Written.Before(latest(now, at))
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
	info, _ := cluster.Get(f.r.State())
	dir, name := f.folder(), backupfile.Name(info.Name, time.Now())
	problem := "no backup could be written into " + dir + ": "
	f.mu.Lock()
	if f.writes != nil {
		f.mu.Unlock()
		return errWriting
	}
	f.writes = &backupfile.File{Name: name, Written: time.Now(), Partial: true}
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.writes = nil
		switch {
		case err == nil:
			f.failed = nil
		case ctx.Err() == nil:
			f.failed = &monitor.Alarm{Name: "backup-failed", Severity: monitor.Warning, Since: time.Now(),
				Reason: problem + fault.Public(err)}
		}
	}()
	if passphrase == "" {
		if passphrase, err = f.host.Open(secretName); err != nil {
			return err
		}
		if passphrase == "" {
			return errNoPassphrase
		}
	}
	if err = os.MkdirAll(dir, 0o700); err != nil {
		return &fault.Error{Code: fault.Forbidden, Op: "backup.write", Subject: dir, Err: err,
			Text: "the folder " + dir + " is not there and cannot be made: make it and give it to the server's user, or name another one in backup.folder"}
	}
	err = backupfile.Write(filepath.Join(dir, name), func(w io.Writer) error {
		return f.host.WriteBackup(ctx, &counter{w, f}, passphrase)
	})
	if err != nil {
		return err
	}
	if f.guarded() {
		return nil
	}
	problem = "" // the error says that the backup is written
	return backupfile.Thin(dir, info.Name, int(f.r.Live().Int(setKeep)))
}

var errWriting = fault.New(fault.Conflict, "backup.write", "", "this node is writing a backup already; wait until it is finished")

// counter tells how much of a backup is written.
type counter struct {
	io.Writer
	f *Feature
}

// Write implements io.Writer.
func (c *counter) Write(p []byte) (int, error) {
	n, err := c.Writer.Write(p)
	c.f.mu.Lock()
	defer c.f.mu.Unlock()
	c.f.writes.Bytes += int64(n)
	return n, err
}

// Alarms implements monitor.Reporter.
func (f *Feature) Alarms() []monitor.Alarm {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed == nil {
		return f.restoreAlarms()
	}
	return append(f.restoreAlarms(), *f.failed)
}

// local returns the backups of this node, the latest first, and those that were handed over.
func (f *Feature) local() ([]backupfile.File, error) {
	files, err := backupfile.List(f.folder())
	name := f.node()
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range files {
		if c, ok := f.checks[files[i].Name]; ok && c.written.Equal(files[i].Written) && c.bytes == files[i].Bytes {
			now := *c.check
			files[i].Check = &now
		}
	}
	if f.writes != nil {
		files = slices.Insert(files, 0, *f.writes)
	}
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
func (f *Feature) begin(ctx context.Context, file backupfile.File, r io.ReadCloser, passphrase string) (done <-chan struct{}, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.ctx == nil:
		err = fault.New(fault.Unavailable, "backup.check", "", "this node checks no backups just now")
	case f.busy:
		err = fault.New(fault.Conflict, "backup.check", file.Name, "this node is checking a backup already; wait until it is finished")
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
		contents, result, err := f.check(ctx, file.Name, r, passphrase, check)
		f.mu.Lock()
		check.Result, check.Ended, f.busy = result, time.Now(), false
		if err != nil {
			check.Problem = fault.Public(err)
		} else {
			check.Contents, check.Done = &contents, check.Total
		}
		f.mu.Unlock()
		f.r.Note(ctx, "backup.check", file.Name, err)
	})
	return ended, nil
}

func (f *Feature) check(ctx context.Context, name string, r io.Reader, passphrase string, c *backupfile.Check) (contents backupfile.Contents, result backupfile.Result, err error) {
	defer func() {
		if v := recover(); v != nil {
			result, err = backupfile.Damaged, fault.New(fault.BadRequest, "backup.check", name, fmt.Sprint("the backup cannot be read: ", v))
		}
	}()
	return f.host.CheckBackup(ctx, r, name, passphrase, func(done, total int64) {
		f.mu.Lock()
		defer f.mu.Unlock()
		c.Done, c.Total = done, total
	})
}
