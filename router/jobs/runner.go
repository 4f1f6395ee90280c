package jobs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
)

const (
	firstRetry = 5 * time.Second
	maxRetry   = time.Minute
	leaderPoll = 2 * pause.Grid // interval between checks of which Raft logs this node leads
	safetyPoll = time.Minute    // interval between steps of a job that is not Enabled, in case it has missed a change

	// These constants set how long a throttled job (Job.Paced) sleeps after each step. The step's duration is
	// multiplied by restShare, and the result is clamped to the range from minRest to maxRest.
	restShare = 4
	minRest   = time.Second
	maxRest   = 30 * time.Second
)

var errEnded = fault.New(fault.Internal, "job.run", "", "the background job ended unexpectedly without reporting an error")

// Runner runs the jobs of one node.
type Runner struct {
	state   fsm.Reader
	logger  *slog.Logger
	entries []*entry

	changed atomic.Pointer[chan struct{}] // closed at the next StateChanged; nil while no job has asked for it
}

// entry is a job, or one key of a job.
type entry struct {
	Job

	mu     sync.Mutex
	cancel context.CancelFunc // stops the job; nil while the job is not assigned to this node
	ended  chan struct{}      // closed when the job's most recent goroutine has exited
	status Status

	keys       map[string]*entry        // as Job.Keys last returned them
	keyEnded   map[string]chan struct{} // like ended, for each key that has a goroutine, even after its removal
	keyWorkers sync.WaitGroup
}

// NewRunner returns a Runner with no jobs. The state argument is the control log's replicated state.
func NewRunner(state fsm.Reader, logger *slog.Logger) *Runner {
	return &Runner{state: state, logger: logger}
}

// Add registers a job and returns the signal that wakes it. It must be called before any job starts, and panics if the
// name is already in use.
func (r *Runner) Add(j Job) Signal {
	if r.find(j.Name) != nil {
		panic("jobs: two jobs named " + j.Name)
	}
	if j.Where = cmp.Or(j.Where, AnyNode); j.Wake == nil {
		j.Wake = NewSignal()
	}
	r.entries = append(r.entries, &entry{Job: j, status: Status{Name: j.Name, Where: j.Where, OwnAlarm: j.OwnAlarm},
		keys: map[string]*entry{}, keyEnded: map[string]chan struct{}{}})
	return j.Wake
}

// Place starts the AnyNode jobs that belong on this node and stops the other AnyNode jobs. The callback decides whether
// a job belongs here; it receives the job's name up to the first slash. The jobs' goroutines are added to the wait
// group and stop when ctx is canceled.
func (r *Runner) Place(ctx context.Context, wg *sync.WaitGroup, here func(key string) bool) {
	for _, e := range r.entries {
		if e.Where == AnyNode {
			key, _, _ := strings.Cut(e.Name, "/")
			r.place(ctx, wg, e, here(key))
		}
	}
}

// Run runs the EveryNode jobs, and the leader-only jobs of each Raft log that this node currently leads. It returns
// once ctx is canceled and those jobs have stopped.
func (r *Runner) Run(ctx context.Context, leads func(Placement) bool) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for ok := true; ok; ok = pause.UntilTick(ctx, leaderPoll) == nil {
		for _, e := range r.entries {
			if e.Where != AnyNode && e.Service == "" {
				r.place(ctx, &wg, e, e.Where == EveryNode || leads(e.Where))
			}
		}
	}
}

// RunService runs the jobs that are tied to the named service. It returns once ctx is canceled and those jobs have
// stopped, and may then be called again.
func (r *Runner) RunService(ctx context.Context, service string) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, e := range r.entries {
		if e.Service == service {
			r.place(ctx, &wg, e, true)
			defer r.place(ctx, &wg, e, false)
		}
	}
	<-ctx.Done()
}

// StateChanged wakes the jobs that are not Enabled. Call it when a change of the control log's state has taken effect.
func (r *Runner) StateChanged() {
	if changed := r.changed.Swap(nil); changed != nil {
		close(*changed)
	}
}

