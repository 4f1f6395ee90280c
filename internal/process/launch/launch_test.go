package launch

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedTasksDoNotHoldUpTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tasks = 1000
		release := make(chan struct{})
		defer close(release)

		var waiting, begun atomic.Int32
		q := &Queue[int]{limit: 2}
		q.start = func(int) {
			if n := waiting.Add(1); n > 2 {
				t.Errorf("%d tasks are in the run queue", n)
			}
			go func() {
				waiting.Add(-1)
				q.Begun()
				begun.Add(1)
				<-release
			}()
		}

		for i := range tasks {
			q.Add(i)
		}
		synctest.Wait()
		if begun.Load() != tasks {
			t.Errorf("%d of %d tasks began", begun.Load(), tasks)
		}
	})
}

func TestBacklogStartsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := make(chan int, 10)
		q := &Queue[int]{limit: 4, start: func(i int) { started <- i }}
		for i := range cap(started) {
			q.Add(i)
		}

		time.Sleep(time.Second)
		if len(started) != 4 || q.Lag() != time.Second {
			t.Errorf("%d tasks started, and the lag is %v", len(started), q.Lag())
		}

		for want := range cap(started) {
			if got := <-started; got != want {
				t.Errorf("task %d started in place of %d", got, want)
			}
			q.Begun()
			synctest.Wait()
		}
		if q.Lag() != 0 {
			t.Errorf("an empty queue lags by %v", q.Lag())
		}
	})
}

func TestStartedTaskContinuesWithTheBacklog(t *testing.T) {
	for cost, want := range map[time.Duration]int{slice / 10: 10, slice: 1} {
		synctest.Test(t, func(t *testing.T) {
			q := &Queue[int]{limit: 4, start: func(int) {}} // the other goroutines get no CPU time
			for i := range 100 {
				q.Add(i)
			}

			var ran []int
			q.Run(0, func(i int) {
				ran = append(ran, i)
				time.Sleep(cost)
			})
			if len(ran) != want || want > 1 && (ran[1] != 4 || ran[want-1] != want+2) {
				t.Errorf("tasks of %v: one goroutine ran %v", cost, ran)
			}
		})
	}
}
