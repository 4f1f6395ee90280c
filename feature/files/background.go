package files

import (
	"context"
	"sync"
	"time"

	"muster/feature/files/state"
	"muster/internal/panics"
	"muster/internal/pause"
)

const (
	pageRows   = 256 // rows read at once, so that no slow work happens inside a table scan
	workers    = 4   // files that one task copies or verifies at once
	firstRetry = 5 * time.Second

	// Between two runs a task rests for restShare times its run time, within these bounds, however often it is poked.
	restShare = 4
	minRest   = time.Second
	maxRest   = 30 * time.Second
)

// signal wakes a background task.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) poke() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns after d, on a poke, or when ctx ends. A nil signal is a plain sleep.
func (s signal) wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s:
	case <-ctx.Done():
	}
}

// repeat runs a task until ctx ends: at every interval, when poked, and with backoff while it reports unfinished work.
func (f *Feature) repeat(ctx context.Context, interval time.Duration, wake signal, task func(context.Context) (done bool)) {
	for retry := firstRetry; ctx.Err() == nil; {
		delay, done, began := interval, false, time.Now()
		f.guard(func() { done = task(ctx) })
		if done {
			retry = firstRetry
		} else {
			delay, retry = retry, min(2*retry, interval)
		}
		rest := min(max(minRest, restShare*time.Since(began)), maxRest)
		_ = pause.For(ctx, rest) // the loop checks ctx
		wake.wait(ctx, delay-rest)
	}
}

// guard keeps a panic in background work from ending the node.
func (f *Feature) guard(fn func()) {
	defer panics.Recover(f.logger(), "files_panicked", nil)
	fn()
}

// eachFile calls fn for every file whose ID sorts after the given one, until ctx ends. fn may block.
func (f *Feature) eachFile(ctx context.Context, after string, fn func(state.File)) {
	for more := true; more && ctx.Err() == nil; {
		var page []state.File
		state.Each(f.r.State(), after, func(file state.File) bool {
			if file.ID != after {
				page = append(page, file)
			}
			return len(page) < pageRows
		})
		more = len(page) == pageRows
		for _, file := range page {
			if ctx.Err() != nil {
				return
			}
			after = file.ID
			fn(file)
		}
	}
}

// selectFiles returns the IDs of the files that match.
func (f *Feature) selectFiles(ctx context.Context, match func(state.File) bool) (ids []string) {
	f.eachFile(ctx, "", func(file state.File) {
		if match(file) {
			ids = append(ids, file.ID)
		}
	})
	return ids
}

// inParallel calls fn with the current row of each file that still exists, until ctx ends.
func (f *Feature) inParallel(ctx context.Context, ids []string, fn func(state.File)) {
	var wg sync.WaitGroup
	queue := make(chan string)
	for range min(workers, len(ids)) {
		wg.Go(func() {
			for id := range queue {
				f.guard(func() {
					if file, ok := state.Get(f.r.State(), id); ok {
						fn(file)
					}
				})
			}
		})
	}
	for _, id := range ids {
		if ctx.Err() != nil {
			break
		}
		queue <- id
	}
	close(queue)
	wg.Wait()
}

// nameLocks serializes work on one replica.
type nameLocks struct {
	mu   sync.Mutex
	held map[string]chan struct{}
}

func (l *nameLocks) lock(ctx context.Context, name string) (unlock func(), err error) {
	for {
		l.mu.Lock()
		released, busy := l.held[name]
		if !busy {
			if l.held == nil {
				l.held = map[string]chan struct{}{}
			}
			released = make(chan struct{})
			l.held[name] = released
		}
		l.mu.Unlock()
		if !busy {
			return func() {
				l.mu.Lock()
				defer l.mu.Unlock()
				delete(l.held, name)
				close(released)
			}, nil
		}
		select {
		case <-released:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
