package router

import (
	"runtime"
	"sync"
	"time"

	"muster/internal/jid"
	"muster/internal/process/launch"
)

// The Go scheduler has no priorities, so Raft's goroutines wait behind every other runnable goroutine. The router
// therefore limits how many goroutines run actors, and has two priorities of its own:
//   - Normal-priority ("live") work starts as soon as the run queues have room. Examples are stanzas, logins and
//     the results of log writes.
//   - Background work waits in a queue that at most half of the cores serve. Examples are taking over another node's
//     users, broadcasting presence to contacts and expiring sessions.
//
// Some normal-priority work is urgent, and has a queue of its own (urgency.go).
//
// The priority decides only when an actor starts, never the order of its events. A normal-priority event starts the
// actor, which first handles any background events that were queued earlier.

const (
	overflowPerCPU  = 16                   // limit, per CPU, on the extra goroutines that run actors when all regular workers are busy
	backgroundSlice = 2 * time.Millisecond // a background worker runs at least this long before it yields

	// On a saturated node, every pause lasts as long as a round of all runnable goroutines. A worker then runs for this
	// fraction of its last pause, so that presence and takeovers keep a share of the CPU time.
	backgroundShare = 8
	longestSlice    = 20 * time.Millisecond

	// Low-priority work slows down while a link to another node is congested. Otherwise it could overflow the link or
	// delay normal traffic. It never stops completely: one unresponsive node must not block presence updates for all
	// users.
	congestionPause  = time.Millisecond
	congestionPauses = 5 // maximum number of congestionPause sleeps in a row

	congestedLag = 20 * time.Millisecond // a longer Lag slows low-priority work too, which causes normal-priority work

	// The limits of Busy. Ordinary traffic on a loaded node stays below them.
	busyLag   = 100 * time.Millisecond
	busyTasks = 100 // of low priority

	// After another node fails, this node takes over that node's idle users at low priority. At full speed, this would
	// delay reconnecting clients that have messages waiting. Low-priority workers therefore take regular breaks.
	// failoverRest is the length of one break. failoverGrace is how long after the failure the breaks continue.
	failoverGrace = 2500 * time.Millisecond
	failoverRest  = 9 * backgroundSlice
)

// runner is work for a worker goroutine: an actor, a delivery to many clients (Fanout), or a blocking call outside an
// actor.
type runner interface {
	run()
	isUrgent() bool
}

// launched is work that has left a launch queue, which must be told when it begins.
type launched struct {
	work runner
	from *launch.Queue[runner]
}

func (l launched) begin() { l.from.Begun() }

// run runs the work, and perhaps more from its queue.
func (l launched) run() { l.from.Run(l.work, runner.run) }

func (l launched) runAlone() {
	l.begin()
	l.work.run()
}

func (r *Router) newLaunchQueue() (q *launch.Queue[runner]) {
	q = launch.NewQueue(func(work runner) { r.assign(launched{work, q}) })
	return q
}

// runQueue is a FIFO queue served by a bounded number of goroutines, which exist only while it has items.
type runQueue[T any] struct {
	limit int // maximum number of workers

	mu      sync.Mutex
	items   []T
	workers int
	paused  bool
}

// push appends an item and reports whether the caller must start a worker.
func (q *runQueue[T]) push(item T) (startWorker bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, item)
	if q.paused || q.workers >= q.limit {
		return false
	}
	q.workers++
	return true
}

// pop removes the oldest item. If there is none, or the queue is paused, the calling worker must exit.
func (q *runQueue[T]) pop() (item T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		q.items = nil
	}
	if len(q.items) == 0 || q.paused {
		q.workers--
		return item, false
	}
	item, q.items[0] = q.items[0], item
	q.items = q.items[1:]
	return item, true
}

func (q *runQueue[T]) pause() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.paused = true
}

// resume ends a pause and returns how many workers the caller must start.
func (q *runQueue[T]) resume() (startWorkers int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.paused = false
	startWorkers = min(len(q.items), q.limit-q.workers)
	q.workers += startWorkers
	return startWorkers
}

func (q *runQueue[T]) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// start runs work at normal priority.
func (r *Router) start(work runner) {
	if work.isUrgent() {
		r.urgentStarts.Add(work)
		return
	}
	r.starts.Add(work)
}

// Lag returns how long normal-priority work waits before it starts.
func (r *Router) Lag() time.Duration { return max(r.starts.Lag(), r.urgentStarts.Lag()) }

// backlogged reports whether actors that are not urgent wait for a goroutine.
func (r *Router) backlogged() bool { return r.starts.Lag() > 0 || r.overflow.len() > 0 }

// Busy reports whether work of either priority is queued up.
func (r *Router) Busy() bool { return r.Lag() > busyLag || r.background.len() > busyTasks }

