// Package agenda schedules the work of many SIP dialogs with bounded concurrency.
//
// Callers: edges/sip and its sub-packages. Guarantee: the steps of one task never overlap.
package agenda

import (
	"cmp"
	"container/heap"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"muster/internal/process/pause"
)

// defaultWindow is the default limit of dialogs with a request in flight. It paces a takeover to what the peer answers.
const defaultWindow = 256

// Agenda runs tasks when they are due. A dialog at rest costs a heap entry, and no goroutine or timer.
type Agenda struct {
	Guard  func(func()) // runs each step, and recovers its panic
	Window int          // limit of concurrent steps; 0: the default
	Idle   func()       // called when the last task has ended; may be nil

	mu      sync.Mutex
	queue   Queue[*Task]
	timer   *time.Timer
	running int
	stopped bool
}

// Task is a dialog's place in an agenda.
type Task struct {
	Planned
	agenda   *Agenda
	running  bool
	Failures uint8 // consecutive; only step uses it
	// Step does what the present state requires, and returns when to run again; zero: not until woken. It may run
	// early, and never runs concurrently.
	Step func() time.Time
}

// NewTask returns a task that rests until it is woken.
func (a *Agenda) NewTask(step func() time.Time) Task {
	return Task{Index: -1, agenda: a, Step: step}
}

// Wake has the task run soon.
func (t *Task) Wake() { t.WakeAt(time.Now()) }

// WakeAt has the task run no later than at.
func (t *Task) WakeAt(at time.Time) {
	a := t.agenda
	a.mu.Lock()
	defer a.mu.Unlock()
	a.plan(t, at)
	a.dispatch()
}

// LongestBackoff bounds the pause between attempts.
const LongestBackoff = 30 * time.Second

// Backoff counts a failure and returns the time of the next attempt, no sooner than the peer's Retry-After.
func (t *Task) Backoff(retryAfter time.Duration) time.Time {
	t.Failures = min(t.Failures+1, 8)
	wait := pause.Backoff{First: time.Second, Max: LongestBackoff}.Delay(int(t.Failures))
	return time.Now().Add(max(wait+mathrand.N(wait/4), retryAfter))
}

func (a *Agenda) plan(t *Task, at time.Time) {
	if !at.IsZero() && (t.Next.IsZero() || at.Before(t.Next)) {
		t.Next = at
	}
	switch {
	case t.running || t.Next.IsZero():
	case t.Index < 0:
		heap.Push(&a.queue, t)
	default:
		heap.Fix(&a.queue, t.Index)
	}
}

// dispatch starts what is due and sets the timer. The caller holds mu.
func (a *Agenda) dispatch() {
	for !a.stopped && a.running < cmp.Or(a.Window, defaultWindow) && len(a.queue) > 0 {
		if wait := time.Until(a.queue[0].Next); wait > 0 {
			if a.timer == nil {
				a.timer = time.AfterFunc(wait, a.due)
			} else {
				a.timer.Reset(wait)
			}
			return
		}
		t := heap.Pop(&a.queue).(*Task)
		t.running, t.Next = true, time.Time{}
		a.running++
		go a.run(t)
	}
}

func (a *Agenda) due() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.dispatch()
}

func (a *Agenda) run(t *Task) {
	next := time.Now().Add(LongestBackoff) // after a panic
	a.Guard(func() { next = t.Step() })
	a.mu.Lock()
	t.running = false
	a.running--
	a.plan(t, next)
	a.dispatch()
	idle := a.running == 0 && len(a.queue) == 0
	a.mu.Unlock()
	if idle && a.Idle != nil {
		a.Idle()
	}
}

// Stop starts no further steps.
func (a *Agenda) Stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped = true; a.timer != nil {
		a.timer.Stop()
	}
}

// Jitter returns a time around d.
func Jitter(d time.Duration) time.Duration {
	return d*3/4 + time.Duration(mathrand.Int64N(int64(d/2)+1))
}
