package monitor

import (
	"testing"

	"muster/fsm/cluster"
)

func TestPlanUpgrade(t *testing.T) {
	healthy := Tolerance{Outages: []Outage{{Count: 2, Nodes: []string{"a", "b", "c"}, Logs: []string{"control"}}}}
	upgraded := func(t Topology) { t.Nodes[1].Software, t.Nodes[1].Incarnation = "new", 9 }
	for name, tc := range map[string]struct {
		change       func(Topology)
		to, rollout  string
		outages      []Outage
		target, next string
		reason       string
	}{
		"the leader goes last": {next: "b"},
		"a witness goes first": {change: func(t Topology) { t.Nodes[2].Witness = true }, next: "c"},
		"under way":            {change: upgraded, target: "new", next: "c"},
		"rollback":             {change: upgraded, to: "old", target: "old", next: "b"},
		"complete":             {to: "old", target: "old"},
		"an old node restarted": {change: func(t Topology) { upgraded(t); t.Nodes[1].NewestVersion, t.Nodes[0].Incarnation = 6, 10 },
			target: "new", next: "c"},
		"a draining node is next": {change: func(t Topology) { t.change(1, func(s *NodeState) { s.Draining, s.Ready = true, false }) }, next: "a",
			reason: "a is still draining"},
		"a draining node has a call": {change: func(t Topology) {
			t.change(1, func(s *NodeState) { s.Draining, s.Ready, s.Clients, s.Calls = true, false, 0, 1 })
		}, next: "a",
			reason: "a is still draining"},
		"fallback pending": {change: func(t Topology) { upgraded(t); t.Nodes[1].Failover = &cluster.Failover{Cause: cluster.PeerShutdown} },
			target: "new", next: "c", reason: "the users of b have not fallen back yet"},
		"an upgraded node is behind": {change: func(t Topology) { upgraded(t); t.change(2, func(s *NodeState) { s.Behind = "copying" }) },
			target: "new", next: "c", reason: "node b is behind in replication: copying"},
		"an old node rejoined": {change: func(t Topology) { upgraded(t); t.Nodes[2].Incarnation = 10 }, rollout: "new", target: "new", next: "c"},
		"a witness is catching up": {change: func(t Topology) { upgraded(t); t.Nodes[1].Witness, t.Nodes[1].Up = true, false },
			target: "new", next: "c", reason: "b has not caught up yet"},
		"no spare voter": {outages: []Outage{{Count: 1, Nodes: []string{"a", "b", "c"}, Logs: []string{"message"}}}, next: "b", reason: "the cluster would have no quorum"},
		"no backup": {change: upgraded, outages: []Outage{{Count: 1, Nodes: []string{"a", "c"}, Users: []string{"c"}}},
			target: "new", next: "c", reason: "no node would serve the users of c"},
	} {
		topology := loaded(10, 10, 10)
		for _, n := range topology.Nodes {
			topology.change(n.ID, func(s *NodeState) { s.Logs[ControlLog] = LogState{Leader: 1, Term: 2} })
		}
		if topology.Rollout = tc.rollout; tc.change != nil {
			tc.change(topology)
		}
		plan := topology.PlanUpgrade(tc.to, Tolerance{Outages: append(tc.outages, healthy.Outages...)})
		if plan.Target != tc.target || plan.Next != tc.next {
			t.Errorf("%s: %+v", name, plan)
		}
		for _, n := range plan.Nodes {
			if n.Node == plan.Next && (n.Reason != tc.reason || n.Safe != (tc.reason == "")) {
				t.Errorf("%s: %+v", name, n)
			}
		}
	}
}
