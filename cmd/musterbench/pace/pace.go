// Package pace repeats the actions of a load: as fast as the server allows (closed loop), or at a rate (open loop).
package pace

import (
	"cmp"
	"context"
	"iter"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/internal/process/pause"
)

// Parallel calls do with 0 to n-1, with at most workers calls at once, until one fails or ctx ends.
func Parallel(ctx context.Context, workers, n int, do func(i int) error) error {
	calls, ended := errgroup.WithContext(ctx)
	calls.SetLimit(workers)
	for i := 0; i < n && ended.Err() == nil; i++ {
		calls.Go(func() error {
			if ended.Err() != nil { // while this call waited for a worker
				return nil
			}
			return do(i)
		})
	}
	return cmp.Or(calls.Wait(), ctx.Err())
}

// At yields rate times per second until ctx ends: a count from 0, and the time at which that turn was due. A slow
// server does not lower the rate, because late turns follow without a pause. A rate of 0 yields nothing.
func At(ctx context.Context, rate float64) iter.Seq2[int, time.Time] {
	return func(yield func(int, time.Time) bool) {
		if rate <= 0 {
			return
		}

		interval := time.Duration(float64(time.Second) / rate)
		due := time.Now()
		for i := 0; pause.For(ctx, time.Until(due)) == nil && yield(i, due); i++ {
			due = due.Add(interval)
		}
	}
}
