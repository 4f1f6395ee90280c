package monitor

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
)

// mesh is a healthy cluster as seen by node 1, which leads both logs.
type mesh struct{ Topology }

func healthyMesh(nodes uint32) *mesh {
	m := &mesh{Topology{Self: 1, Reports: map[uint32]Report{}, Stranded: func([]uint32) int { return 0 }}}
	for id := uint32(1); id <= nodes; id++ {
		m.Nodes = append(m.Nodes, cluster.Node{ID: id, Name: fmt.Sprint("n", id), Up: true, Incarnation: uint64(id)})
		m.Voters[ControlLog] = append(m.Voters[ControlLog], id)
		log := LogState{Leader: 1, Term: 2, LastTerm: 2, LastIndex: 10}
		r := Report{Node: id, Links: map[uint32]heartbeat.Link{}, State: NodeState{Ready: true, Logs: [2]LogState{log, log}}}
		for peer := uint32(1); peer <= nodes; peer++ {
			if peer != id {
				r.Links[peer] = heartbeat.Link{Answers: true, Reached: true}
			}
		}
		m.Reports[id] = r
	}
	m.Voters[MessageLog] = m.Voters[ControlLog]
	return m
}

func (m *mesh) cut(a, b uint32, d time.Duration) {
	l := heartbeat.Link{Silent: d, Unanswered: d, Reached: true}
	m.Reports[a].Links[b], m.Reports[b].Links[a] = l, l
}

func (m *mesh) state(id uint32, change func(*NodeState)) {
	r := m.Reports[id]
	change(&r.State)
	m.Reports[id] = r
}

