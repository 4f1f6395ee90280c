package pace

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestParallel(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	if err := Parallel(t.Context(), 3, 100, func(int) error { calls.Add(1); return nil }); err != nil || calls.Load() != 100 {
		t.Errorf("%d calls, %v", calls.Load(), err)
	}
	calls.Store(0)
	broken := errors.New("broken")
	err := Parallel(t.Context(), 1, 100, func(i int) error {
		calls.Add(1)
		if i == 5 {
			return broken
		}
		return nil
	})
	if !errors.Is(err, broken) || calls.Load() != 6 {
		t.Errorf("%d calls, %v; want to stop after the sixth", calls.Load(), err)
	}
}

func TestLateTurnsKeepTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 950*time.Millisecond)
		defer cancel()
		start, turns := time.Now(), 0
		for i, due := range At(ctx, 10) {
			if due.Sub(start) != time.Duration(i)*100*time.Millisecond {
				t.Errorf("turn %d was due after %v", i, due.Sub(start))
			}
			if i == 2 {
				time.Sleep(time.Second / 2)
			}
			turns++
		}
		if turns != 10 {
			t.Errorf("%d turns", turns)
		}
	})
}
