// Package launch keeps the Go scheduler's run queues short.
//
// The scheduler has no priorities, and a goroutine that the network wakes waits behind all runnable ones. A burst of
// thousands of tasks would therefore delay Raft's heartbeats until the leader steps down. Tasks wait in a Queue instead.
package launch

import (
	"runtime"
	"sync"
	"time"
)

// startingPerCPU is the number of a queue's tasks that may wait in the scheduler's run queues.
const startingPerCPU = 8

// slice is how long a goroutine continues with the backlog. The scheduler gives a busy goroutine 10 ms per round, so a
// fixed number of tasks per round would leave cheap ones, such as keepalives, almost no share of a saturated process.
const slice = time.Millisecond

// Queue starts tasks in order, and limits those that have a goroutine which has not run yet. A task that has begun does
// not count, so tasks may block and wait for each other.
type Queue[T any] struct {
	start func(T)
	limit int

	mu          sync.Mutex
	starting    int
	backlog     []queued[T]
	dispatching bool
}

type queued[T any] struct {
	task  T
	since time.Time
}

// NewQueue returns a queue. start must pass a task to a goroutine without blocking, and that must call Run or Begun first.
func NewQueue[T any](start func(T)) *Queue[T] {
	return &Queue[T]{start: start, limit: startingPerCPU * runtime.GOMAXPROCS(0)}
}

// Add starts a task now or later. It does not block.
func (q *Queue[T]) Add(task T) {
	q.mu.Lock()
	if len(q.backlog) > 0 || q.starting >= q.limit {
		q.backlog = append(q.backlog, queued[T]{task, time.Now()})
		q.mu.Unlock()
		return
	}
	q.starting++
	q.mu.Unlock()

	q.start(task)
}

// Run calls Begun and runs a started task. If there is a backlog and time is left, it continues with that.
func (q *Queue[T]) Run(task T, run func(T)) {
	if backlogged := q.Begun(); !backlogged {
		run(task)
		return
	}

	ends := time.Now().Add(slice)
	for more := true; more; task, more = q.takeBefore(ends) {
		run(task)
	}
}

func (q *Queue[T]) takeBefore(deadline time.Time) (task T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.backlog) == 0 || !time.Now().Before(deadline) {
		return task, false
	}
	task = q.backlog[0].task
	q.backlog[0] = queued[T]{}
	q.backlog = q.backlog[1:]
	return task, true
}

// Begun reports that a task has left the scheduler's run queue. It returns whether other tasks wait.
func (q *Queue[T]) Begun() (backlogged bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.starting--
	if len(q.backlog) > 0 && !q.dispatching && q.starting <= q.limit/2 {
		q.dispatching = true
		go q.dispatch()
	}
	return len(q.backlog) > 0
}

// dispatch starts the next tasks of the backlog, after the goroutines that are runnable now.
func (q *Queue[T]) dispatch() {
	runtime.Gosched()

	q.mu.Lock()
	batch := q.backlog[:min(len(q.backlog), q.limit-q.starting)]
	q.backlog = q.backlog[len(batch):]
	if len(q.backlog) == 0 {
		q.backlog = nil
	}
	q.starting += len(batch)
	q.dispatching = false
	q.mu.Unlock()

	for _, next := range batch {
		q.start(next.task)
	}
	clear(batch)
}

// Lag returns how long the oldest task of the backlog has waited.
func (q *Queue[T]) Lag() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.backlog) == 0 {
		return 0
	}
	return time.Since(q.backlog[0].since)
}
