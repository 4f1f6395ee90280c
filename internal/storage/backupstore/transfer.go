package backupstore

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/process/pause"
)

// How long a transfer is attempted again while it makes no progress.
const (
	firstRetryTime   = time.Second      // until the server has answered once: a wrong address must fail promptly
	requestRetryTime = 30 * time.Second // its caller resumes cheaply
	streamRetryTime  = 2 * time.Minute  // within an object, which may have taken hours so far
)

var retryDelays = pause.Backoff{First: 100 * time.Millisecond, Max: 10 * time.Second}

// retry runs a request until it succeeds, fails for good, or limit has passed. The request may have taken effect when
// it fails, so it must be idempotent.
func retry(ctx context.Context, limit time.Duration, transient func(error) bool, request func() error) error {
	for failures, begun := 1, time.Now(); ; failures++ {
		err := request()
		if err == nil || !transient(err) {
			return err
		}
		if failures == 1 && limit > firstRetryTime { // a silent connection takes a minute to fail
			begun = time.Now()
		}
		delay := max(retryDelays.Delay(failures), outside.RetryAfter(err))
		if time.Since(begun)+delay > limit || pause.For(ctx, delay) != nil {
			return err
		}
	}
}

// backend is the protocol of a remote store.
type backend interface {
	source
	// put uploads an object in parts, and runs each request through attempt.
	put(ctx context.Context, name string, size int64, r io.Reader, attempt func(request func() error) error) error
	list(ctx context.Context, dir string, deep bool, fn func(Object)) error
	delete(ctx context.Context, name string) error
	Close()
}

// transfer is a remote store that outlasts closed connections and short outages.
type transfer struct {
	backend
	reached atomic.Bool // the server has answered
}

func (t *transfer) do(ctx context.Context, limit time.Duration, request func() error) error {
	if !t.reached.Load() {
		limit = firstRetryTime
	}
	err := retry(ctx, limit, t.transient, request)
	if err == nil || fault.Is(err, fault.NotFound) {
		t.reached.Store(true)
	}
	return err
}

// Put implements Store.
func (t *transfer) Put(ctx context.Context, name string, size int64, r io.Reader) error {
	limit := requestRetryTime
	return t.put(ctx, name, size, r, func(request func() error) error {
		err := t.do(ctx, limit, request)
		limit = streamRetryTime
		return err
	})
}

// Get implements Store.
func (t *transfer) Get(ctx context.Context, name string) (r io.ReadCloser, size int64, err error) {
	err = t.do(ctx, requestRetryTime, func() (err error) {
		r, size, err = openResuming(ctx, t.backend, name, streamRetryTime)
		return err
	})
	return r, size, err
}

// List implements Store.
func (t *transfer) List(ctx context.Context, dir string, deep bool, fn func(Object)) error {
	seen := map[string]bool{} // a repeated listing starts over
	return t.do(ctx, requestRetryTime, func() error {
		return t.list(ctx, dir, deep, func(o Object) {
			if !seen[o.Name] {
				seen[o.Name] = true
				fn(o)
			}
		})
	})
}

// Delete implements Store.
func (t *transfer) Delete(ctx context.Context, name string) error {
	return t.do(ctx, requestRetryTime, func() error { return t.delete(ctx, name) })
}
