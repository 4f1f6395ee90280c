package replication

import (
	"context"
	"sync"
	"time"
)

// progress lets callers wait for an index to be reached.
type progress struct {
	mu       sync.Mutex
	index    uint64
	advanced time.Time // when index last rose
	waiters  map[*indexWaiter]struct{}
}

type indexWaiter struct {
	index uint64
	done  chan struct{}
}

// advance raises the index, if the new one is higher, and wakes the waiters whose index is reached.
func (p *progress) advance(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if index <= p.index {
		return
	}
	p.index, p.advanced = index, time.Now()
	for w := range p.waiters {
		if w.index <= index {
			close(w.done)
			delete(p.waiters, w)
		}
	}
}

func (p *progress) age() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.advanced)
}

// wait returns when index has been reached, or with the context's error.
func (p *progress) wait(ctx context.Context, index uint64) error {
	p.mu.Lock()
	if index <= p.index {
		p.mu.Unlock()
		return nil
	}
	w := &indexWaiter{index: index, done: make(chan struct{})}
	if p.waiters == nil {
		p.waiters = map[*indexWaiter]struct{}{}
	}
	p.waiters[w] = struct{}{}
	p.mu.Unlock()
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		p.mu.Lock()
		delete(p.waiters, w)
		p.mu.Unlock()
		return ctx.Err()
	}
}
