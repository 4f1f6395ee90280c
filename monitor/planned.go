package monitor

import (
	"slices"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/monitor/health"
)

// fallbackSlack is the time that a fallback gets beyond its schedule, for the start of the node's services.
const fallbackSlack = time.Minute

// Planned reports whether an alarm is the expected effect of a drain, a graceful stop or an upgrade that is not overdue.
// Each of them may take the allowance. reporter is the node that has raised the alarm.
func (f HAFacts) Planned(reporter string, a health.Alarm, allowance time.Duration) bool {
	if f.StaleReason != "" {
		return false
	}

	restarts := func(name string) bool {
		n := f.named(name)
		return n != nil && n.stoppedGracefully() && f.Now.Sub(n.Since) < allowance
	}
	allRestart := func(names []string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return !restarts(name) })
	}

	_, subject, _ := strings.Cut(a.Name, "/")
	switch {
	case a.Is(AlarmFailedOver):
		return f.FallsBackOnSchedule(subject)
	case a.Is(AlarmDraining):
		return f.Now.Sub(a.Since) < allowance
	case a.Is(AlarmDown), a.Is(alarmBehind):
		return restarts(subject)
	case a.Is(AlarmWaiting):
		return restarts(reporter)
	case a.Is(AlarmQuorumAtRisk):
		return slices.ContainsFunc(f.Nodes, func(n HANode) bool { return restarts(n.Name) }) &&
			!slices.ContainsFunc(f.Logs, func(q Quorum) bool { return !allRestart(q.Missing) })
	case a.Is(AlarmIncomplete):
		return slices.ContainsFunc(f.Nodes, func(n HANode) bool { return f.Now.Sub(n.Since) < allowance }) && allRestart(a.Nodes)
	}
	return false
}

// FallsBackOnSchedule reports whether a node is back from a graceful stop, and its users return automatically and in time.
func (f HAFacts) FallsBackOnSchedule(name string) bool {
	n := f.named(name)
	if n == nil || !n.Up || !n.stoppedGracefully() || f.StaleReason != "" {
		return false
	}
	if !f.AutoFallback && n.Failover.Fallback == cluster.NoCause {
		return false
	}

	slowest := time.Duration(n.Users) * time.Second / time.Duration(max(min(f.FallbackRate, busyFallbackRate), 1))
	return f.Now.Sub(n.Since) < f.FallbackDelay+slowest+fallbackSlack
}

// stoppedGracefully reports whether the node is failed over because it was stopped. A node that withdraws itself records
// the same cause, but keeps running.
func (n *HANode) stoppedGracefully() bool {
	return n.Failover != nil && n.Failover.Cause == cluster.PeerShutdown && n.Outage == ""
}

func (f HAFacts) named(name string) *HANode {
	if i := slices.IndexFunc(f.Nodes, func(n HANode) bool { return n.Name == name }); i >= 0 {
		return &f.Nodes[i]
	}
	return nil
}
