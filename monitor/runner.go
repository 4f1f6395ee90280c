package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/monitor/health"
)

// Source supplies the facts that a Runner passes to Plan. Its methods must not block.
type Source interface {
	LogFacts() []LogFacts       // returns each log's progress in a fixed order, control log first; the Runner fills in Rate
	SyncFacts() SyncFacts       // returns the CUCM synchronization progress, or the zero value if none is configured
	ClusterFacts() ClusterFacts // returns the cluster's status, based on this node's applied state and other nodes' reports
}

// Timing holds a Runner's intervals and timeouts. A zero field selects its default.
type Timing struct {
	Interval time.Duration // polling interval of the Source while a service waits, starts or stops; default 200 ms
	Rest     time.Duration // polling interval otherwise, in case a Poke was missed; default 50 times Interval
	Retry    time.Duration // restart delay after a service's first failure, doubled for each further failure; default 1 s
	RetryMax time.Duration // maximum delay before a failed service is restarted; default 30 s
	Stop     time.Duration // how long one service may take to stop; default 10 s
}

func (t Timing) withDefaults() Timing {
	set := func(d *time.Duration, v time.Duration) {
		if *d <= 0 {
			*d = v
		}
	}
	set(&t.Interval, 200*time.Millisecond)
	set(&t.Rest, 50*t.Interval)
	set(&t.Retry, time.Second)
	set(&t.RetryMax, 30*time.Second)
	set(&t.Stop, 10*time.Second)
	return t
}

// Options of a Runner.
type Options struct {
	Source         Source
	Services       []Service // services to supervise; started in this order and stopped in reverse
	Alarms         *health.Alarms
	Logger         *slog.Logger // if nil, slog.Default is used
	Timing         Timing
	Oldest, Newest uint32 // range of cluster versions that this binary supports
}

// ServiceStatus is the status of one service, as returned by Runner.Report.
type ServiceStatus struct {
	Name string `json:"name"`
	Health
	Needs  []Gate `json:"needs,omitempty"`
	Impact Impact `json:"-"`
}

// Runner supervises one node's services, starting and stopping them as the Plan function decides.
type Runner struct {
	opts   Options
	poke   chan struct{}
	change chan struct{}
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex
	units   []*unit
	rates   []rateMeter // apply rate of each Raft log, in the order of Source.LogFacts
	booted  time.Time
	planned map[string]bool // names of the active alarms that Plan raised
}

// unit is a service that the Runner manages. Its fields are guarded by Runner.mu.
type unit struct {
	svc      Service
	state    State // internal state; the state displayed to operators is in the shown field
	shown    Health
	failure  string
	failures int
	retryAt  time.Time
	started  time.Time          // when the service last reached STARTED
	cancel   context.CancelFunc // cancels a Start in progress
	finished chan struct{}      // closed when the Start or Stop under way has returned
}

// NewRunner returns a Runner that has not started anything.
func NewRunner(o Options) *Runner {
	o.Timing = o.Timing.withDefaults()
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Alarms == nil {
		o.Alarms = health.NewAlarms("", o.Logger)
	}
	r := &Runner{opts: o, poke: make(chan struct{}, 1), change: make(chan struct{}, 1), done: make(chan struct{}), planned: map[string]bool{}}
	now := time.Now()
	for _, s := range o.Services {
		r.units = append(r.units, &unit{svc: s, state: Stopped, shown: Health{State: Stopped, Reason: ReasonNotRun, Since: now}})
	}
	return r
}

// Start starts the polling loop in the background.
func (r *Runner) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.mu.Lock()
	r.booted = time.Now()
	r.mu.Unlock()
	go r.loop(ctx)
}

// Poke makes the Runner poll its Source immediately.
func (r *Runner) Poke() {
	select {
	case r.poke <- struct{}{}:
	default:
	}
}

// Changed makes the Runner poll its Source within Timing.Interval. Unlike Poke, it suits frequent changes.
func (r *Runner) Changed() {
	select {
	case r.change <- struct{}{}:
	default:
	}
}

func (r *Runner) loop(ctx context.Context) {
	defer close(r.done)
	for ctx.Err() == nil {
		r.step()
		if r.settled() && !r.wait(ctx, r.opts.Timing.Rest, r.change) {
			continue
		}
		r.wait(ctx, r.opts.Timing.Interval, nil)
	}
}

// wait returns at the next multiple of period, on a Poke, or with true when change is signaled.
func (r *Runner) wait(ctx context.Context, period time.Duration, change <-chan struct{}) (changed bool) {
	select {
	case <-change:
		return true
	case <-ctx.Done():
	case <-pause.Tick(period):
	case <-r.poke:
	}
	return false
}

// settled reports whether each service runs or is stopped on purpose.
func (r *Runner) settled() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !slices.ContainsFunc(r.units, func(u *unit) bool { return u.state != Started && !u.shown.Intended() })
}