// assign gives work a goroutine. It prefers an idle worker, which avoids the cost of growing a new goroutine's stack.
//
// If all workers are busy, an actor waits in a queue (Router.overflow), unless it is urgent. Other work gets a new
// goroutine, because it may block. Callers already limit how much of it they start.
func (r *Router) assign(l launched) {
	select {
	case r.runnable <- l:
		return
	default:
	}
	a, isActor := l.work.(*Actor)
	switch {
	case l.from == r.urgentStarts:
		go l.run()
	case !isActor:
		go l.runAlone()
	case r.overflow.push(a):
		go r.runOverflow(l)
	default:
		l.begin()
	}
}

// work is the loop of a worker goroutine: it runs normal-priority work until the router stops.
func (r *Router) work() {
	for {
		select {
		case l := <-r.runnable:
			l.run()
		case <-r.ctx.Done():
			return
		}
	}
}

func (r *Router) runOverflow(first launched) {
	first.begin()
	for a, ok := r.overflow.pop(); ok; a, ok = r.overflow.pop() {
		a.runHere(nil)
		runtime.Gosched() // yield after each actor, so that this loop does not keep other goroutines off the CPU
	}
}

// backgroundTask is one piece of low-priority work: either an actor to run or a function to call.
type backgroundTask struct {
	actor *Actor
	fn    func()
}

// Background runs fn at background priority, outside any actor. fn must not block.
func (r *Router) Background(fn func()) { r.queueBackground(backgroundTask{fn: fn}) }

// ActiveBackground runs fn at background priority in the user's actor, if this node has one. Use it for work that can
// arise for thousands of users at once. fn still runs in order with the actor's other events.
func (r *Router) ActiveBackground(user jid.JID, fn func(c *Ctx)) {
	if a := r.actors.get(user.Bare()); a != nil {
		a.post(event{background: true, call: func(a *Actor) { a.serve(fn) }})
	}
}

// queueBackground queues a low-priority task and starts a worker if needed. The worker (a Fanout) buffers the task's
// output, so that all stanzas for one client go out in a single network write.
func (r *Router) queueBackground(t backgroundTask) {
	if r.background.push(t) {
		r.start(&Fanout{r: r, refill: (*Router).runBackground})
	}
}

// pauseBackground suspends background work until the returned function is called.
func (r *Router) pauseBackground() (resume func()) {
	r.background.pause()
	return func() {
		for range r.background.resume() {
			r.start(&Fanout{r: r, refill: (*Router).runBackground})
		}
	}
}

// runBackground runs the oldest low-priority task, and returns false if there is none. The argument is the calling
// worker, which buffers the task's output to clients.
func (r *Router) runBackground(v *Fanout) bool {
	t, ok := r.background.pop()
	if !ok {
		return false
	}

	v.turn.pace(r.yieldBackground)
	pauseWhile(r.links.Congested) // before each task, because the tasks of one slice can overflow a link

	switch {
	case r.ctx.Err() != nil: // the router has stopped and the stores may be closed, so skip the task
	case t.fn != nil:
		r.guard("background", t.fn)
	case t.actor.claim(&t.actor.deferred):
		t.actor.runHere(v)
	}
	return true
}

// yieldBackground lets normal-priority work run between two slices of background work.
func (r *Router) yieldBackground() {
	if failed := r.lastFailover.Load(); failed != nil && time.Since(*failed) < failoverGrace {
		time.Sleep(failoverRest)
		return
	}

	runtime.Gosched()
	pauseWhile(func() bool { return r.Lag() > congestedLag })
}

// pauseWhile waits for a congestion to end, but for at most congestionPauses.
func pauseWhile(congested func() bool) {
	for i := 0; i < congestionPauses && congested(); i++ {
		time.Sleep(congestionPause)
	}
}

// turn divides a low-priority worker's time into slices.
type turn struct{ ends time.Time }

// pace calls yield if the slice is over, and begins the next one.
func (t *turn) pace(yield func()) {
	began := time.Now()
	if began.Before(t.ends) {
		return
	}

	if !t.ends.IsZero() {
		yield()
	}
	slice := min(max(time.Since(began)/backgroundShare, backgroundSlice), longestSlice)
	t.ends = time.Now().Add(slice)
}

// schedule queues an event and reports whether the caller must run the actor. The caller must hold the a.mu mutex.
func (a *Actor) schedule(e event) (start bool) {
	a.queue = append(a.queue, e)
	if e.bulk { // the caller lists the actor in its bulkFanout
		start = !a.running && !a.inBulk
		a.inBulk = a.inBulk || start
		return start
	}
	a.live = a.live || !e.background
	turnsUrgent := e.isUrgent() && !a.urgent.Swap(true)

	switch {
	case a.due && turnsUrgent && a.r.backlogged(): // whichever of the two starts comes first handles the events
		a.r.start(a)
	case a.running:
	case a.live:
		a.running, a.due = true, true
		return true
	case !a.deferred:
		a.deferred = true
		a.r.queueBackground(backgroundTask{actor: a})
	}
	return false
}

// claim reserves the actor for the worker that took it from a queue, and clears that queue's flag. On true, the worker
// must run the actor. It returns false if a normal-priority event has started the actor in the meantime.
func (a *Actor) claim(queued *bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	*queued = false
	if a.running || len(a.queue) == 0 {
		return false
	}
	a.running, a.due = true, true
	return true
}