func TestWhoIsDeclaredDown(t *testing.T) {
	const second, broken = time.Second, heartbeat.BrokenAfter
	for _, tc := range []struct {
		name   string
		change func(*mesh)
		want   string
	}{
		{"healthy", func(*mesh) {}, ""},
		{"silent for all", func(m *mesh) { m.cut(1, 3, second); m.cut(2, 3, second) }, "n3: no heartbeat"},
		{"silent for the leader only", func(m *mesh) { m.cut(1, 3, second) }, ""},
		{"no second voter confirms", func(m *mesh) { m.cut(1, 3, second); delete(m.Reports, 2) }, ""},
		{"refused", func(m *mesh) {
			m.Reports[1].Links[3], m.Reports[2].Links[3] = heartbeat.Link{Refused: true}, heartbeat.Link{Refused: true}
		}, "n3: connection refused"},
		{"the leader's link is broken", func(m *mesh) { m.cut(1, 2, broken) }, "n2: broken link"},
		{"the followers' link is broken", func(m *mesh) { m.cut(2, 3, broken) }, "n3: broken link"},
		{"the one that is failed over goes", func(m *mesh) { m.cut(2, 3, broken); m.Nodes[1].Failover = &cluster.Failover{} }, "n2: broken link"},
		{"a drained node goes", func(m *mesh) { m.cut(2, 3, broken); m.state(2, func(s *NodeState) { s.Closed = true }) }, "n2: broken link"},
		{"a node with an excused lag goes", func(m *mesh) {
			m.cut(2, 3, broken)
			m.state(2, func(s *NodeState) { s.Behind, s.Excused = "copying", true })
		}, "n2: broken link"},
		{"the one without a backup stays", func(m *mesh) {
			m.cut(2, 3, broken)
			m.Stranded = func(serving []uint32) int { return flag(!slices.Contains(serving, 3)) }
		}, "n2: broken link"},
		{"neither has a backup", func(m *mesh) {
			m.cut(2, 3, broken)
			m.Stranded = func(serving []uint32) int { return 3 - len(serving) }
		}, ""},
		{"the reports predate a start", func(m *mesh) { m.cut(2, 3, broken); m.Started = []uint32{3} }, ""},
		{"a witness needs only the leader", func(m *mesh) { m.cut(2, 3, broken); m.Nodes[2].Witness = true }, ""},
		{"behind", func(m *mesh) { m.state(2, func(s *NodeState) { s.Behind = "copying" }) }, "n2: behind in replication"},
		{"stalled", func(m *mesh) { m.state(2, func(s *NodeState) { s.Stalled = true }) }, "n2: stalled disk"},
		{"wrong clock", func(m *mesh) { m.state(2, func(s *NodeState) { s.Clock.State = ClockWrong }) }, "n2: wrong clock"},
		{"disputed clock", func(m *mesh) { m.state(2, func(s *NodeState) { s.Clock.State = ClockDisputed }) }, ""},
	} {
		m := healthyMesh(3)
		tc.change(m)
		got := ""
		for _, w := range append(m.Failed(), m.Withdrawals()...) {
			got += w.Node.Name + ": " + w.Cause
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestWhereTheControlLogIsLed(t *testing.T) {
	slow := func(s *NodeState) { s.SlowDisk, s.Write = 2*time.Second, 2*time.Second }
	for _, tc := range []struct {
		name   string
		nodes  uint32
		change func(*mesh)
		want   uint32
	}{
		{"healthy", 3, func(*mesh) {}, 0},
		{"witness", 3, func(m *mesh) { m.Nodes[0].Witness = true }, 2},
		{"stopping, and not to a witness", 3, func(m *mesh) { m.state(1, func(s *NodeState) { s.Leaving = true }); m.Nodes[1].Witness = true }, 3},
		{"full disk, to the one with most space", 3, func(m *mesh) {
			m.state(1, func(s *NodeState) { s.Pressure = 2 })
			m.state(2, func(s *NodeState) { s.Pressure = 1 })
		}, 3},
		{"slow disk", 3, func(m *mesh) { m.state(1, slow) }, 2},
		{"slow disk, and not to a lagging node", 3, func(m *mesh) { m.state(1, slow); m.state(2, func(s *NodeState) { s.Lag = CaughtUpLag }) }, 3},
		{"a quorum of disks is slow", 3, func(m *mesh) { m.state(1, slow); m.state(2, func(s *NodeState) { s.Write = time.Second }) }, 0},
		{"already deposed", 3, func(m *mesh) { m.state(1, slow); m.state(2, func(s *NodeState) { s.Logs[ControlLog].Term++ }) }, 0},
		{"no vote in the message log", 4, func(m *mesh) { m.Voters[MessageLog] = []uint32{2, 3, 4} }, 2},
		{"one broken link, no better leader", 3, func(m *mesh) { m.cut(1, 2, time.Minute) }, 0},
		{"from a witness to the node that takes clients, although the broken link makes it lag", 3, func(m *mesh) {
			m.Nodes[0].Witness = true
			m.cut(2, 3, time.Minute)
			m.state(2, func(s *NodeState) { s.Closed = true })
			m.state(3, func(s *NodeState) { s.Lag = 2 * CaughtUpLag })
		}, 3},
		{"the others keep more nodes", 5, func(m *mesh) { m.cut(1, 2, time.Minute); m.cut(1, 3, time.Minute) }, 4},
	} {
		m := healthyMesh(tc.nodes)
		tc.change(m)
		if got := m.ControlTransfer(nil); got.To != tc.want || (got.Reason == "") != (tc.want == 0) {
			t.Errorf("%s: got %+v, want node %d", tc.name, got, tc.want)
		}
	}
}

func TestMessageLogFollows(t *testing.T) {
	for _, tc := range []struct {
		name    string
		control uint32
		change  func(*mesh)
		want    uint32
	}{
		{"together", 1, func(*mesh) {}, 0},
		{"apart", 2, func(*mesh) {}, 2},
		{"no control leader", 0, func(*mesh) {}, 0},
		{"through a witness", 2, func(m *mesh) { m.cut(1, 2, time.Minute); m.Nodes[2].Witness = true }, 3},
		{"a witness waits for the control leader to catch up", 2, func(m *mesh) {
			m.cut(2, 3, time.Minute)
			m.Nodes[0].Witness = true
			m.state(2, func(s *NodeState) { s.Lag = CaughtUpLag })
		}, 0},
		{"not to a slow disk", 2, func(m *mesh) { m.state(2, func(s *NodeState) { s.SlowDisk = time.Second }) }, 0},
		{"not to an earlier release", 2, func(m *mesh) { delete(m.Reports, 2) }, 0},
	} {
		m := healthyMesh(3)
		tc.change(m)
		if got := m.MessageTransfer(tc.control, nil); got.To != tc.want {
			t.Errorf("%s: got %+v, want node %d", tc.name, got, tc.want)
		}
	}
}

func TestLagMeter(t *testing.T) {
	var m LagMeter
	for _, step := range []struct {
		second           int
		cluster, applied uint64
		want             time.Duration
	}{
		{0, 10, 10, 0},
		{1, 20, 10, 0},
		{2, 30, 15, time.Second},
		{9, 40, 19, 8 * time.Second},
		{10, 50, 25, 8 * time.Second}, // 30 was first seen at second 2
		{11, 60, 55, 0},
		{20, 60, 55, 9 * time.Second},
		{21, 55, 55, 0}, // the node that had 60 is gone
	} {
		if got := m.Observe(haNow.Add(time.Duration(step.second)*time.Second), step.cluster, step.applied); got != step.want {
			t.Errorf("second %d: %v, want %v", step.second, got, step.want)
		}
	}
}

func TestQuorumElsewhere(t *testing.T) {
	led := Report{State: NodeState{Logs: [2]LogState{{Leader: 3}}}}
	for name, tc := range map[string]struct {
		voters  []uint32
		reports map[uint32]Report
		want    bool
	}{
		"the only voter":           {voters: []uint32{1}},
		"no voter":                 {voters: []uint32{2}, want: true},
		"partitioned":              {voters: []uint32{1, 2, 3}, want: true},
		"a leaderless majority":    {voters: []uint32{1, 2, 3}, reports: map[uint32]Report{2: {}}},
		"a peer follows a leader":  {voters: []uint32{1, 2, 3}, reports: map[uint32]Report{2: led}, want: true},
		"a minority of two voters": {voters: []uint32{1, 2, 3, 4, 5}, reports: map[uint32]Report{2: {}}, want: true},
	} {
		if got := (Topology{Self: 1, Voters: [2][]uint32{tc.voters}, Reports: tc.reports}).QuorumElsewhere(); got != tc.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestFullLeaderYieldsToAnEarlierRelease(t *testing.T) {
	for pressure, moves := range []bool{false, true} {
		voters := []uint32{1, 2, 3}
		topology := Topology{Self: 1, Nodes: []cluster.Node{{ID: 1, Up: true}, {ID: 2, Up: true}, {ID: 3, Up: true}}, Voters: [2][]uint32{voters, voters},
			Reports: map[uint32]Report{1: {Node: 1, Links: map[uint32]heartbeat.Link{2: {Answers: true}, 3: {Answers: true}}, State: NodeState{Pressure: pressure}}}}
		if got := topology.ControlTransfer(nil); (got.To != 0) != moves {
			t.Errorf("with pressure %d: %+v", pressure, got)
		}
	}
}
