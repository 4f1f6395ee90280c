package message

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm"
	"muster/log"
	"muster/router"
)

// TestFlush: a flush waits for all earlier session records, over several log records and a failed write, and for one
// log record if there is nothing to write.
func TestFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var proposals, sessions atomic.Int64
		c := newCollector(func(_ context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
			time.Sleep(time.Millisecond)
			if proposals.Add(1) == 2 {
				return nil, errors.New("no leader")
			}
			for _, e := range entries {
				if e.Kind == log.SessionPut {
					sessions.Add(1)
				}
			}
			return nil, nil
		})
		const recorded = 2*recordsMost + 1
		for id := range uint64(recorded) {
			c.record(&router.Recorded{ID: id})
		}
		for _, want := range []int64{4, 5} {
			if err := c.flush(t.Context()); err != nil || sessions.Load() != recorded || proposals.Load() != want {
				t.Errorf("%v after %d proposals with %d sessions, want %d with %d", err, proposals.Load(), sessions.Load(), want, recorded)
			}
		}
	})
}
