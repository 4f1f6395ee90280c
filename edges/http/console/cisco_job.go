package console

import (
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"maps"
	"os"
	"sync"
	"time"

	"muster/edges/http/bulkimport"
	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/migrate"
	"muster/internal/migrate/cisco"
	"muster/internal/operation"
	"muster/internal/process/panics"
)

const (
	ciscoKeep        = 24 * time.Hour // after the last run, for the uploads, passwords and report
	ciscoCallTimeout = 2 * time.Minute
	ciscoAbsentShown = 200
)

// The modes of a run.
const (
	ciscoCheck   = "check"
	ciscoImport  = "import"
	ciscoCompare = "compare"
)

// ciscoJob is this node's migration from Cisco IM and Presence: its sources, and the latest run over them.
type ciscoJob struct {
	mu       sync.Mutex
	id       string // changes with each run, so that a form acts on the report that it showed
	options  cisco.Options
	sources  *cisco.Sources // nil: none
	accepted cisco.Accepted // its users outlive the sources
	expected int            // items of the last complete run

	run    *cisco.Import
	mode   string
	stop   context.CancelFunc // nil unless it is running
	err    error
	report *os.File // compressed
	expiry *time.Timer
}

// ciscoState is a ciscoJob at one moment.
type ciscoState struct {
	cisco.Status
	ID, Mode, Broken              string
	Found, AbsentShown            []string
	Running, DryRun, UpdateRooms  bool
	Read, Expected, AcceptedUsers int
}

// state returns nil if there are no sources.
func (j *ciscoJob) state() *ciscoState {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.sources == nil {
		return nil
	}
	s := &ciscoState{Status: j.run.Status(j.accepted), ID: j.id, Mode: j.mode, Found: j.sources.Found, Running: j.stop != nil,
		DryRun: j.mode != ciscoImport, UpdateRooms: j.run.UpdateRooms, Expected: j.expected, AcceptedUsers: len(j.accepted.FormerUsers)}
	s.Read, s.AbsentShown = s.Report.Total().Read, s.Absent[:min(len(s.Absent), ciscoAbsentShown)]
	if j.err != nil {
		s.Broken = fault.Public(j.err)
	}
	return s
}

// discard deletes the uploads and passwords. The caller holds mu, and no run is in progress.
func (j *ciscoJob) discard() {
	if j.sources != nil {
		j.sources.Close()
	}
	j.dropReport()
	j.id, j.sources, j.run, j.expected = "", nil, nil, 0
	j.accepted.MissingFiles = false
}

func (j *ciscoJob) dropReport() {
	if j.expiry != nil {
		j.expiry.Stop()
	}
	if j.report != nil {
		_ = j.report.Close() // its content is not needed
	}
	j.report, j.expiry = nil, nil
}

// start begins a run in the background. The caller holds mu, and no run is in progress.
func (j *ciscoJob) start(q *request, id, mode string, updateRooms bool) error {
	im, err := j.options.NewImport()
	if err != nil {
		return err
	}
	report, err := migrate.NamelessFile(q.c.o.Temp)
	if err != nil {
		return err
	}
	compressed := gzip.NewWriter(report)
	im.Sources, im.ReportFile, im.FormerUsers = j.sources, compressed, maps.Clone(j.accepted.FormerUsers)
	im.DryRun, im.Compare, im.UpdateRooms = mode == ciscoCheck, mode == ciscoCompare, updateRooms && mode != ciscoCompare
	q.connectCisco(im)
	j.dropReport()
	stopped, stop := context.WithCancel(context.Background())
	j.id, j.run, j.mode, j.stop, j.err, j.report = id, im, mode, stop, nil, report
	logger, interrupted := q.c.o.Logger, fault.New(fault.Unavailable, "cisco.import", "", q.texts.say("cisco.stopped"))
	if !q.c.tasks.start(q.Context(), func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(stopped, cancel)()
		err := panics.Call(logger, "console_import_panicked", func() error { return im.Run(ctx) })
		if err != nil && ctx.Err() != nil {
			err = interrupted
		}
		j.ended(cmp.Or(err, compressed.Close()))
	}) {
		j.stop, j.err = nil, interrupted
	}
	return nil
}

// connectCisco has a run call this node as the logged-in user. It ends when the user loses the role.
func (q *request) connectCisco(im *cisco.Import) {
	c, by, who := q.c, operation.CallerOf(q.Context()), q.who
	current := func(ctx context.Context) context.Context {
		now := by
		now.Role = c.role(who)
		return operation.As(ctx, now)
	}
	im.Call = func(ctx context.Context, name string, in, out any) error {
		ctx, cancel := context.WithTimeout(ctx, ciscoCallTimeout)
		defer cancel()
		return c.o.Executor.Call(current(ctx), name, in, out)
	}
	im.Rosters = func(ctx context.Context, items []*sheet.RosterItem, dryRun bool) ([]error, error) {
		return bulkimport.Target{Runner: c.o.Executor}.WriteRosters(current(ctx), items, dryRun)
	}
}

func (j *ciscoJob) ended(err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.stop, j.err = nil, err; err == nil {
		j.expected = j.run.Status(j.accepted).Report.Total().Read
	}
	id := j.id
	j.expiry = time.AfterFunc(ciscoKeep, func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.id == id {
			j.discard()
		}
	})
}

// acceptUsers accepts the latest run's users without an account. The caller holds mu.
func (j *ciscoJob) acceptUsers() {
	if j.accepted.FormerUsers == nil {
		j.accepted.FormerUsers = map[string]bool{}
	}
	for _, user := range j.run.Status(j.accepted).Absent {
		j.accepted.FormerUsers[user] = true
	}
}

// openReport returns the CSV file of the latest run; false while there is none.
func (j *ciscoJob) openReport() (io.Reader, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.report == nil || j.stop != nil {
		return nil, false
	}
	r, err := gzip.NewReader(io.NewSectionReader(j.report, 0, 1<<62))
	return r, err == nil
}
