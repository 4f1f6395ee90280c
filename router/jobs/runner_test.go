package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/internal/process/panics"
	"muster/log"
	"muster/router/jobs"
)

// place runs one job on this node, and returns how to move it.
func place(t *testing.T, r *jobs.Runner) (move func(here bool)) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	move = func(here bool) {
		r.Place(t.Context(), &wg, func(string) bool { return here })
		synctest.Wait()
	}
	move(true)
	return move
}

func newRunner() *jobs.Runner { return jobs.NewRunner(nil, slog.New(slog.DiscardHandler)) }

func TestSchedule(t *testing.T) {
	const s = time.Second
	for _, tc := range []struct {
		name  string
		job   jobs.Job
		steps string // . succeeds, + has more, ! fails, p panics, s takes 2 seconds, w wakes itself
		want  string // seconds at which the steps begin
	}{
		{"interval", jobs.Job{Every: 10 * s}, "..+.", "[0 10 20 20]"},
		{"delayed", jobs.Job{Every: 10 * s, Delayed: true}, "..", "[10 20]"},
		{"only when woken", jobs.Job{}, "w..", "[0 0]"},
		{"backoff", jobs.Job{Every: 100 * s}, "!!p!!!.!.", "[0 5 15 35 75 135 195 295 300]"},
		{"short interval", jobs.Job{Every: s, MaxRetry: 3 * s}, "!!!!.", "[0 1 3 6 9]"},
		{"retry without an interval", jobs.Job{}, "!..", "[0 5]"},
		{"first retry", jobs.Job{FirstRetry: 2 * s}, "!!..", "[0 2 6]"},
		{"paced", jobs.Job{Every: 5 * s, Paced: true}, "ws..", "[0 1 11 16]"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, start, began := newRunner(), time.Now(), make(chan int, len(tc.steps))
				tc.job.Wake = jobs.NewSignal()
				tc.job.Step = func(ctx context.Context) (bool, error) {
					if len(began) == len(tc.steps) {
						<-ctx.Done()
						return false, nil
					}
					step := tc.steps[len(began)]
					began <- int(time.Since(start) / s)
					switch step {
					case '!':
						return true, io.EOF
					case 'p':
						panic("step")
					case 's':
						time.Sleep(2 * s)
					case 'w':
						tc.job.Wake.Send()
					}
					return step == '+', nil
				}
				r.Add(tc.job)
				place(t, r)
				time.Sleep(time.Hour)
				var got []int
				for len(began) > 0 {
					got = append(got, <-began)
				}
				if fmt.Sprint(got) != tc.want {
					t.Errorf("steps at %v, want %s", got, tc.want)
				}
			})
		})
	}
}

func TestStatusAndLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		var broken atomic.Bool
		r, start := jobs.NewRunner(nil, slog.New(slog.NewTextHandler(&out, nil))), time.Now()
		r.Add(jobs.Job{Name: "a", Every: 10 * time.Second, Event: "a_interrupted", Step: func(context.Context) (bool, error) {
			if broken.Load() {
				return false, io.EOF
			}
			return false, nil
		}})
		move := place(t, r)
		broken.Store(true)
		time.Sleep(26 * time.Second)
		s := r.Statuses()[0]
		if !s.Running || s.LastSuccess != start || s.FailingSince.Sub(start) != 10*time.Second || s.LastFailure.Sub(start) != 25*time.Second || s.LastError != io.EOF {
			t.Errorf("failing: %+v", s)
		}
		move(false)
		if s := r.Statuses()[0]; s.Running || !s.FailingSince.IsZero() || s.LastError != io.EOF {
			t.Errorf("after it left: %+v", s)
		}
		if n := strings.Count(out.String(), "a_interrupted"); n != 1 {
			t.Errorf("the same error was logged %d times", n)
		}
	})
}

func TestRunJobReportsAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, runs := newRunner(), 0
		r.Add(jobs.Job{Run: func(ctx context.Context) {
			if runs++; runs == 1 {
				panic("run")
			}
			jobs.Report(ctx, nil)
			<-ctx.Done()
			jobs.Report(ctx, ctx.Err())
		}})
		move := place(t, r)
		var p *panics.Error
		if s := r.Statuses()[0]; s.FailingSince.IsZero() || !errors.As(s.LastError, &p) {
			t.Errorf("after the panic: %+v", s)
		}
		time.Sleep(time.Minute)
		if s := r.Statuses()[0]; !s.FailingSince.IsZero() || s.LastSuccess.IsZero() {
			t.Errorf("after the restart: %+v", s)
		}
		if move(false); !errors.As(r.Statuses()[0].LastError, &p) {
			t.Error("leaving counts as a failure")
		}
	})
}

func TestJobReturnsOnlyAfterItHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, events := newRunner(), make(chan string, 20)
		begin := func() func() {
			events <- "arrived"
			return func() { events <- "left" }
		}
		r.Add(jobs.Job{Begin: begin, Run: func(ctx context.Context) {
			events <- "run"
			<-ctx.Done()
			if t.Context().Err() == nil {
				time.Sleep(time.Second)
			}
			events <- "end"
		}})
		move := place(t, r)
		move(false)
		move(true)
		time.Sleep(time.Minute)
		var got []string
		for len(events) > 0 {
			got = append(got, <-events)
		}
		if fmt.Sprint(got) != "[arrived run end left arrived run]" {
			t.Error(got)
		}
	})
}

func TestPlacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRunner()
		for _, j := range []jobs.Job{{Name: "a"}, {Name: "a/b"}, {Name: "c"},
			{Name: "control", Where: jobs.ControlLeader}, {Name: "message", Where: jobs.MessageLeader}, {Name: "every", Where: jobs.EveryNode}} {
			j.Step = func(context.Context) (bool, error) { return false, nil }
			r.Add(j)
		}
		var wg sync.WaitGroup
		t.Cleanup(wg.Wait)
		var led atomic.Value
		led.Store(jobs.AnyNode)
		r.Place(t.Context(), &wg, func(key string) bool { return key == "a" })
		wg.Go(func() { r.Run(t.Context(), func(p jobs.Placement) bool { return led.Load() == p }) })
		for _, tc := range [][2]string{{"none", "[a a/b every]"}, {"control-leader", "[a a/b control every]"}, {"message-leader", "[a a/b message every]"}} {
			led.Store(jobs.Placement(tc[0]))
			time.Sleep(time.Second)
			var running []string
			for _, s := range r.Statuses() {
				if s.Running {
					running = append(running, s.Name)
				}
			}
			if fmt.Sprint(running) != tc[1] {
				t.Errorf("as %s it runs %v", tc[0], running)
			}
		}
	})
}

func TestUnconfirmedRestoreHoldsJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := fsmtest.New(t, cluster.Module(), restore.Module())
		rig.Must(cluster.InitEntry(cluster.Init{ID: "new", Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7400", NewestVersion: log.NewestVersion}}))
		rig.Must(restore.RecordEntry(restore.Source{ClusterID: "old"}))
		r := jobs.NewRunner(rig.M, slog.New(slog.DiscardHandler))
		wake := r.Add(jobs.Job{Every: time.Second, AfterRestore: true, Step: func(context.Context) (bool, error) { return false, nil }})
		place(t, r)
		wake.Send()
		time.Sleep(time.Hour)
		if s := r.Statuses()[0]; !s.Held || !s.LastSuccess.IsZero() {
			t.Errorf("before the confirmation: %+v", s)
		}
		rig.Must(restore.ConfirmEntry())
		wake.Send()
		synctest.Wait()
		if s := r.Statuses()[0]; s.Held || s.LastSuccess.IsZero() {
			t.Errorf("after the confirmation: %+v", s)
		}
	})
}

func TestSkippedStepKeepsTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, result := newRunner(), io.EOF
		r.Add(jobs.Job{Name: "a", Every: time.Second, Step: func(context.Context) (_ bool, err error) {
			err, result = result, jobs.ErrSkipped
			return false, err
		}})
		place(t, r)
		time.Sleep(time.Minute)
		if s := r.Status("a"); s.Failure() != io.EOF || s.LastFailure != s.FailingSince || !s.LastSuccess.IsZero() {
			t.Errorf("%+v", s)
		}
	})
}

func TestDisabledJobSleepsUntilAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps atomic.Int64
		var enabled, failing, changing atomic.Bool
		r := newRunner()
		wake := r.Add(jobs.Job{Name: "j", Every: time.Second, MaxRetry: time.Second, Enabled: enabled.Load,
			Step: func(context.Context) (bool, error) {
				steps.Add(1)
				if changing.Load() {
					r.StateChanged()
				}
				if failing.Load() {
					return false, io.EOF
				}
				return false, nil
			}})
		place(t, r)
		expect := func(what string, do func(), within time.Duration, want int64) {
			t.Helper()
			steps.Store(0)
			do()
			synctest.Sleep(within)
			if got := steps.Load(); got != want {
				t.Errorf("%s: %d steps in %v, want %d", what, got, within, want)
			}
		}
		set := func(flag *atomic.Bool, to bool) func() {
			return func() {
				flag.Store(to)
				r.StateChanged()
			}
		}

		expect("no change", func() {}, 3*time.Minute+2*time.Second, 3)
		expect("a change", r.StateChanged, 0, 1)
		expect("a change right after a step", r.StateChanged, time.Second-1, 0)
		expect("the end of its usual pause", func() {}, 5*time.Second, 1)
		expect("its signal", wake.Send, 2*time.Second, 1)
		expect("changes during each step", set(&changing, true), 4*time.Second, 5)
		expect("their end", func() { changing.Store(false) }, 4*time.Second, 1)
		expect("enabled", set(&enabled, true), 4*time.Second, 5)
		expect("disabled", set(&enabled, false), 4*time.Second, 1)
		expect("failing", set(&failing, true), 4*time.Second, 5)
	})
}
