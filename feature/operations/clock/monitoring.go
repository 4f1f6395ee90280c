package clock

import (
	"fmt"
	"strings"
	"time"

	"muster/fsm"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor"
)

var (
	alarmJump = monitor.DeclareAlarm("time-jump", monitor.Warning,
		"The cluster's shared clock (replicated time) jumped forward by an hour or more, because the cluster was stopped or its clocks were set forward. So that no data expires early, retention ignores the jump until the cluster has run for `retention.grace`. Chat is not affected.",
		"Check the time with `muster time status`. If it is correct, wait or run `muster time confirm`. Otherwise correct the clocks before the grace period ends, and run `muster time repair`.")
	alarmAhead = monitor.DeclareAlarm("time-ahead", monitor.Critical,
		"The cluster's shared clock (replicated time) is more than two minutes ahead of this node's clock. New messages are dated in the future, and SAML logins can fail.",
		"If this node's clock is behind, correct it. Otherwise a clock was ahead earlier: run `muster time repair`.")

	textJump  = phrase.New("alarm.time-jump.reason", "the replicated time jumped forward by %s: the cluster was stopped, or its clocks were set forward. So that no data expires early, retention ignores the jump until %s. If the time is correct, wait or run muster time confirm; otherwise correct the clocks and run muster time repair")
	textAhead = phrase.New("alarm.time-ahead.reason", "the replicated time is %s ahead of this node's clock. If this clock is correct, new messages are misdated and SAML logins can fail: run muster time repair. Otherwise correct this clock")
)

var (
	_ monitor.Reporter = (*Feature)(nil)
	_ metric.Source    = (*Feature)(nil)
)

// Alarms implements monitor.Reporter.
func (f *Feature) Alarms() (all []monitor.Alarm) {
	if lead := f.lead(); lead > maxLead {
		all = append(all, monitor.Alarm{Name: alarmAhead, Severity: monitor.Critical, Reason: textAhead.Text(span(lead))})
	}
	if jumps := f.pending(); len(jumps) > 0 {
		until := jumps[len(jumps)-1].To.Add(f.grace())
		all = append(all, monitor.Alarm{Name: alarmJump, Severity: monitor.Warning, Reason: textJump.Text(span(total(jumps)), until.Format(time.RFC3339))})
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
