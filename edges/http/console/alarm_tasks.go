package console

import (
	"slices"
	"strings"
	"time"

	"muster/internal/phrase"
	"muster/monitor"
	"muster/monitor/health"
)

// task is an alarm as the pages show it. Its texts are translated.
type task struct {
	health.Result
	Level     level
	Alarm     string // its whole name
	Kind      string // of its condition, or kindWithdrawn
	Since     time.Time
	LastHeard time.Time // set if its node is silent
	Follows   []task    // they end with this one
	Heals     bool      // it ends by itself within minutes

	alarm health.Alarm
}

// URL is where something can be done about a task; "" where no page helps.
func (t task) URL() string {
	for _, in := range integrations {
		if strings.HasPrefix(t.Page, "integrations/") && in.owns(t.alarm.Condition().OutsideSystem()) {
			return Root + in.path()
		}
	}
	if t.Page == "" {
		return ""
	}
	return Root + t.Page
}

// kindWithdrawn is the task for a node-down alarm about a node that is running.
const kindWithdrawn = "node-withdrawn"

func (t *task) markWithdrawn(in *texts) {
	t.Kind, t.Title, t.Fix = kindWithdrawn, in.say("alarm.node-withdrawn", t.Subject), in.say("todo.withdrawn")
}

// causeKinds are the tasks under which others are grouped. Of several possible causes, the first in this list is chosen.
var causeKinds = []string{monitor.FaultNode, monitor.FaultCPU, monitor.FaultLink, monitor.FaultStall, monitor.FaultClock, monitor.FaultDisk, monitor.FaultBehind, kindWithdrawn}

// tasks lists the alarms, the most severe first, with each consequence under its cause.
func tasks(alarms []health.Alarm, p *picture, t *texts) []task {
	var all []task
	for _, a := range health.Distinct(alarms) {
		one := taskOf(a, t)
		if one.Kind == monitor.FaultNode && p.IsRunning(one.Subject) {
			one.markWithdrawn(t)
			one.Cause, one.Fix = one.Fix, "" // the alarm itself suggests starting musterd
		}
		all = append(all, one)
	}

	var out []task
	for i, root := range all {
		if causeOf(root, all) >= 0 {
			continue
		}
		for _, one := range all {
			if causeOf(one, all) != i {
				continue
			}
			if root.Kind == monitor.FaultLink && one.alarm.Is(monitor.AlarmQuorumAtRisk) {
				one.Cause = t.say("todo.quorumlink") // the alarm itself suggests starting musterd
			}
			root.Follows = append(root.Follows, one)
			root.Level = max(root.Level, one.Level)
		}
		out = append(out, root)
	}
	slices.SortStableFunc(out, func(a, b task) int { return int(b.Level) - int(a.Level) })
	return out
}

// causeOf returns the index of the task that causes t, or -1. A cause has no cause of its own.
func causeOf(t task, all []task) int {
	for _, kind := range causeKinds {
		for i, cause := range all {
			if cause.Kind == kind && follows(t, cause) && causeOf(cause, all) < 0 {
				return i
			}
		}
	}
	return -1
}

// follows reports whether t is a consequence of cause. A lost quorum never is: without one, no node is declared down,
// so the other alarms show only part of its cause.
func follows(t, cause task) bool {
	running := cause.Kind != monitor.FaultNode
	anyAffected := func(nodes ...string) bool { return slices.ContainsFunc(nodes, cause.alarm.Affects) }
	switch t.Kind {
	case monitor.AlarmIncomplete.Kind():
		return anyAffected(t.alarm.Nodes...)
	case monitor.AlarmQuorumAtRisk.Kind():
		return !running || cause.Kind == monitor.FaultLink && anyAffected(t.alarm.On...)
	case monitor.AlarmWaiting.Kind():
		return running && anyAffected(t.alarm.On...)
	case kindWithdrawn:
		return running && cause.Kind != kindWithdrawn && anyAffected(t.Subject)
	case monitor.FaultLink, monitor.FaultBehind:
		return cause.Kind == monitor.FaultCPU && t.alarm.Affects(cause.Subject)
	case monitor.AlarmFailedOver.Kind(), "critical-service-down", "session-replication":
		return running && anyAffected(t.Subject)
	}
	return false
}

func taskOf(a health.Alarm, t *texts) task {
	one := task{Result: a.Result(), Level: warning, Alarm: a.Name, Since: a.Since, LastHeard: a.LastHeard, Heals: a.Clearing, alarm: a}
	one.Kind, one.Title, one.Cause = a.Condition().Kind(), t.server(one.Title), t.forConsole(one.Cause)
	if a.Severity == health.Critical {
		one.Level = serious
	}
	if a.Is(monitor.AlarmDown) && slices.ContainsFunc(phrase.Find(a.Reason), func(p phrase.Phrase) bool { return p.Key == "alarm.node-down.withdrawn" }) {
		one.markWithdrawn(t)
	}
	return one
}
