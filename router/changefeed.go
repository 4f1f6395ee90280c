package router

import (
	"context"
	"sync"

	"muster/fsm"
	"muster/internal/process/panics"
)

// feed queues the state changes from a Raft log for the router goroutine that processes them. Loss and recovery of
// contact with the cluster go through the same queue, so they stay in order with the changes.
//
// Nothing is dropped. The producer blocks if the queue would exceed maxFeed changes.
type feed struct {
	mu      sync.Mutex
	notFull *sync.Cond // signaled when the queue is drained or closed; uses the mu mutex
	items   []feedItem
	size    int
	ended   bool
	wake    chan struct{}
}

type feedItem struct {
	index   uint64
	changes []fsm.Change
	call    func()
}

func newFeed() *feed {
	f := &feed{wake: make(chan struct{}, 1)}
	f.notFull = sync.NewCond(&f.mu)
	return f
}

func (f *feed) put(it feedItem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.size+len(it.changes) > maxFeed && f.size > 0 && !f.ended {
		f.notFull.Wait()
	}
	f.items = append(f.items, it)
	f.size += len(it.changes)
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (f *feed) drain() []feedItem {
	f.mu.Lock()
	defer f.mu.Unlock()
	items := f.items
	f.items, f.size = nil, 0
	f.notFull.Broadcast()
	return items
}

func (f *feed) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = true
	f.notFull.Broadcast()
}

// Changes queues the changes of the control log record at index. Package node calls it from the state machine's
// OnApply. Features see the changes later, in order.
func (r *Router) Changes(index uint64, changes []fsm.Change) {
	r.feed.put(feedItem{index: index, changes: changes})
}

// Reload rebuilds the caches of the router and its features after a Raft snapshot has replaced the control log's state.
func (r *Router) Reload() {
	index := r.state.Index()
	r.feed.put(feedItem{index: index, call: func() {
		before := r.homes.Nodes()
		r.homes.InvalidateAll()
		r.homes.ReloadDomains()
		r.homes.ReloadNodes()
		for _, fn := range r.reg.onReload {
			r.guard("reload", fn)
		}
		r.nodesChanged(before)
		r.restartServicesAfterSnapshot()
		r.revoke(func(e *Revocation) { e.All, e.Trust = true, true })
	}})
}

// dispatch processes the control log's change feed until the router stops.
func (r *Router) dispatch() {
	for {
		select {
		case <-r.feed.wake:
		case <-r.ctx.Done():
			return
		}
		for _, it := range r.feed.drain() {
			if it.call != nil {
				it.call()
			}
			r.applyTopologyChanges(it.changes)
			if it.index > r.applied.Load() {
				r.applied.Store(it.index)
			}
			for _, c := range it.changes {
				r.notifyWatchers(c)
				r.recordRevocation(c)
			}
			if len(it.changes) > 0 || it.call != nil {
				r.jobs.StateChanged()
			}
		}
		r.unpark()
	}
}

// awaitWatchers waits until the Registry.Watch handlers have seen every control log change that this node has applied.
//
// Call it after a log write and before passing the result to the actor. The handlers tell actors to update their
// caches, so the actor gets that update before the result. The client's next stanza is therefore never handled with a
// stale cache.
func (r *Router) awaitWatchers(ctx context.Context) {
	seen := make(chan struct{})
	r.feed.put(feedItem{call: func() { close(seen) }})
	select {
	case <-seen:
	case <-ctx.Done(): // giving up the wait is not an error: the caller's log entries are already committed
	}
}

func (r *Router) notifyWatchers(c fsm.Change) {
	for _, fn := range r.reg.watches[c.Table] {
		r.guard("watch", func() { fn(c) })
	}
}

// Guard runs fn and recovers any panic. It is for use on a feature's own goroutines.
func (r *Router) Guard(what string, fn func()) { r.guard(what, fn) }

// guard keeps a panic of a feature's callback from ending the process.
func (r *Router) guard(what string, fn func()) {
	defer func() {
		if v := recover(); v != nil { // avoid panics.Recover: it allocates even without a panic, and this code runs for every presence change
			_ = panics.Report(r.logger, "callback_panicked", v, "callback", what)
		}
	}()
	fn()
}

// parkedActors is the set of actors with events that wait for a control log index to be applied.
type parkedActors struct {
	mu sync.Mutex
	m  map[*Actor]struct{}
}

// park registers an actor to be woken when the control log advances. The epoch argument is the log index that the actor
// waits for. If that index is already applied, the actor is woken immediately.
func (r *Router) park(a *Actor, epoch uint64) {
	r.parked.mu.Lock()
	r.parked.m[a] = struct{}{}
	r.parked.mu.Unlock()
	if r.applied.Load() >= epoch {
		r.unpark()
	}
}

// unpark wakes the actors that are waiting for this node to apply a control log index.
func (r *Router) unpark() {
	r.parked.mu.Lock()
	waiting := r.parked.m
	if len(waiting) == 0 {
		r.parked.mu.Unlock()
		return // the empty map is still shared with other goroutines, so iterating over it without the lock would be a data race
	}
	r.parked.m = map[*Actor]struct{}{}
	r.parked.mu.Unlock()
	for a := range waiting {
		if a.forceEnqueue(event{kind: eventWake, background: true, urgent: a.urgentParked.Load()}) {
			r.start(a)
		}
	}
}
