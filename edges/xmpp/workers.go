package xmpp

import (
	"sync"
	"time"

	"muster/internal/process/launch"
)

// Limits of the pool of goroutines.
const (
	maxIdleWorkers = 512              // parked for the next burst, with the stack that TLS needs already grown
	workerIdle     = 10 * time.Second // after which an idle one ends
)

// workers runs short tasks (read what arrived, write what waits) on goroutines
// that are used again, so that a message costs neither a new goroutine nor the
// growth of its stack. The number of busy ones is bounded by the number of streams.
type workers struct {
	queue *launch.Queue[task]

	mu      sync.Mutex
	idle    []*worker // the one that became idle last is taken first
	stopped bool      // no sweeper runs, so workers end instead of becoming idle
}

type task struct {
	st  *stream
	run func(*stream)
}

type worker struct {
	next  chan task
	since time.Time
}

func newWorkers() *workers {
	w := &workers{}
	w.queue = launch.NewQueue(func(t task) { w.reserve().next <- t })
	return w
}

// run calls fn(st) on a worker.
func (w *workers) run(st *stream, fn func(*stream)) { w.queue.Add(task{st, fn}) }

// lag returns the time that the backlog adds to an exchange with a client, which takes one task to read and one to write.
func (w *workers) lag() time.Duration { return 2 * w.queue.Lag() }

// reserve returns an idle or new worker, which the caller must give a task.
func (w *workers) reserve() *worker {
	w.mu.Lock()
	defer w.mu.Unlock()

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
		w.queue.Run(t, func(t task) { t.run(t.st) })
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
