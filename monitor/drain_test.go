package monitor

import (
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
)

// loaded returns a healthy cluster as its first node sees it.
func loaded(clients ...int) Topology {
	t := Topology{Self: 1, Reports: map[uint32]Report{}}
	for i, n := range clients {
		id := uint32(i + 1)
		t.Nodes = append(t.Nodes, cluster.Node{ID: id, Name: string(rune('a' + i)), Up: true, Software: "old", Incarnation: uint64(id)})
		t.Reports[id] = Report{Node: id, State: NodeState{Ready: true, Clients: n}}
	}
	return t
}

func (t Topology) change(id uint32, fn func(*NodeState)) {
	r := t.Reports[id]
	fn(&r.State)
	t.Reports[id] = r
}

func TestDrainQuota(t *testing.T) {
	topology := loaded(1000, 1000)
	if idle, busy, full := topology.DrainQuota(0), topology.DrainQuota(100), topology.DrainQuota(2*DrainWindow); idle != DrainWindow || busy != DrainWindow-100 || full != 0 {
		t.Errorf("quotas %d, %d, %d", idle, busy, full)
	}
	for name, state := range map[string]NodeState{"backlog": {Ready: true, Backlog: backlogLimit}, "not ready": {}} {
		topology.change(2, func(s *NodeState) { *s = state })
		if got := topology.DrainQuota(0); got != 0 {
			t.Errorf("%s: quota %d", name, got)
		}
	}
}

func TestRebalancer(t *testing.T) {
	for name, tc := range map[string]struct {
		clients   []int
		neverAway bool
		displaced int
		arrive    int // percent of the moved clients that reach the returned node; the others come back
		during    func(Topology)
		least     int
		most      int
	}{
		"down to the mean":             {clients: []int{1500, 1500, 0}, displaced: 5000, arrive: 100, least: 500, most: 500},
		"DNS round robin":              {clients: []int{1500, 1500, 0}, displaced: 5000, arrive: 33, least: 1400, most: 1600},
		"clients return to this node":  {clients: []int{1500, 1500, 0}, displaced: 5000, least: probeMoves, most: probeMoves + rebalanceWindow},
		"only displaced clients":       {clients: []int{1500, 1500, 0}, displaced: 60, arrive: 100, least: 60, most: 60},
		"an imbalance without a cause": {clients: []int{1500, 1500, 0}, displaced: 5000, arrive: 100, neverAway: true},
		"few clients":                  {clients: []int{60, 60, 0}, displaced: 60, arrive: 100},
		"another node drains": {clients: []int{1500, 1500, 0}, displaced: 5000, arrive: 100,
			during: func(t Topology) { t.change(2, func(s *NodeState) { s.Draining, s.Ready = true, false }) }},
		"the fallback is pending": {clients: []int{1500, 1500, 0}, displaced: 5000, arrive: 100,
			during: func(t Topology) { t.Nodes[2].Failover = &cluster.Failover{} }},
	} {
		var b Rebalancer
		topology, now, moved, arrived := loaded(tc.clients...), time.Now(), 0, 0
		move := func(limit int) int {
			n := min(limit, tc.displaced-moved)
			moved += n
			gain := moved*tc.arrive/100 - arrived
			arrived += gain
			topology.change(1, func(s *NodeState) { s.Clients -= gain })
			topology.change(3, func(s *NodeState) { s.Clients += gain })
			return n
		}
		topology.Nodes[2].Up = tc.neverAway
		b.Step(topology, 0, now, move)
		if topology.Nodes[2].Up = true; tc.during != nil {
			tc.during(topology)
		}
		for range 1000 {
			now = now.Add(heartbeat.Interval)
			b.Step(topology, 0, now, move)
		}
		if moved < tc.least || moved > tc.most {
			t.Errorf("%s: moved %d clients, want %d to %d", name, moved, tc.least, tc.most)
		}
		if tc.during == nil && len(b.targets) > 0 {
			t.Errorf("%s: the rebalancing has not ended", name)
		}
	}
}

func TestRebalancingOutlastsAnUnreadyTarget(t *testing.T) {
	var b Rebalancer
	topology := loaded(1400, 1500, 100)
	step := func() (moved int) {
		b.Step(topology, 0, time.Now(), func(limit int) int {
			moved = limit
			return limit
		})
		return moved
	}
	topology.Nodes[2].Up = false
	step()
	topology.Nodes[2].Up = true

	for range probeMoves/rebalanceWindow - 1 { // the next step uses up the probe
		step()
	}
	for i, ready := range []bool{true, false, true} {
		topology.change(3, func(s *NodeState) { s.Ready = ready })
		if moved := step(); (moved > 0) != ready {
			t.Errorf("step %d moved %d clients; the target is ready: %t", i, moved, ready)
		}
	}
}

func TestAwaitsReadiness(t *testing.T) {
	topology := loaded(1000, 1000)
	for name, state := range map[string]NodeState{
		"electing": {}, "ready": {Ready: true}, "closed": {Closed: true}, "draining": {Draining: true}, "stopping": {Leaving: true},
	} {
		topology.change(2, func(s *NodeState) { *s = state })
		if got := topology.AwaitsReadiness(); got != (name == "electing") {
			t.Errorf("the other node is %s: %t", name, got)
		}
	}

	delete(topology.Reports, 2)
	if topology.AwaitsReadiness() {
		t.Error("a silent node is awaited")
	}
}
