package integrations

import (
	"cmp"
	"time"

	"muster/internal/outside"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

var (
	alarmRejected = health.DeclareAlarm(health.Condition{Name: "credentials-rejected/SYSTEM", Scope: health.Cluster, Severity: health.Critical,
		Title: "%s rejected the credentials", Check: "outside-credentials", Group: health.Integrations, Page: "integrations/outbound", System: "SYSTEM", Action: "integration.resume system=SYSTEM",
		Effect: "An outside system, such as CUCM, rejected Muster's credentials. To avoid an account lockout, no node retries the credentials until you change them or `outbound.credentials_pause` ends.",
		Remedy: "Set the correct credentials. If you fixed the account in the outside system instead, resume the attempts."})
	alarmStale = health.DeclareAlarm(health.Condition{Name: "no-recent-success/SYSTEM", Scope: health.Node, Severity: health.Warning,
		Title: "No recent request to %s has succeeded", Page: "integrations/outbound", System: "SYSTEM", Action: "integration.status system=SYSTEM",
		Effect: "Requests to the named outside system have not succeeded for longer than expected. Muster keeps the data it already has and retries.",
		Remedy: "Read the last error in the system's status, and fix its cause."})

	textRejected = phrase.New("alarm.credentials-rejected.reason", "%s rejected the credentials: %s. To avoid an account lockout, they are not retried for now. Set the correct credentials, or fix the account and run muster integration resume %s")
	textStale    = phrase.New("alarm.no-recent-success.reason", "no exchange with %s has succeeded since %s UTC: %s. Retrying; diagnose with %s")
)

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	for _, s := range f.hub.Statuses() {
		switch {
		case s.State == outside.Suspended:
			all = append(all, alarmRejected.Of(s.Name).AlarmSince(s.Since, textRejected.Text(s.Name, s.LastError, s.Name)))
		case s.State == outside.Stale && !s.OwnAlarm:
			all = append(all, alarmStale.Of(s.Name).AlarmSince(s.Since, textStale.Text(s.Name, s.Since.UTC().Format(time.DateTime), cmp.Or(s.LastError, noResponse), cmp.Or(s.Test, "muster status integration "+s.Name))))
		}
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() (all []metric.Sample) {
	for _, s := range f.hub.Statuses() {
		system := metric.Label{Name: "system", Value: s.Name}
		all = append(all, metric.Gauge("muster_integration_suspended", "1 while an outside system's credentials are not used because it rejected them.", metric.Flag(s.State == outside.Suspended), system))
		if !s.LastSuccess.IsZero() {
			all = append(all, metric.Gauge("muster_integration_success_age_seconds", "Time since this node's last successful exchange with an outside system.", time.Since(s.LastSuccess).Seconds(), system))
		}
		for class, n := range s.Counts {
			all = append(all, metric.Counter("muster_integration_exchanges_total", "Exchanges with an outside system, by result: ok, temporary, credentials-rejected or item-refused.",
				float64(n), system, metric.Label{Name: "result", Value: outside.Class(class).String()}))
		}
		for _, v := range s.Servers {
			all = append(all, metric.Gauge("muster_integration_server_failing", "1 if the last exchange with a server of an outside system failed.", metric.Flag(v.Error != ""), system, metric.Label{Name: "server", Value: v.Name}))
		}
	}
	return all
}
