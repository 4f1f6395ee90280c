package node

import (
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/process/metric"
	"muster/internal/storage/forecast"
	"muster/monitor/health"
)

// TestDiskForecast starts a node whose earlier process saw a week of growth by 1 GiB a day.
func TestDiskForecast(t *testing.T) { nodetest.Run(t, testDiskForecast) }

func testDiskForecast(t *testing.T) {
	c, _ := nodetest.NewCluster(t)
	d := &smallDisk{FS: vfs.Default}
	leave := func(days int) { d.free.Store(int64(days)<<30 + 256*mib) }
	earlier, now := forecast.Open(d, []string{c.Data}, nodetest.Logger()), time.Now()
	for ago := 7; ago >= 0; ago-- {
		leave(20 + ago)
		earlier.Update(now.Add(time.Duration(-24*ago)*time.Hour), 0)
	}
	n := nodetest.Start(t, Open, Options{Config: c, FS: d, Logger: nodetest.Logger()})
	nodetest.Await(t, "the node serves", func() bool { ok, _ := n.ready(); return ok })
	alarmed := func() bool {
		return slices.ContainsFunc(n.alarms.Active(), func(a health.Alarm) bool { return a.Is(alarmForecast) })
	}
	for _, step := range []struct {
		days  int
		alarm bool
	}{{20, true}, {33, true}, {40, false}, {29, true}} {
		leave(step.days)
		nodetest.Await(t, "the status has the forecast", func() bool {
			s, _ := n.Operator().Status(t.Context())
			return s.Disk != nil && s.Disk.Days == step.days
		})
		if alarmed() != step.alarm {
			t.Errorf("%d days: alarms %v", step.days, n.alarms.Active())
		}
	}
	if !slices.ContainsFunc(n.samples(), func(s metric.Sample) bool { return s.Name == "muster_disk_days_until_full" && s.Value == 29 }) {
		t.Errorf("metrics: %v", n.forecastSamples())
	}
	nodetest.Await(t, "the console gets the forecast", func() bool {
		f := n.askAboutFigures(t.Context())
		return len(f) == 1 && f[0].Disk.Days == 29
	})
	if _, err := n.propose(t.Context(), config.SetEntry("disk.forecast_days", "0", 0)); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the alarm is turned off", func() bool { return !alarmed() })
}
