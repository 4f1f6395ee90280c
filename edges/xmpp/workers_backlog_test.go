package xmpp

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedTasksDoNotHoldUpTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tasks = 1000
		w, release := &workers{limit: 2}, make(chan struct{})
		var started atomic.Int32
		for range tasks {
			w.run(nil, func(*stream) { started.Add(1); <-release })
			if n := w.starting.Load(); n > w.limit {
				t.Errorf("%d tasks are in the run queue", n)
			}
		}
		synctest.Wait()
		if started.Load() != tasks {
			t.Errorf("%d of %d tasks started", started.Load(), tasks)
		}
		close(release)
		synctest.Wait()
		w.sweep(time.Now().Add(2 * workerIdle))
	})
}
