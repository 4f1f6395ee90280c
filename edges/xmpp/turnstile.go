package xmpp

import (
	"container/list"
	"runtime"
	"sync"
	"time"
)

// turnstile is a semaphore of varying size, whose queue of new connections is bounded in length and in time.
type turnstile struct {
	size func() int

	mu    sync.Mutex
	busy  int
	begun list.List // of chan struct{}; these go first, so that work already done for them is not wasted
	fresh list.List
}

// waitLimits bound one wait at a turnstile. Only cancel applies to a login that has begun.
type waitLimits struct {
	ahead   int // waiters
	timeout time.Duration
	cancel  <-chan struct{}
}

// enter waits for a unit of the semaphore. Unless it is refused, the caller must call leave.
func (t *turnstile) enter(begun bool, l waitLimits) refusal {
	t.mu.Lock()
	t.grant() // the size may have grown

	line, ahead := &t.fresh, t.begun.Len()+t.fresh.Len()
	if begun {
		line, ahead = &t.begun, t.begun.Len()
	}
	switch {
	case ahead == 0 && t.busy < t.size():
		t.busy++
		t.mu.Unlock()
		return ""
	case !begun && ahead >= l.ahead:
		t.mu.Unlock()
		return refusedQueue
	}

	waiter := line.PushBack(make(chan struct{}))
	t.mu.Unlock()
	return t.await(line, waiter, l)
}

func (t *turnstile) await(line *list.List, waiter *list.Element, l waitLimits) (why refusal) {
	var expired <-chan time.Time
	if line == &t.fresh {
		expired = time.After(l.timeout)
	}

	granted := waiter.Value.(chan struct{})
	select {
	case <-granted:
		// A woken goroutine runs ahead of all others, so a chain of them would starve Raft and established sessions.
		runtime.Gosched()
		return ""
	case <-expired:
		why = refusedWait
	case <-l.cancel:
		why = refusedGone
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-granted: // just now
		return ""
	default:
		line.Remove(waiter)
		return why
	}
}

func (t *turnstile) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy--
	t.grant()
}

// grant hands out the free units. mu is held.
func (t *turnstile) grant() {
	for _, line := range []*list.List{&t.begun, &t.fresh} {
		for line.Len() > 0 && t.busy < t.size() {
			t.busy++
			close(line.Remove(line.Front()).(chan struct{}))
		}
	}
}

// waiting returns the length of the queue.
func (t *turnstile) waiting() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.begun.Len() + t.fresh.Len()
}
