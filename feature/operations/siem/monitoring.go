package siem

import (
	"context"
	"time"

	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

// failedAfter is long enough for a restart of the receiver to raise no alarm.
const failedAfter = time.Minute

var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "siem-failed", Scope: health.Cluster, Severity: health.Warning, Hardening: true,
		Title: "Events cannot be sent to the SIEM", Check: "siem-delivery", Passed: "A node is sending events to the SIEM", Group: health.Integrations, Page: "integrations/siem", System: "siem", Action: "siem.test",
		Effect: "Audit entries and login events have not reached the SIEM for a minute. They stay queued, up to `siem.max_queued`.",
		Remedy: "Test the connection to the SIEM, and fix the step that fails."})
	alarmLost = health.DeclareAlarm(health.Condition{Name: "siem-events-lost", Scope: health.Cluster, Severity: health.Critical, Hardening: true,
		Title: "Events for the SIEM were lost", Page: "integrations/siem", System: "siem", Action: "siem.accept-loss",
		Effect: "Audit entries or login events were dropped before they reached the SIEM, because a queue was full or a node's spool file was damaged.",
		Remedy: "Restore delivery or raise `siem.max_queued`, then accept the loss to clear the alarm."})

	connectionCheck = health.Declare(health.Condition{Name: "siem", Title: "SIEM", Severity: health.Critical,
		Effect: "The SIEM receives no audit entries or login events."})
)

// oldest returns the time of the first queued event; zero if there is none.
func (f *Feature) oldest() (at time.Time) {
	audit.EachQueued(f.router.State(), func(_ uint64, e *auditpb.Queued) bool {
		at = time.Unix(0, e.Time).UTC()
		return false
	})
	return at
}

func (f *Feature) lag() time.Duration {
	if at := f.oldest(); !at.IsZero() {
		return max(0, time.Since(at))
	}
	return 0
}

// problem returns why this node does not send the queue; "" if it does, or if another node sends.
func (f *Feature) problem() string {
	switch job := f.router.Jobs().Status(sendJob); {
	case job.Held:
		return textUnconfirmed.Text()
	case job.Failure() != nil && f.queue().Len() > 0:
		return fault.Public(job.Failure())
	}
	return ""
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	since := f.router.Jobs().Status(sendJob).FailingSince
	if problem := f.problem(); problem != "" && f.queue().Len() > 0 && (f.lag() >= failedAfter || !since.IsZero() && time.Since(since) >= failedAfter) {
		reason := reasonFailed
		if f.router.Live().String(audit.Server) == "" {
			reason = reasonDraining
		}
		all = append(all, alarmFailed.AlarmSince(since, reason.Text(problem)))
	}
	if q := f.queue(); q.Lost > q.Accepted {
		all = append(all, alarmLost.Alarm(reasonLost.Text(q.Lost-q.Accepted)))
	}
	return all
}

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if f.router.Live().String(audit.Server) == "" {
		return nil
	}
	connection := health.Test(connectionCheck, operation.HelpDesk, "", f.test, operation.None{})
	connection.Hardening = true
	return []health.Check{connection, {Name: "siem-delivery", Hardening: true, Run: f.checkDelivery}}
}

// checkDelivery asks the sending node, whose connection may fail although this node's test passes.
func (f *Feature) checkDelivery(ctx context.Context) ([]health.Result, error) {
	status, err := f.status(ctx, nil)
	if err != nil {
		return nil, err
	}
	problem := status.Problem
	if status.Node == "" {
		problem = textNoNode.Text()
	}
	return []health.Result{alarmFailed.Result(problem == "").Because(problem)}, nil
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	q := f.queue()
	return []metric.Sample{
		metric.Gauge("muster_siem_queued_events", "Events in the cluster's outbound queue to the SIEM.", float64(q.Len())),
		metric.Gauge("muster_siem_spooled_events", "Events on this node that are not yet in the outbound queue to the SIEM.", float64(f.spool.size())),
		metric.Gauge("muster_siem_lag_seconds", "Age of the first event in the outbound queue to the SIEM; 0 if there is none.", f.lag().Seconds()),
		metric.Counter("muster_siem_lost_events_total", "Events that the cluster dropped before they reached the SIEM.", float64(q.Lost)),
	}
}
