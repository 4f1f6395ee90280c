package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	jobstatus "muster/feature/operations/jobs"
	"muster/internal/silence"
	"muster/monitor/health"
	"muster/router"
)

// TestJobStatus: every node lists a failing job, its node raises the alarm, and the job moves when that node fails.
func TestJobStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		step := func(context.Context) (bool, error) {
			if repaired.Load() {
				return false, nil
			}
			return false, errors.New("disk on fire")
		}
		w := newCluster(t, 3, func(n *node) {
			n.router.Registry().Schedule(router.Job{Name: "probe", Every: time.Minute, Step: step})
			n.router.Registry().Schedule(router.Job{Name: "probe/quiet", Every: time.Minute, Step: step, OwnAlarm: true})
		})
		defer w.close()
		ctx, silent := silence.Watch(t.Context())
		list := func(at uint32, job string) *jobstatus.List {
			r := w.nodes[at].router
			o, err := r.Executor().Lookup("job.list")
			if err != nil {
				t.Fatal(err)
			}
			out, err := r.Do(ctx, o, &jobstatus.Query{Job: job})
			if err != nil {
				t.Fatal(err)
			}
			return out.(*jobstatus.List)
		}
		alarms := func() (all []string, at uint32) {
			for id, n := range w.nodes {
				for _, f := range n.features {
					if f, ok := f.(*jobstatus.Feature); ok && !n.dead {
						for _, a := range f.Alarms() {
							all, at = append(all, a.Name), id
						}
					}
				}
			}
			return all, at
		}
		time.Sleep(4 * time.Minute)
		if all, _ := alarms(); len(all) > 0 {
			t.Errorf("after four minutes: %v", all)
		}
		time.Sleep(3 * time.Minute)
		all, home := alarms()
		if fmt.Sprint(all) != "[job-failed/probe]" {
			t.Fatalf("after seven minutes: %v", all)
		}
		for id := range w.nodes {
			if got := list(id, "probe").Jobs; len(got) != 1 || got[0].Node != host(home) || got[0].State != "failing" || got[0].LastError != "disk on fire" {
				t.Errorf("node %d lists %+v", id, got)
			}
		}
		other := home%3 + 1
		if got := list(other, "").Text; !strings.HasPrefix(got, "Failing jobs: probe, probe/quiet.") {
			t.Error(got)
		}
		for _, f := range w.nodes[other].features {
			if f, ok := f.(*jobstatus.Feature); ok {
				if got, err := f.Checks()[0].Run(t.Context()); err != nil || len(got) != 2 || !got[0].Status.Bad() || got[0].Subject != "probe" || got[1].Subject != "probe/quiet" {
					t.Errorf("health check: %+v, %v", got, err)
				}
			}
		}

		w.die(home)
		if got := list(other, "probe"); got.Jobs[0].State != "not-running" || !strings.HasPrefix(got.Text, "Jobs that are not running: probe.") || !slices.Equal(silent.Names(), []string{host(home)}) {
			t.Errorf("while its node is dead: %+v; silent: %v", got, silent.Names())
		}
		results, err := featureOf[*jobstatus.Feature](w.nodes[other]).Checks()[0].Run(t.Context())
		if err != nil || len(results) != 1 || results[0].Status != health.Unknown || results[0].Subject != host(home) {
			t.Errorf("health check while a node is dead: %+v, %v", results, err)
		}
		repaired.Store(true)
		w.down(home)
		time.Sleep(time.Second)
		if got := list(other, "probe").Jobs; len(got) != 1 || got[0].Node == host(home) || got[0].State != "running" || got[0].LastSuccess.IsZero() {
			t.Errorf("after the failover: %+v", got)
		}
	})
}

// TestFileJobsReportErrors: failures to repair and to copy a replica are listed, and a node's jobs follow its file service.
func TestFileJobsReportErrors(t *testing.T) {
	withFiles(t, []string{"a", "b", "a"}, func(t *testing.T, c *fileCluster) {
		await := func(job, state string) {
			t.Helper()
			r := c.nodes[1].router
			o, err := r.Executor().Lookup("job.list")
			if err != nil {
				t.Fatal(err)
			}
			c.within(time.Hour, job+" is "+state, func() bool {
				out, err := r.Do(t.Context(), o, &jobstatus.Query{Job: job})
				return err == nil && slices.ContainsFunc(out.(*jobstatus.List).Jobs, func(j jobstatus.Job) bool {
					return j.State == state && (j.LastError != "") == (state == "failing")
				})
			})
		}
		id := c.upload(1, 100)
		c.fail(2)
		if err := c.disks[1].Remove(c.path(id)); err != nil {
			t.Fatal(err)
		}
		await("files-repair", "failing")
		await("files/replicate", "failing")
		c.stop[1]()
		c.stop[3]()
		await("files-scrub", "not-running")
		c.run(1)
		await("files-scrub", "running")
	})
}
