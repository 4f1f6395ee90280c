package compliance

import (
	"context"
	"slices"
	"time"

	"muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/admin/complianceapi"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

const (
	alarmLasts = 24 * time.Hour // after recording was switched off, or a record was lost
	holdLate   = time.Hour      // after which an unsecured hold raises an alarm
)

var (
	alarmOff = health.DeclareAlarm(health.Condition{Name: "compliance-off", Scope: health.Cluster, Severity: health.Warning,
		Title: "The compliance record was switched off", Page: "settings?search=compliance.enabled",
		Effect: "Compliance recording of messages was switched off within the last 24 hours.",
		Remedy: "If that was not intended, set `compliance.enabled` to true. The audit log shows who changed it."})
	alarmLost = health.DeclareAlarm(health.Condition{Name: "compliance-lost", Scope: health.Node, Severity: health.Critical,
		Title: "Events are missing from the compliance record", Page: "compliance",
		Effect: "Within the last 24 hours, a MUC room join, a room leave, a file download, a call or a stopped attempt could not be written to the compliance record.",
		Remedy: "Restore quorum among the nodes that store messages. The server log lists each missing event as `compliance_record_lost`."})
	alarmHold = health.DeclareAlarm(health.Condition{Name: "compliance-hold", Scope: health.Cluster, Severity: health.Warning,
		Title: "A legal hold is still copying archived messages", Page: "compliance/holds",
		Effect: "A legal hold has been copying archived messages into the compliance record for more than an hour. Until the copy is complete, no messages or files are deleted.",
		Remedy: "Wait if the message archive is large. Otherwise look for `compliance_maintenance_interrupted` in the nodes' logs."})

	textAlarmOff  = phrase.New("alarm.compliance-off", "the compliance record was switched off at %s, so messages are no longer recorded; set compliance.enabled to true if that was not intended")
	textAlarmLost = phrase.New("alarm.compliance-lost", "room joins, leaves, file downloads, calls or stopped attempts are missing from the compliance record (%d); see compliance_record_lost in this node's log")
	textAlarmHold = phrase.New("alarm.compliance-hold", "a legal hold has been copying history for more than an hour, and retention is paused; look for compliance_maintenance_interrupted in the nodes' logs")
)

func (f *Feature) status(ctx context.Context, _ *complianceapi.None) (*complianceapi.Status, error) {
	live := f.r.Live()
	s := &complianceapi.Status{Enabled: live.Bool(state.Enabled), Retention: formatPeriod(live.Duration(state.Retention)), ExportApproval: live.Bool(needsApproval)}
	s.Oldest, s.Newest = f.source().span(ctx)
	for _, h := range state.Holds(f.r.State()) {
		if s.Holds++; !h.Secured {
			s.Securing++
		}
	}
	for _, x := range state.Exports(f.r.State()) {
		if x.Status == state.Pending {
			s.Pending++
		}
	}
	return s, nil
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	if at := f.switchedOff(); time.Since(at) < alarmLasts {
		all = append(all, alarmOff.Alarm(textAlarmOff.Text(at.UTC().Format(time.RFC3339))))
	}
	if count, last := f.recorder.Lost(); time.Since(last) < alarmLasts {
		all = append(all, alarmLost.Alarm(textAlarmLost.Text(count)))
	}
	if !f.recorder.Securing() {
		f.securingSince.Store(0)
	} else if f.securingSince.CompareAndSwap(0, time.Now().Unix()); time.Since(time.Unix(f.securingSince.Load(), 0)) > holdLate {
		all = append(all, alarmHold.Alarm(textAlarmHold.Text()))
	}
	return slices.Concat(all, f.graceAlarms(), f.unmatchedAlarms())
}

// switchedOff returns when recording ended; the zero time if it is on, or the settings history does not tell.
func (f *Feature) switchedOff() time.Time {
	if at := f.offSince.Load(); at != nil && !f.r.Live().Bool(state.Enabled) {
		return *at
	}
	return time.Time{}
}

// noteSwitch reads from the settings history when recording was last switched off.
func (f *Feature) noteSwitch() {
	history := config.History(f.r.State())
	if i := slices.IndexFunc(history, func(c config.Change) bool {
		return c.Name == "compliance.enabled" && c.Before != nil && *c.Before == "true"
	}); i >= 0 {
		f.offSince.Store(&history[i].Time)
	}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	lost, _ := f.recorder.Lost()
	return []metric.Sample{
		metric.Gauge("muster_compliance_enabled", "Whether all messages are recorded for compliance.", metric.Flag(f.r.Live().Bool(state.Enabled))),
		metric.Gauge("muster_compliance_holds", "Legal holds in effect.", float64(len(state.Holds(f.r.State())))),
		f.graceMetric(),
		metric.Counter("muster_compliance_records_total", "Compliance records of the whole cluster that this node has stored since it started.", float64(f.recorded.Load())),
		metric.Counter("muster_compliance_lost_total", "Room joins, leaves and file downloads that this node could not record.", float64(lost)),
		metric.Counter("muster_compliance_expired_total", "Compliance records that this node's retention job has deleted.", float64(f.expired.Load())),
		metric.Counter("muster_compliance_searches_total", "Compliance searches on this node.", float64(f.searches.Load())),
		metric.Counter("muster_compliance_exported_total", "Compliance records downloaded in exports from this node.", float64(f.exported.Load())),
	}
}