// step collects the node's current state, passes it to Plan and executes the resulting actions.
func (r *Runner) step() {
	f := r.facts()
	for _, a := range Plan(f) {
		switch a.Kind {
		case ActRaise:
			r.planned[a.Alarm.Name] = true
			r.opts.Alarms.Raise(a.Alarm)
		case ActClear:
			delete(r.planned, a.Alarm.Name)
			r.opts.Alarms.Clear(a.Alarm.Name)
		default:
			r.execute(a)
		}
	}
}

func (r *Runner) facts() Facts {
	f := Facts{Now: time.Now(), Oldest: r.opts.Oldest, Newest: r.opts.Newest,
		Logs: r.opts.Source.LogFacts(), Sync: r.opts.Source.SyncFacts(), Cluster: r.opts.Source.ClusterFacts()}
	for _, u := range r.units {
		f.Services = append(f.Services, r.serviceFacts(u))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	f.Booted = r.booted
	for i := range f.Logs {
		if i == len(r.rates) {
			r.rates = append(r.rates, rateMeter{})
		}
		f.Logs[i].Rate = r.rates[i].observe(f.Now, f.Logs[i].Applied)
	}
	for name := range r.planned {
		f.Active = append(f.Active, name)
	}
	return f
}

func (r *Runner) serviceFacts(u *unit) ServiceFacts {
	r.mu.Lock()
	s := ServiceFacts{Name: u.svc.Name(), Needs: u.svc.Needs(), State: u.state, Since: u.shown.Since, Failure: u.failure, RetryAt: u.retryAt}
	r.mu.Unlock()
	if s.State == Started {
		if h := r.health(u.svc); h.State == Stopped {
			s.Ended = h.Reason
			if s.Ended == "" {
				s.Ended = ReasonNotRun
			}
		}
	}
	return s
}

// health calls the service's Health. A panic is reported as STOPPED.
func (r *Runner) health(s Service) (h Health) {
	defer panics.Recover(r.opts.Logger, "service_panicked", func(err error) { h = Health{State: Stopped, Reason: err.Error()} }, "service", s.Name())
	return s.Health()
}

func (r *Runner) execute(a Action) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, u := range r.units {
		if u.svc.Name() != a.Service {
			continue
		}
		switch a.Kind {
		case ActHold:
			if u.state == Stopped {
				u.show(a.State, a.Reason)
			}
		case ActStart:
			if u.state == Stopped {
				r.start(u, a.Reason)
			}
		case ActStop, ActFail:
			r.stop(u, a.Reason, a.Kind == ActFail)
		}
		return
	}
}

// show sets the service's displayed state and reason. The Since timestamp is updated only when the state changes.
func (u *unit) show(s State, reason string) {
	if u.shown.State != s {
		u.shown.Since = time.Now()
	}
	u.shown.State, u.shown.Reason = s, reason
}

// start calls the service's Start method in a new goroutine. The caller must hold r.mu.
func (r *Runner) start(u *unit, reason string) {
	ctx, cancel := context.WithCancel(context.Background())
	u.state, u.cancel, u.finished = Starting, cancel, make(chan struct{})
	u.show(Starting, reason)
	go func() {
		err := panics.Call(r.opts.Logger, "service_panicked", func() error { return u.svc.Start(ctx) }, "service", u.svc.Name())
		r.mu.Lock()
		defer r.mu.Unlock()
		defer close(u.finished)
		defer r.Poke()
		cancel()
		u.cancel = nil
		if err != nil {
			r.notStarted(u, err, u.shown)
			return
		}
		u.failure, u.started, u.state = "", time.Now(), Started
		u.show(Started, reason)
		r.opts.Logger.Info("service_started", "service", u.svc.Name(), "note", reason)
	}()
}

// notStarted handles an error from the service's Start method. A canceled start does not count as a failure. The caller
// must hold r.mu.
func (r *Runner) notStarted(u *unit, err error, shown Health) {
	if shown.State == Stopping {
		u.state = Stopped
		u.show(Stopped, shown.Reason)
		return
	}
	r.failed(u, err)
}

// failed schedules a restart, with exponential backoff, of a service that failed to start or exited. The caller must
// hold r.mu.
func (r *Runner) failed(u *unit, err error) {
	if !u.started.IsZero() && time.Since(u.started) > r.opts.Timing.RetryMax {
		u.failures = 0 // reset the backoff: the last successful start was long ago
	}
	u.failures++
	delay := pause.Backoff{First: r.opts.Timing.Retry, Max: r.opts.Timing.RetryMax}.Delay(u.failures)
	u.state, u.failure, u.retryAt = Stopped, err.Error(), time.Now().Add(delay)
	u.show(Starting, "failed: "+u.failure)
	r.opts.Logger.Error("service_failed", "service", u.svc.Name(), "error", err, "retry_in", delay)
}

