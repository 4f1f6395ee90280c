package monitor

import (
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/monitor/health"
)

func TestOnlyPlannedWorkIsExcused(t *testing.T) {
	const down, failedOver = "node-down/a", "node-failed-over/a"
	for name, tc := range map[string]struct {
		alarm   string
		change  func(*HAFacts, *HANode)
		planned bool
	}{
		"graceful stop":        {down, func(*HAFacts, *HANode) {}, true},
		"overdue stop":         {down, func(f *HAFacts, _ *HANode) { f.Now = f.Now.Add(time.Hour) }, false},
		"crash":                {down, func(_ *HAFacts, n *HANode) { n.Failover.Cause = cluster.PeerDown }, false},
		"withdrawal":           {down, func(_ *HAFacts, n *HANode) { n.Outage = "its clock is wrong" }, false},
		"stale facts":          {down, func(f *HAFacts, _ *HANode) { f.StaleReason = "no leader" }, false},
		"another node's fault": {"node-down/b", func(*HAFacts, *HANode) {}, false},
		"full disk":            {"disk-space@a", func(*HAFacts, *HANode) {}, false},
		"its vote is missing":  {AlarmQuorumAtRisk.Name, func(*HAFacts, *HANode) {}, true},
		"so is another":        {AlarmQuorumAtRisk.Name, func(f *HAFacts, _ *HANode) { f.Logs[0].Missing = []string{"a", "b"} }, false},
		"scheduled fallback":   {failedOver, func(_ *HAFacts, n *HANode) { n.Up = true }, true},
		"overdue fallback":     {failedOver, func(f *HAFacts, n *HANode) { n.Up, f.Now = true, f.Now.Add(3*time.Minute) }, false},
		"manual fallback":      {failedOver, func(f *HAFacts, n *HANode) { n.Up, f.AutoFallback = true, false }, false},
		"back from a crash":    {failedOver, func(_ *HAFacts, n *HANode) { n.Up, n.Failover.Cause = true, cluster.PeerDown }, false},
	} {
		now := time.Unix(1e9, 0)
		f := HAFacts{Now: now, AutoFallback: true, FallbackDelay: time.Minute, FallbackRate: 500, Logs: []Quorum{{Missing: []string{"a"}}}, Nodes: []HANode{
			{Name: "a", Since: now.Add(-30 * time.Second), Failover: &cluster.Failover{Cause: cluster.PeerShutdown}},
			{Name: "b"},
		}}
		tc.change(&f, &f.Nodes[0])

		if got := f.Planned("c", health.Alarm{Name: tc.alarm}, 10*time.Minute); got != tc.planned {
			t.Errorf("%s: planned is %t", name, got)
		}
	}
}