// nextChange returns a channel that is closed at the next StateChanged.
func (r *Runner) nextChange() <-chan struct{} {
	for {
		if changed := r.changed.Load(); changed != nil {
			return *changed
		}
		r.changed.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

// Statuses returns the status of each job.
func (r *Runner) Statuses() []Status {
	all := make([]Status, len(r.entries))
	for i, e := range r.entries {
		all[i] = e.summary()
	}
	return all
}

// Status returns the status of the named job, or the zero Status if there is no such job.
func (r *Runner) Status(job string) Status {
	if e := r.find(job); e != nil {
		return e.summary()
	}
	return Status{}
}

func (r *Runner) find(job string) *entry {
	for _, e := range r.entries {
		if e.Name == job {
			return e
		}
	}
	return nil
}

func (r *Runner) place(ctx context.Context, wg *sync.WaitGroup, e *entry, here bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case here && e.cancel == nil:
		ctx, e.cancel = context.WithCancel(context.WithValue(ctx, reporterKey{}, e))
		previous, ended := e.ended, make(chan struct{})
		e.ended = ended
		wg.Go(func() {
			defer close(ended)
			if previous != nil {
				<-previous
			}
			r.runWhilePlaced(ctx, e)
		})
	case !here && e.cancel != nil:
		e.cancel()
		e.cancel = nil
	}
}

// runWhilePlaced runs a job repeatedly for as long as it is assigned to this node.
func (r *Runner) runWhilePlaced(ctx context.Context, e *entry) {
	r.logger.Info("job_begins", "job", e.Name)
	defer r.logger.Info("job_left", "job", e.Name)
	e.update(func(s *Status) { s.Running = true })
	defer e.update(func(s *Status) { s.Running, s.Held, s.FailingSince = false, false, time.Time{} })
	r.repeat(ctx, ctx, e)
}

// repeat runs the steps of a job or key until ctx ends. The steps receive stepCtx.
func (r *Runner) repeat(ctx, stepCtx context.Context, e *entry) {
	if e.Begin != nil {
		if end := e.Begin(); end != nil {
			defer end()
		}
	}
	defer e.dropKeys()
	if e.Delayed {
		e.Wake.Wait(ctx, e.Every)
	}
	retries := pause.Backoff{First: cmp.Or(e.FirstRetry, min(e.Every, firstRetry), firstRetry), Max: cmp.Or(e.MaxRetry, maxRetry)}
	for failures := 0; ctx.Err() == nil; {
		held := e.AfterRestore && restore.Pending(r.state)
		if e.update(func(s *Status) { s.Held = held }); held {
			e.Wake.Wait(ctx, 0)
			continue
		}
		began, changed := time.Now(), r.nextChange()
		more, err := r.attempt(stepCtx, e)
		if ctx.Err() != nil {
			return
		}
		skipped := errors.Is(err, ErrSkipped)
		if !skipped && e.record(err) {
			r.logger.With(e.Attrs...).Warn(cmp.Or(e.Event, "job_failed"), "job", e.Name, "error", err)
		}
		if err == nil {
			if failures = 0; more {
				continue
			}
		}
		wait := pause.Align(e.Every)
		if err != nil && !skipped {
			failures++
			wait = retries.Delay(failures)
		} else if e.Pause != nil {
			wait = e.Pause(time.Since(began))
		}
		if e.Paced {
			rest := min(max(minRest, restShare*time.Since(began)), maxRest)
			if pause.For(ctx, rest) != nil || wait != 0 && wait <= rest {
				continue
			}
			wait = max(0, wait-rest)
		}
		if e.Enabled != nil && !e.Enabled() && e.summary().FailingSince.IsZero() {
			e.sleep(ctx, changed, wait)
			continue
		}
		e.Wake.Wait(ctx, wait)
	}
}

// sleep is the pause of a job that is not Enabled. A change does not end it before the job's usual pause, so frequent
// changes cost no more than polling.
func (e *entry) sleep(ctx context.Context, changed <-chan struct{}, usual time.Duration) {
	due := time.Now().Add(usual)
	select {
	case <-changed:
		if left := time.Until(due); left > 0 {
			e.Wake.Wait(ctx, left)
		}
	case <-time.After(max(usual, pause.NextTick(safetyPoll))):
	case <-e.Wake:
	case <-ctx.Done():
	}
}

func (r *Runner) attempt(ctx context.Context, e *entry) (more bool, err error) {
	defer panics.Recover(r.logger, "callback_panicked", func(p error) { more, err = false, p }, "callback", "job "+e.Name)
	if e.Step != nil {
		return e.Step(ctx)
	}
	if e.Keys != nil {
		r.assignKeys(ctx, e)
		return false, nil
	}
	e.Run(ctx)
	return false, errEnded
}

func (e *entry) update(change func(*Status)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change(&e.status)
}

// record stores the result of one run of a job. It returns true if the run failed, unless the previous run failed with
// the same error.
func (e *entry) record(err error) (newFailure bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, now := &e.status, time.Now()
	if err == nil {
		s.LastSuccess, s.FailingSince = now, time.Time{}
		return false
	}
	if newFailure = s.FailingSince.IsZero(); newFailure {
		s.FailingSince = now
	}
	newFailure = newFailure || err.Error() != s.LastError.Error()
	s.LastFailure, s.LastError = now, err
	return newFailure
}
