package cucm

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

// patience is for how long a call manager may be away without an alarm: it is restarted now and then.
const patience = 3 * time.Minute

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	for _, p := range f.all() {
		at, of := "", "CUCM"
		if p.Name != "" {
			at, of = p.Name, "CUCM "+p.Name
		}
		warn := func(c health.Condition, since time.Time, reason string) {
			all = append(all, c.Of(at).AlarmSince(since, reason))
		}
		heals := fault.Code(p.Code).Retryable()
		if p.Error != "" && (!heals || time.Since(p.Since) > patience) {
			warn(alarmFailed, p.Since, textSyncFailed.Text(of, p.Error))
		}
		if p.DND != "" {
			warn(alarmDND, time.Time{}, textSyncDND.Text(of, p.DND))
		}
		if omitted := slices.Concat(p.omittedOfUsers, p.omittedOfConfig); len(omitted) > 0 {
			warn(alarmIncomplete, time.Time{}, textSyncIncomplete.Text(of, strings.Join(omitted, ", ")))
		}
		s, _ := state.GetStatus(f.r.State(), p.Name)
		if s.Losses > 0 {
			warn(alarmLosses, s.Time, textSyncLosses.Text(plural.Count(s.Losses, "user is", "users are"), of))
		}
		if s.AllPairs > 0 {
			warn(alarmDuplicates, s.Time, textSyncDuplicates.Text(of, s.AllPairs, s.Pairs[0].User, s.Pairs[0].Other))
		}
		if s.AllRefusals > 0 {
			warn(alarmRefusals, s.Time, textSyncRefusals.Text(s.AllRefusals, of))
		}
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	if !f.there() {
		return nil
	}
	working := f.all()
	out := []metric.Sample{metric.Gauge("muster_callmanager_synchronises", "1 on the node that runs CUCM synchronization.", metric.Flag(len(working) > 0))}
	for _, name := range slices.Sorted(maps.Keys(f.cm.All())) {
		s, _ := state.GetStatus(f.r.State(), name)
		which := metric.Label{Name: "callmanager", Value: name}
		out = append(out,
			metric.Gauge("muster_callmanager_people", "Users read from CUCM.", float64(s.Read), which),
			metric.Gauge("muster_callmanager_enabled", "CUCM users enabled for IM and Presence.", float64(s.Enabled), which),
			metric.Gauge("muster_callmanager_waiting", "Deprovisioned users awaiting muster cucm confirm.", float64(s.Losses), which))
		for _, p := range working {
			if p.Name != name {
				continue
			}
			out = append(out, metric.Gauge("muster_callmanager_failing", "1 if the last CUCM synchronization attempt failed.", metric.Flag(p.Error != ""), which))
			if !p.Success.IsZero() {
				out = append(out, metric.Gauge("muster_callmanager_success_seconds", "Last successful CUCM synchronization, in Unix time.", float64(p.Success.Unix()), which))
			}
		}
	}
	return out
}
