// Package deferred marks the log writes for which no user waits. Such a write leaves with its node's next urgent one, or
// at a tick that all nodes share, so that many of them cost one commit. replication/DESIGN.md, "Deferred writes", has the
// argument.
package deferred

import (
	"context"
	"time"
)

// Interval separates two ticks. They fall on its multiples in Unix time.
const Interval = 100 * time.Millisecond

// Tick returns the first tick after a time.
func Tick(after time.Time) time.Time {
	return after.Add(Interval - time.Duration(after.UnixNano()%int64(Interval)))
}

// Terms says how long a write may wait.
type Terms struct {
	Tick  time.Time       // zero: the write is urgent
	Flush <-chan struct{} // closed when it becomes urgent; may be nil
}

type key struct{}

// With returns a context whose proposals wait under those terms.
func With(ctx context.Context, t Terms) context.Context {
	if t.Tick.IsZero() {
		return ctx
	}
	return context.WithValue(ctx, key{}, t)
}

// Of returns the terms of a context's proposals.
func Of(ctx context.Context) Terms {
	t, _ := ctx.Value(key{}).(Terms)
	return t
}
