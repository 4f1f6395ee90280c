// Package pause provides a cancellable sleep and exponential backoff.
//
// Callers: retry loops use Backoff and For. Loops that poll on an idle node use UntilTick or NextTick, which align them on the clock:
// waking a sleeping process costs more than most polls, and aligned ones share a wakeup.
//
// Invariants: no wait is longer than its duration or period, even if the clock is set meanwhile. Align is the exception.
package pause

import (
	"context"
	"time"
)

// Grid is the interval at which an idle node wakes for its heartbeats. A period that is a multiple of it adds no wakeup.
const Grid = 200 * time.Millisecond

// Align lengthens a wait of two seconds or more by less than Grid, so that it ends on a multiple of Grid.
func Align(d time.Duration) time.Duration {
	if d < 10*Grid {
		return d
	}
	end := time.Now().Add(d)
	return d + end.Add(Grid-1).Truncate(Grid).Sub(end)
}

// For waits for d. It returns the context's error if that has ended, or ends meanwhile.
func For(ctx context.Context, d time.Duration) error {
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// UntilTick is For until the next multiple of period on the clock.
func UntilTick(ctx context.Context, period time.Duration) error { return For(ctx, NextTick(period)) }

// Tick returns a channel that receives once, at the next multiple of period on the clock.
func Tick(period time.Duration) <-chan time.Time { return time.After(NextTick(period)) }

// NextTick returns the time until the next multiple of period on the clock; it is never 0.
func NextTick(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}