// stop stops a service that is running or starting. The caller must hold r.mu.
func (r *Runner) stop(u *unit, reason string, ended bool) {
	switch u.state {
	case Starting:
		if u.cancel != nil {
			u.cancel()
		}
		u.show(Stopping, reason)
	case Started:
		u.state, u.finished = Stopping, make(chan struct{})
		u.show(Stopping, reason)
		r.opts.Logger.Info("service_stopping", "service", u.svc.Name(), "reason", reason)
		go r.runStop(u, reason, ended)
	}
}

// runStop calls the service's Stop and records the result. If Stop exceeds its timeout, the service stays STOPPING,
// with the timeout as the reason, until Stop returns.
func (r *Runner) runStop(u *unit, reason string, ended bool) {
	ctx, cancel := context.WithTimeout(context.Background(), r.opts.Timing.Stop)
	defer cancel()
	late := time.AfterFunc(r.opts.Timing.Stop, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if u.state == Stopping {
			u.show(Stopping, "has not stopped within "+r.opts.Timing.Stop.String())
		}
	})
	err := panics.Call(r.opts.Logger, "service_panicked", func() error { return u.svc.Stop(ctx) }, "service", u.svc.Name())
	late.Stop()
	r.mu.Lock()
	defer r.mu.Unlock()
	defer close(u.finished)
	defer r.Poke()
	u.state = Stopped
	u.show(Stopped, reason)
	if err != nil {
		r.opts.Logger.Error("service_stop_failed", "service", u.svc.Name(), "error", err)
	}
	if ended {
		r.failed(u, errors.New(reason))
		return
	}
	r.opts.Logger.Info("service_stopped", "service", u.svc.Name(), "reason", reason)
}

// Stop ends the polling loop, then stops the services in reverse start order.
func (r *Runner) Stop(ctx context.Context) error {
	if r.cancel == nil {
		return nil
	}
	r.cancel()
	<-r.done
	for _, v := range slices.Backward(r.units) {
		if err := r.stopAndWait(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// stopAndWait stops u, canceling a start in progress, and waits until u is STOPPED.
func (r *Runner) stopAndWait(ctx context.Context, u *unit) error {
	for {
		r.mu.Lock()
		state := u.state
		r.stop(u, "the node is stopping", false)
		finished := u.finished
		r.mu.Unlock()
		if state == Stopped {
			return nil
		}
		select {
		case <-finished:
		case <-ctx.Done():
			return fmt.Errorf("service %s has not stopped: %w", u.svc.Name(), ctx.Err())
		}
	}
}

// Report returns the state of every service, in start order.
func (r *Runner) Report() []ServiceStatus {
	out := make([]ServiceStatus, 0, len(r.units))
	for _, u := range r.units {
		r.mu.Lock()
		s := ServiceStatus{Name: u.svc.Name(), Health: u.shown, Needs: u.svc.Needs(), Impact: impactOf(u.svc)}
		running := u.state == Started
		r.mu.Unlock()
		if running {
			h := r.health(u.svc)
			s.Reason = cmp.Or(h.Reason, s.Reason)
			if h.State == Stopped { // it has exited, and the loop may be at rest
				r.Changed()
			}
		}
		out = append(out, s)
	}
	return out
}

// Ready reports whether all services are running, and returns the reason if not. It ignores services that were stopped
// on purpose or have ImpactNone.
func (r *Runner) Ready() (bool, string) {
	for _, s := range r.Report() {
		if s.State != Started && s.Impact != ImpactNone && !s.Intended() {
			why := s.Name + " " + string(s.State)
			if s.Reason != "" {
				why += ": " + s.Reason
			}
			return false, why
		}
	}
	return true, ""
}

// rateMeter estimates how many log entries are applied per second, averaged over the last rateWindow.
type rateMeter struct {
	at    []time.Time
	index []uint64
}

// rateWindow is the period over which the rate of applied log entries is averaged. It must be long enough to smooth out
// bursts, and short enough to follow changes in the rate.
const (
	rateWindow  = 10 * time.Second
	rateSamples = 64 // maximum number of samples
)

// observe adds a sample and returns entries per second over the window.
func (m *rateMeter) observe(now time.Time, index uint64) float64 {
	for len(m.at) > 0 && (now.Sub(m.at[0]) > rateWindow || len(m.at) >= rateSamples || index < m.index[0]) {
		m.at, m.index = m.at[1:], m.index[1:]
	}
	m.at, m.index = append(m.at, now), append(m.index, index)
	span := now.Sub(m.at[0]).Seconds()
	if span <= 0 {
		return 0
	}
	return float64(index-m.index[0]) / span
}
