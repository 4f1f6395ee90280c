// Package jobs runs the features' background work: it places each job on a node, repeats it, backs off after a
// failure, recovers its panics and keeps its status.
//
// Callers: features declare jobs with router.Registry.Schedule; the router places the AnyNode jobs, and the node runs the others.
//
// Invariants: a job, or a key of a job, never runs twice at once on one node. During a partition or a failover two nodes may run it for a
// few seconds, so its writes must be idempotent. Progress belongs in the feature's tables: the runner persists nothing.
package jobs

import (
	"context"
	"errors"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/process/panics"
)

// Placement says which nodes run a job.
type Placement string

// The choices of which nodes run a job. The router starts the AnyNode jobs, so they run only while the router does. The
// node starts all other jobs as soon as it starts, without waiting for its services.
const (
	AnyNode       Placement = "any-node" // one node that is in service, chosen by the job's name
	ControlLeader Placement = "control-leader"
	MessageLeader Placement = "message-leader"
	EveryNode     Placement = "every-node"
)

// Job describes a background task. Set exactly one of the Step, Keys and Run functions.
type Job struct {
	// Name identifies the job. The node that runs the job is computed from the name, so the name must never change:
	// nodes of different releases must reach the same result. The computation ignores everything from the first slash,
	// so "files/census" runs on the same node as "files".
	Name  string
	Where Placement // which nodes run the job; the default is AnyNode
	// Service optionally ties an EveryNode job to the named service: the job starts and stops with it. See
	// Runner.RunService.
	Service string

	// Step performs one unit of the job's work. It is called again immediately if it returns true, after a backoff if
	// it fails, and otherwise when the job is next due. ctx is canceled when the job stops on this node.
	Step func(ctx context.Context) (more bool, err error)
	// Keys splits the job into independent parts, such as one per peer. It is called whenever a Step would be, and
	// returns a Job with a Step for each key. Each runs in its own goroutine, with its own timing, backoff, status,
	// Event and OwnAlarm. Its Name labels its errors; its Where, Service, Tables and Wake are ignored.
	//
	// A key that is returned again keeps its first Job, and is woken. A key that is no longer returned loses its status
	// at once, but a Step in progress is not canceled, so a Step may remove its own key and still finish.
	Keys func() map[string]Job
	// Run is the alternative to Step for jobs that hold connections open. It must run until
	// ctx is canceled and call Report after each round of work. If it returns early, it is restarted after a backoff.
	Run func(ctx context.Context)
	// Begin runs when the job starts on this node, and the function that it returns runs when the job stops here. Use
	// it to set up in-memory state, or to register that this node polls an external system. Both functions may be nil.
	Begin func() (end func())

	Every   time.Duration  // interval between calls of Step; if 0, Step runs again only when the job is woken
	Delayed bool           // if true, wait one interval (Every) before the first call of Step
	Paced   bool           // if true, sleep after each Step in proportion to its duration, even if woken; throttles table scans
	Tables  []fsm.AnyTable // a change to any of these tables wakes the job
	Wake    Signal         // wakes the job; may be nil

	// Enabled, if set, reports whether the job has anything to do with the present settings and tables of the control
	// log. While it has not, Step is called only after one of them has changed, on Wake, and once a minute.
	Enabled func() bool

	// Pause, if set, returns how long to wait after a successful or skipped Step, given how long that Step took. It overrides the
	// Every field.
	Pause func(took time.Duration) time.Duration

	// The delay between retries of a failing job doubles from FirstRetry to MaxRetry. By default, it starts at the job's
	// interval (Every) or 5 seconds, whichever is less, and ends at one minute.
	FirstRetry, MaxRetry time.Duration
	// AfterRestore suspends the job after a restore from backup, until an administrator confirms the restore. Set it
	// for jobs that modify an external system.
	AfterRestore bool

	Event    string // name of the event that is logged when the job fails; the default is "job_failed"
	Attrs    []any  // further attributes of that event
	OwnAlarm bool   // true if the feature raises its own alarm for the job's errors; the job-failed alarm then covers only panics
}

// ErrSkipped is returned by a Step that made no attempt, for example because none was due. The job's status stays as it
// is, so an earlier failure is not cleared.
var ErrSkipped = errors.New("the step was skipped")

// Signal wakes a goroutine. Signals sent while it is busy are coalesced.
type Signal chan struct{}

// NewSignal returns a signal that is not set.
func NewSignal() Signal { return make(Signal, 1) }

// Send sets the signal without blocking.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait blocks until the signal is sent, the timeout d expires or ctx is canceled. If d is 0, there is no timeout.
func (s Signal) Wait(ctx context.Context, d time.Duration) {
	var due <-chan time.Time
	if d != 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-due:
	case <-s:
	case <-ctx.Done():
	}
}

// Status is the status of a job, or of one of its keys, on this node. A job with keys fails while any key does, and its
// LastSuccess is that of the key that is furthest behind.
type Status struct {
	Name     string
	Where    Placement
	Running  bool // true while the job is assigned to this node
	Held     bool // true while the job is suspended because a restore from backup awaits confirmation
	OwnAlarm bool

	LastSuccess  time.Time
	LastFailure  time.Time
	LastError    error
	FailingSince time.Time // start of the current series of failures; zero if the last attempt succeeded or the job is not on this node

	FailingKeys []Status // the longest failing first
}

// Failure returns the error of a failing job, after Redact. It returns nil if the job is not failing.
func (s Status) Failure() error {
	if s.FailingSince.IsZero() {
		return nil
	}
	return Redact(s.LastError)
}

var errPanicked = fault.New(fault.Internal, "job.run", "", "the background job crashed because of a bug in Muster (panic); the stack trace is in the node's log. Run muster diagnose and send the archive to support")

// Redact returns an error that may be shown to administrators. A panic's value stays in the log, because it may quote
// user data.
func Redact(err error) error {
	if _, panicked := errors.AsType[*panics.Error](err); panicked {
		return errPanicked
	}
	return err
}

type reporterKey struct{}

// Report records the success or failure of one round of work in the job's status. A Job.Run function calls it with the
// context that it was given. Report does not log the error; the job must do that.
func Report(ctx context.Context, err error) {
	if e, ok := ctx.Value(reporterKey{}).(*entry); ok && ctx.Err() == nil {
		e.record(err)
	}
}
