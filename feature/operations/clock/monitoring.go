package clock

import (
	"fmt"
	"strings"
	"time"

	"muster/fsm"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

var (
	alarmJump = health.DeclareAlarm(health.Condition{Name: "time-jump", Scope: health.Cluster, Severity: health.Warning,
		Title: "The cluster's shared clock jumped forward", Page: "do/time.status", Action: "time.status",
		Effect: "The cluster's shared clock (replicated time) jumped forward by an hour or more, because the cluster was stopped or its clocks were set forward. So that no data expires early, retention ignores the jump until the cluster has run for `retention.grace`. Chat is not affected.",
		Remedy: "Check the time. If it is correct, wait or run `muster time confirm`. Otherwise correct the clocks before the grace period ends, and run `muster time repair`."})
	alarmAhead = health.DeclareAlarm(health.Condition{Name: "time-ahead", Scope: health.Node, Severity: health.Critical,
		Title: "The cluster's shared clock is ahead of a node's clock", Page: "do/time.status", Action: "time.status",
		Effect: "The cluster's shared clock (replicated time) is more than two minutes ahead of this node's clock. New messages are dated in the future, and SAML logins can fail.",
		Remedy: "If this node's clock is behind, correct it. Otherwise a clock was ahead earlier: run `muster time repair`."})

	textJump  = phrase.New("alarm.time-jump.reason", "the replicated time jumped forward by %s: the cluster was stopped, or its clocks were set forward. So that no data expires early, retention ignores the jump until %s. If the time is correct, wait or run muster time confirm; otherwise correct the clocks and run muster time repair")
	textAhead = phrase.New("alarm.time-ahead.reason", "the replicated time is %s ahead of this node's clock. If this clock is correct, new messages are misdated and SAML logins can fail: run muster time repair. Otherwise correct this clock")
)

var (
	_ health.Reporter = (*Feature)(nil)
	_ metric.Source   = (*Feature)(nil)
)

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	if lead := f.lead(); lead > maxLead {
		all = append(all, alarmAhead.Alarm(textAhead.Text(span(lead))))
	}
	if jumps := f.pending(); len(jumps) > 0 {
		until := jumps[len(jumps)-1].To.Add(f.grace())
		all = append(all, alarmJump.Alarm(textJump.Text(span(total(jumps)), until.Format(time.RFC3339))))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Gauge("muster_time_ahead_seconds", "How far the replicated time is ahead of this node's clock.", f.lead().Seconds()),
		metric.Gauge("muster_time_jump_seconds", "Total length of the jumps of the replicated time that deletion still ignores.", total(f.pending()).Seconds()),
	}
}

func total(jumps []fsm.Jump) (sum time.Duration) {
	for _, j := range jumps {
		sum += j.To.Sub(j.From)
	}
	return sum
}

// span formats a duration of at least a minute, such as 9h0m or 40d.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= 3*day {
		return fmt.Sprintf("%dd", d.Round(day)/day)
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}
