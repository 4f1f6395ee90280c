package jobs_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/router/jobs"
)

// addKeyed adds the job "job", whose keys step every second, and returns a function that replaces its keys.
func addKeyed(r *jobs.Runner, where jobs.Placement, step func(ctx context.Context, key string) error) (setKeys func(...string)) {
	var listed atomic.Value
	listed.Store([]string(nil))
	wake := r.Add(jobs.Job{Name: "job", Where: where, Keys: func() map[string]jobs.Job {
		keys := map[string]jobs.Job{}
		for _, key := range listed.Load().([]string) {
			keys[key] = jobs.Job{Name: key, Every: time.Second, Step: func(ctx context.Context) (bool, error) { return false, step(ctx, key) }}
		}
		return keys
	}})
	return func(keys ...string) {
		listed.Store(keys)
		wake.Send()
		synctest.Wait()
	}
}

func failingKeys(r *jobs.Runner) string {
	var names []string
	for _, k := range r.Status("job").FailingKeys {
		names = append(names, k.Name)
	}
	return strings.Join(names, " ")
}

func TestKeysAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start := newRunner(), time.Now()
		var healthy, failed atomic.Int32
		var repaired atomic.Bool
		setKeys := addKeyed(r, jobs.AnyNode, func(ctx context.Context, key string) error {
			switch {
			case key == "healthy":
				healthy.Add(1)
			case key == "hangs":
				<-ctx.Done()
			case key == "panics":
				panic("user data")
			case !repaired.Load():
				failed.Add(1)
				return io.EOF
			}
			return nil
		})
		place(t, r)
		setKeys("fails", "hangs", "healthy", "panics")
		time.Sleep(20500 * time.Millisecond)
		if healthy.Load() != 21 || failed.Load() != 5 {
			t.Errorf("%d steps of the healthy key and %d of the failing one, want 21 and 5", healthy.Load(), failed.Load())
		}
		if s := r.Status("job"); failingKeys(r) != "fails panics" || s.FailingSince != start || s.Failure() != io.EOF {
			t.Errorf("with failing keys: %+v", s)
		}
		if err := r.KeyStatus("job", "panics").Failure(); err == nil || strings.Contains(err.Error(), "user data") {
			t.Errorf("the panic is shown as %v", err)
		}

		setKeys("fails", "hangs", "healthy")
		if s := r.KeyStatus("job", "panics"); failingKeys(r) != "fails" || s.Running || s.Failure() != nil {
			t.Errorf("after removing a key: %q fail, and its status is %+v", failingKeys(r), s)
		}
		repaired.Store(true)
		setKeys("fails", "hangs", "healthy") // ends the backoff
		if s := r.Status("job"); s.Failure() != nil || s.LastError != io.EOF || s.LastSuccess != start {
			t.Errorf("while only one key hangs: %+v", s)
		}
		setKeys("healthy")
		if s := r.Status("job"); s.LastError != nil || s.LastSuccess != time.Now() {
			t.Errorf("with only the healthy key: %+v", s)
		}
	})
}

func TestRemovedKeyFinishesItsStepBeforeItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, events, finish := newRunner(), make(chan string, 20), make(chan struct{})
		setKeys := addKeyed(r, jobs.AnyNode, func(ctx context.Context, _ string) error {
			events <- "begin"
			<-finish
			events <- fmt.Sprint("end:", ctx.Err())
			return io.EOF
		})
		place(t, r)
		for range 2 {
			setKeys("a")
			setKeys()
		}
		setKeys("a")
		finish <- struct{}{}
		if synctest.Wait(); failingKeys(r) != "" {
			t.Error("the removed key's result was recorded")
		}
		setKeys()
		close(finish)
		time.Sleep(time.Minute)
		var got []string
		for len(events) > 0 {
			got = append(got, <-events)
		}
		if fmt.Sprint(got) != "[begin end:<nil> begin end:<nil>]" {
			t.Error(got)
		}
	})
}

func TestKeysFollowLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRunner()
		var leads, hanging atomic.Bool
		var steps atomic.Int32
		addKeyed(r, jobs.ControlLeader, func(ctx context.Context, key string) error {
			if steps.Add(1); key == "hangs" {
				hanging.Store(true)
				<-ctx.Done()
				hanging.Store(false)
			}
			return io.EOF
		})("fails", "hangs")
		var wg sync.WaitGroup
		t.Cleanup(wg.Wait)
		wg.Go(func() { r.Run(t.Context(), func(jobs.Placement) bool { return leads.Load() }) })
		for _, leader := range []bool{true, false, true} {
			leads.Store(leader)
			time.Sleep(time.Second)
			steps.Store(0)
			time.Sleep(2 * time.Minute)
			if s := r.Status("job"); s.Running != leader || (s.Failure() != nil) != leader || hanging.Load() != leader || (steps.Load() > 0) != leader {
				t.Errorf("leader %t: %d steps, hanging %t, %+v", leader, steps.Load(), hanging.Load(), s)
			}
		}
	})
}
