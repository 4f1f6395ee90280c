package message

import (
	"context"
	"slices"
	"time"

	"muster/internal/fault"
)

// flushRetry is the time after which a failed write is repeated while a flush waits for it.
const flushRetry = 50 * time.Millisecond

// waiter is a call of flush. It counts what was gathered before it, so that later additions do not delay it.
type waiter struct {
	queues, sessions int  // not handed to the log yet
	begun            bool // a write has begun since the call
	covered          bool // the write in progress began after the call, and holds the rest
	done             chan struct{}
}

// flush returns when the confirmations and session records gathered before are committed. It always waits for a record that is proposed after
// the call, so this node has then applied all that was committed earlier.
func (t *collector) flush(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	t.mu.Lock()
	if t.stopped {
		t.mu.Unlock()
		return fault.New(fault.Unavailable, "message.flush", "", "the server is stopping")
	}
	w := &waiter{queues: len(t.now.arrivals), sessions: len(t.now.order), done: make(chan struct{})}
	t.waiters, t.now.barrier = append(t.waiters, w), true
	t.urge()
	t.schedule(collectSoon)
	t.mu.Unlock()
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waiters = slices.DeleteFunc(t.waiters, func(other *waiter) bool { return other == w })
	return ctx.Err()
}

// beginWrite notes that a batch is handed to the log. The caller holds mu.
func (t *collector) beginWrite(batch *gathered) {
	for _, w := range t.waiters {
		if !w.begun && batch.partial { // a step from before the call may wait for a later state of its session
			w.sessions = len(batch.order) + len(t.now.order)
		}
		w.begun = true
		w.queues, w.sessions = w.queues-len(batch.arrivals), w.sessions-len(batch.order)
		if w.covered = w.queues <= 0 && w.sessions <= 0; !w.covered {
			t.now.barrier = true
		}
	}
}

// endWrite releases the waiters that the committed batch covers. The caller holds mu.
func (t *collector) endWrite() {
	t.waiters = slices.DeleteFunc(t.waiters, func(w *waiter) bool {
		if w.covered {
			close(w.done)
		}
		return w.covered
	})
}

// restartWaiters counts again after a failed batch was put back. The caller holds mu.
func (t *collector) restartWaiters() {
	for _, w := range t.waiters {
		w.queues, w.sessions, w.begun, w.covered = len(t.now.arrivals), len(t.now.order), false, false
		t.now.barrier = true
	}
}

// retryAfter returns the pause after a failed write. The caller holds mu.
func (t *collector) retryAfter() time.Duration {
	if len(t.waiters) > 0 {
		return flushRetry
	}
	return collectRest
}
