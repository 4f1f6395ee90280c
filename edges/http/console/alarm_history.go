package console

import (
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/monitor"
	"muster/monitor/health"
)

// incident is an alarm of the cluster's history, which is replicated and so the same on every node.
type incident struct {
	health.Alarm
	Until time.Time // zero: it is still active
}

// alarmHistory returns the incidents, the latest first, and the time from which they are complete.
func (q *request) alarmHistory() (all []incident, from time.Time) {
	const limit = 1000
	var history struct {
		Events []struct {
			Time, Since                    time.Time
			Event, Alarm, Severity, Reason string
			Nodes                          []string
		}
	}
	if err := q.c.o.Executor.Call(q.Context(), "alarm.history", map[string]int{"limit": limit}, &history); err != nil {
		return nil, time.Time{}
	}

	seen := map[string]bool{}
	for _, e := range history.Events {
		one := incident{Name: e.Alarm, Severity: health.Status(e.Severity), Reason: e.Reason, Since: e.Since, On: e.Nodes}
		if e.Event == "cleared" {
			one.Until = e.Time
		}
		if !one.Until.IsZero() || !seen[e.Alarm] {
			all = append(all, one)
		}
		seen[e.Alarm] = true
	}

	if len(history.Events) == limit {
		return all, history.Events[limit-1].Time
	}
	info, _ := cluster.Get(q.c.o.State)
	return all, info.Created
}

// outageAlarms are those during which no user can send a message or change anything.
var outageAlarms = []health.Condition{monitor.AlarmQuorumLost, monitor.AlarmMessageQuorumLost, monitor.AlarmNoCommit}

// level says how an incident affects the service.
func (i incident) level() level {
	switch {
	case slices.ContainsFunc(outageAlarms, func(c health.Condition) bool { return i.Name == c.Name }):
		return serious
	case i.Severity == health.Critical:
		return warning
	}
	return well
}

// ongoingOutages returns the outages that this node sees now. They cannot be in the history yet.
func ongoingOutages(active []health.Alarm) (all []incident) {
	for _, a := range active {
		if one := (incident{Alarm: a}); one.level() == serious {
			all = append(all, one)
		}
	}
	return all
}

// column is half an hour of the last day.
type column struct {
	X     int
	Y     int
	High  int
	Class string
}

// day draws the last day, a column for each half hour on the clock: the worst incident in it.
func day(incidents []incident, from, now time.Time) (columns []column, interrupted bool) {
	const width = 30 * time.Minute
	for n := range halfHours {
		start := now.Truncate(width).Add(time.Duration(n+1-halfHours) * width)
		end := start.Add(width)

		worst := well
		for _, i := range incidents {
			if i.Since.Before(end) && (i.Until.IsZero() || i.Until.After(start)) {
				worst = max(worst, i.level())
			}
		}

		c := column{X: n * 7, High: 24, Class: "ok"}
		switch {
		case worst == serious:
			c.Class, c.Y, c.High = "bad", 16, 8
			interrupted = true
		case worst == warning:
			c.Class, c.Y, c.High = "warn", 10, 14
		case !end.After(from):
			c.Class, c.Y, c.High = "unseen", 22, 2
		}
		columns = append(columns, c)
	}
	return columns, interrupted
}
