package monitor

import (
	"fmt"
	"testing"
	"time"
)

func TestOneFollowerCampaigns(t *testing.T) {
	type step func(*mesh)
	lost := func(m *mesh) {
		for _, n := range m.Nodes[1:] {
			m.cut(1, n.ID, time.Second)
		}
	}
	on := func(id uint32, change func(*NodeState)) step { return func(m *mesh) { m.state(id, change) } }
	ahead := func(id uint32, log LogID) step { return on(id, func(s *NodeState) { s.Logs[log].LastIndex++ }) }
	slow := func(s *NodeState) { s.SlowDisk = time.Second }
	for _, tc := range []struct {
		name  string
		nodes uint32
		steps []step
		want  string // campaigners for the control log and the message log
	}{
		{"healthy", 3, nil, "[[] []]"},
		{"equal logs", 3, []step{lost}, "[[2] [2]]"},
		{"the longer message log wins both", 3, []step{lost, ahead(3, MessageLog)}, "[[3] [3]]"},
		{"the longer control log wins both", 3, []step{lost, ahead(3, ControlLog)}, "[[3] [3]]"},
		{"also with a slow disk", 3, []step{lost, ahead(3, MessageLog), on(3, slow)}, "[[3] [3]]"},
		{"otherwise a slow disk loses", 3, []step{lost, on(2, slow)}, "[[3] [3]]"},
		{"so does a wrong clock", 3, []step{lost, on(2, func(s *NodeState) { s.Clock.State = ClockWrong })}, "[[3] [3]]"},
		{"each can win only one log", 3, []step{lost, ahead(2, ControlLog), ahead(3, MessageLog)}, "[[2] [3]]"},
		{"a quorum suffices", 5, []step{lost, ahead(2, ControlLog), ahead(3, MessageLog)}, "[[3] [3]]"},
		{"another node hears the leader", 3, []step{func(m *mesh) { m.cut(1, 2, time.Minute) }}, "[[] []]"},
		{"an election has begun", 3, []step{lost, on(3, func(s *NodeState) { s.Logs[ControlLog].Term++ })}, "[[] [2]]"},
		{"no quorum", 3, []step{lost, func(m *mesh) { m.cut(2, 3, time.Second) }}, "[[] []]"},
		{"an abstainer is no voter", 3, []step{lost, on(3, func(s *NodeState) { s.Logs[MessageLog].Abstains = true })}, "[[2] []]"},
		{"the leader is stalled", 3, []step{on(1, func(s *NodeState) { s.Stalled = true })}, "[[2] [2]]"},
		{"the leader has stepped down", 3, []step{on(1, func(s *NodeState) { s.Logs[MessageLog].Leader = 0 }), on(1, slow)}, "[[] [2]]"},
		{"Raft's timeout came first", 3, []step{lost, on(2, func(s *NodeState) { s.Logs[ControlLog].Leader, s.Logs[ControlLog].LostLeader = 0, 1 })}, "[[2] [2]]"},
		{"the best node is the one that stepped down", 3, []step{on(1, func(s *NodeState) { s.Logs[MessageLog].Leader, s.Logs[MessageLog].LostLeader = 0, 1 })}, "[[] [1]]"},
		{"its report predates its election", 3, []step{on(1, func(s *NodeState) { s.Logs[MessageLog] = LogState{Term: 2, LastTerm: 1} })}, "[[] []]"},
	} {
		m := healthyMesh(tc.nodes)
		for _, change := range tc.steps {
			change(m)
		}
		var got [2][]uint32
		for m.Self = 1; m.Self <= tc.nodes; m.Self++ {
			for log := range got {
				if m.ShouldCampaign(LogID(log)) {
					got[log] = append(got[log], m.Self)
				}
			}
		}
		if fmt.Sprint(got) != tc.want {
			t.Errorf("%s: %v campaign, want %v", tc.name, got, tc.want)
		}
	}
}
