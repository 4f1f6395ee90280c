package node

import (
	"math"
	"slices"
	"time"

	"muster/fsm/config"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/storage/forecast"
	"muster/monitor/health"
)

var (
	forecastDays = config.Int("disk.forecast_days", 30, 0, 1000, config.Node,
		"Warning period for disk growth, in days. An alarm is raised if a node's disk is forecast to be full within this period. 0: no alarm.")
	alarmForecast = health.DeclareAlarm(health.Condition{Name: "disk-forecast", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title:  "Disk forecast to be full soon",
		Effect: "At its recent growth rate, the disk will be full within `disk.forecast_days`. The node then stops serving users.",
		Remedy: "Extend the volume, or shorten the retention of messages, files or backups."})
	textForecast = phrase.New("alarm.disk-forecast",
		"the disk of %s is forecast to be full on %s (%d MB free, growing by %d MB a day); extend the volume or shorten retention")
)

// forecastDisk keeps the disk forecast and its alarm up to date.
func (n *Node) forecastDisk() {
	tracker := forecast.Open(n.o.FS, n.watchedDirs(), n.logger)
	for ok := true; ok; ok = n.tick(healthStep) {
		f := tracker.Update(time.Now(), n.reserveBytes())
		n.forecastAlarm(f)
		n.diskForecast.Store(f)
	}
}

func (n *Node) forecastAlarm(f *forecast.Forecast) {
	limit := int(n.live.Int(forecastDays))
	if slices.ContainsFunc(n.alarms.Active(), func(a health.Alarm) bool { return a.Name == alarmForecast.ID() }) {
		limit += (limit + 3) / 4 // hysteresis: compactions move the free space both ways
	}
	// A full disk that is not known to grow is left to alarmDisk.
	if f == nil || f.State != forecast.Filling || f.BytesPerDay <= 0 || f.Days >= limit {
		n.alarms.Clear(alarmForecast.ID())
		return
	}
	date := time.Now().AddDate(0, 0, f.Days).Format(time.DateOnly)
	n.alarms.Raise(alarmForecast.Alarm(textForecast.Text(f.Dir, date, f.FreeBytes>>20, f.BytesPerDay>>20)))
}

func (n *Node) forecastSamples() []metric.Sample {
	f := n.diskForecast.Load()
	if f == nil || f.State == forecast.Collecting {
		return nil
	}
	days := math.Inf(1)
	if f.State == forecast.Filling {
		days = float64(f.Days)
	}
	return []metric.Sample{
		metric.Gauge("muster_disk_days_until_full", "Forecast days until only disk.reserve is free. +Inf: not within ten years. Absent during a node's first five days.", days),
		metric.Gauge("muster_disk_growth_bytes_per_day", "Average daily growth of disk usage over up to 14 days, without one-time changes.", float64(f.BytesPerDay)),
	}
}
