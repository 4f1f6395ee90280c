package xmpp

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of the pool of goroutines.
const (
	maxIdleWorkers = 512              // parked for the next burst, with the stack that TLS needs already grown
	workerIdle     = 10 * time.Second // after which an idle one ends
	startingPerCPU = 32               // tasks that wait in the Go run queue
)

// workers runs short tasks (read what arrived, write what waits) on goroutines
// that are used again, so that a message costs neither a new goroutine nor the
// growth of its stack. The number of busy ones is bounded by the number of streams.
//
// A presence storm makes thousands of streams ready at once. Raft's goroutines would wait behind all of them in the
// Go run queue, so tasks beyond a limit wait in a backlog instead. A task that has started, and may block, does not count.
type workers struct {
	mu      sync.Mutex
	idle    []*worker // the one that became idle last is taken first
	stopped bool      // no sweeper runs, so workers end instead of becoming idle

	limit    int32        // of starting
	starting atomic.Int32 // tasks that have a worker and have not started
	backlog  []queuedTask
	draining bool // a goroutine dispatches the backlog
}

type task struct {
	st  *stream
	run func(*stream)
}

type queuedTask struct {
	task
	since time.Time
}

type worker struct {
	next  chan task
	since time.Time
}

func newWorkers() *workers { return &workers{limit: int32(startingPerCPU * cores())} }

// run calls fn(st) on a worker.
func (w *workers) run(st *stream, fn func(*stream)) {
	w.mu.Lock()
	if !w.draining && w.starting.Load() < w.limit {
		k := w.reserve()
		w.mu.Unlock()
		k.next <- task{st, fn}
		return
	}
	defer w.mu.Unlock()
	w.backlog = append(w.backlog, queuedTask{task{st, fn}, time.Now()})
	if !w.draining {
		w.draining = true
		go w.drain()
	}
}

// drain dispatches the backlog in batches, and lets all other runnable goroutines run between them.
func (w *workers) drain() {
	for more := true; more; {
		runtime.Gosched()
		w.mu.Lock()
		n := min(len(w.backlog), int(w.limit-w.starting.Load()))
		for _, t := range w.backlog[:n] {
			w.reserve().next <- t.task
		}
		w.backlog = w.backlog[n:]
		if more = len(w.backlog) > 0; !more {
			w.backlog, w.draining = nil, false
		}
		w.mu.Unlock()
	}
}

// lag returns the time that the backlog adds to an exchange with a client, which takes one task to read and one to write.
func (w *workers) lag() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.backlog) == 0 {
		return 0
	}
	return 2 * time.Since(w.backlog[0].since)
}

// reserve returns an idle or new worker, which the caller must give a task. The caller holds mu.
func (w *workers) reserve() *worker {
	w.starting.Add(1)
	n := len(w.idle) - 1
	if n < 0 {
		k := &worker{next: make(chan task, 1)}
		go w.work(k)
		return k
	}
	k := w.idle[n]
	w.idle[n] = nil
	w.idle = w.idle[:n]
	return k
}

func (w *workers) work(k *worker) {
	for t := range k.next {
		w.starting.Add(-1)
		t.run(t.st)
		if !w.rest(k) {
			return
		}
	}
}

func (w *workers) rest(k *worker) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped || len(w.idle) >= maxIdleWorkers {
		return false
	}
	k.since = time.Now()
	w.idle = append(w.idle, k)
	return true
}

// setStopped follows the server's state. Stopping ends the idle workers; tasks still run.
func (w *workers) setStopped(stopped bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped = stopped; stopped {
		for _, k := range w.idle {
			close(k.next)
		}
		w.idle = nil
	}
}

// sweep ends the workers that have been idle for long; they are the first in the list.
func (w *workers) sweep(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for n < len(w.idle) && now.Sub(w.idle[n].since) > workerIdle {
		close(w.idle[n].next)
		n++
	}
	w.idle = append(w.idle[:0], w.idle[n:]...)
}
