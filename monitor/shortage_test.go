package monitor

import (
	"testing"
	"time"

	"muster/fsm/cluster"
)

func TestShortageNeedsRepeatedDelays(t *testing.T) {
	for name, tc := range map[string]struct {
		delay, gap time.Duration
		samples    int
		short      bool
	}{
		"short delays":     {90 * time.Millisecond, 200 * time.Millisecond, 100, false},
		"a few delays":     {lateDelay, 200 * time.Millisecond, 7, false},
		"constant delays":  {lateDelay, 200 * time.Millisecond, 8, true},
		"one pause":        {20 * time.Second, 0, 1, false},
		"rare delays":      {time.Second, 10 * time.Second, 100, false},
		"repeated delays":  {300 * time.Millisecond, 200 * time.Millisecond, 3, true},
		"very long delays": {2 * time.Second, 200 * time.Millisecond, 3, true},
	} {
		var m ShortageMeter
		now := time.Unix(1e9, 0)
		for range tc.samples {
			now = now.Add(tc.gap)
			m.Observe(now, tc.delay)
			now = now.Add(tc.delay)
		}
		if got := m.Delay(now); (got == tc.delay) != tc.short || m.Delay(now.Add(ShortageHold)) != 0 {
			t.Errorf("%s: the delay is %v", name, got)
		}
	}
}

func TestPatienceGrows(t *testing.T) {
	var m ShortageMeter
	now := time.Unix(1e9, 0)
	alone := Topology{Self: 1, Nodes: []cluster.Node{{ID: 1, Up: true}, {ID: 2}}}
	want := func(what string, view Topology, factor int) {
		t.Helper()
		if got := m.Patience(now, view); got != factor {
			t.Errorf("%s: %d instead of %d", what, got, factor)
		}
	}
	starve := func() {
		for range lateSamples {
			m.Observe(now, lateTotal)
		}
	}
	m.Withdrawn(now)
	want("no shortage", alone, 0)
	starve()
	want("shortage", alone, 4)
	withdrawn := alone
	withdrawn.Reports = map[uint32]Report{2: {Patience: 4}}
	want("another slow node is withdrawn", withdrawn, 16)
	for _, factor := range []int{8, 16, 16} {
		m.Withdrawn(now)
		want("withdrawn", alone, factor)
	}
	now = now.Add(withdrawalMemory + time.Second)
	starve()
	want("a later shortage", alone, 4)
}

func TestSlowNodeKeepsItsClients(t *testing.T) {
	for _, tc := range []struct {
		own, other int
		grace      time.Duration
	}{{0, 0, SuspendAfter}, {0, 4, SuspendAfter}, {4, 0, 15 * time.Second}, {4, 4, 2 * time.Minute}} {
		view := Topology{Self: 1, Reports: map[uint32]Report{1: {Patience: tc.own}, 2: {Patience: tc.other, State: NodeState{Ready: true}}}}
		if got := view.ClientGrace(); got != tc.grace {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}

func TestSlowLeaderIsNotLedElsewhere(t *testing.T) {
	for leader, want := range map[uint32]bool{0: false, 1: false, 2: true, 3: true} {
		other := NodeState{Ready: true}
		other.Logs[ControlLog].Leader = leader
		view := Topology{Self: 1, Reports: map[uint32]Report{2: {State: other}}}
		if got := view.LedElsewhere(time.Second); got != want {
			t.Errorf("node 2 follows %d: got %v, want %v", leader, got, want)
		}
	}
}

func TestCongestionPrecedesAShortage(t *testing.T) {
	var m ShortageMeter
	now := time.Now()
	observe := func(delay time.Duration) {
		for range 15 {
			now = now.Add(200 * time.Millisecond)
			m.Observe(now, delay)
		}
	}

	observe(90 * time.Millisecond)
	if got := m.Congestion(0); got < 1.5 || m.Delay(now) != 0 {
		t.Errorf("congestion %v, shortage %v", got, m.Delay(now))
	}

	m.Observe(now, time.Hour)
	observe(time.Millisecond)
	if idle, slow := m.Congestion(0), m.Congestion(2*time.Second); idle != 1 || slow != 4 {
		t.Errorf("congestion %v after a pause, and %v with slow commits", idle, slow)
	}
}

func TestPatienceIsHighestWhenNoNodeHasTimeToSpare(t *testing.T) {
	var meter ShortageMeter
	now := time.Now()
	for range lateSamples {
		meter.Observe(now, lateTotal)
	}

	short := func(s *NodeState) { s.CPUDelay = lateDelay }
	for _, tc := range []struct {
		name   string
		change func(*mesh)
		want   int
	}{
		{"one node has time", func(m *mesh) { m.state(2, short) }, firstPatience},
		{"all are short", func(m *mesh) { m.state(2, short); m.state(3, short) }, maxPatience},
		{"the third is down", func(m *mesh) { m.state(2, short); m.Nodes[2].Up = false }, maxPatience},
		{"the third is a witness", func(m *mesh) { m.state(2, short); m.Nodes[2].Witness = true }, maxPatience},
		{"partitioned", func(m *mesh) { delete(m.Reports, 2); delete(m.Reports, 3) }, firstPatience},
	} {
		m := healthyMesh(3)
		tc.change(m)
		if got := meter.Patience(now, m.Topology); got != tc.want {
			t.Errorf("%s: %d, want %d", tc.name, got, tc.want)
		}
	}
}

func TestLagExcuse(t *testing.T) {
	var excuse LagExcuse
	began := time.Now()
	for _, step := range []struct {
		name              string
		at, lag, patience int // seconds, and the factor
		want              bool
	}{
		{"no shortage", 0, 10, 1, false},
		{"a shortage", 1, 11, 4, true},
		{"more than it explains", 30, 40, 4, false},
		{"all nodes are short", 31, 41, 16, true},
		{"the shortage has eased", 100, 90, 4, true},
		{"a lesser shortage does not renew the higher limit", 192, 90, 4, false},
		{"it has ended", 231, 30, 1, true},
		{"the node does not catch up", 233, 30, 1, false},
		{"another shortage", 300, 20, 16, true},
		{"caught up", 310, 0, 1, false},
		{"behind for another reason", 330, 10, 1, false},
	} {
		lag := time.Duration(step.lag) * time.Second
		excused := excuse.Observe(began.Add(time.Duration(step.at)*time.Second), lag, step.patience)
		if excused != step.want {
			t.Errorf("%s: excused is %v", step.name, excused)
		}

		view := Topology{Reports: map[uint32]Report{2: {State: NodeState{Behind: "behind", Lag: lag, Excused: excused}}}}
		if stays := view.unfit(2) == ""; stays != step.want {
			t.Errorf("%s: stays in service is %v", step.name, stays)
		}
	}
}

func TestOnlyAnUnexcusedControlLogLagEndsLogins(t *testing.T) {
	for name, c := range map[string]struct {
		log                        LogID
		patience                   int
		ready, overridden, outdate bool
	}{
		"control log":           {log: ControlLog, ready: true, outdate: true},
		"message log":           {log: MessageLog, ready: true},
		"excused":               {log: ControlLog, ready: true, patience: firstPatience},
		"no other node is able": {log: ControlLog},
		"overridden":            {log: ControlLog, ready: true, overridden: true},
	} {
		view := Topology{Self: 1, Reports: map[uint32]Report{1: {Patience: c.patience}, 2: {State: NodeState{Ready: c.ready}}}}
		var logs [2]LogProgress
		logs[c.log].Highest = 1

		var judge LagJudge
		began := time.Now()
		judge.Observe(began, view, logs, c.overridden)
		got := judge.Observe(began.Add(BehindLag), view, logs, c.overridden)
		if got.Outdated != c.outdate || got.Behind == c.overridden || got.Lag != BehindLag {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestOldReportShowsNoLeader(t *testing.T) {
	other := NodeState{Ready: true}
	other.Logs[ControlLog].Leader = 2
	view := Topology{Self: 1, Reports: map[uint32]Report{2: {State: other, Age: 7 * time.Second, Patience: maxPatience}}}
	if view.LedElsewhere(4 * time.Second) {
		t.Error("a report from before the loss of the leader closes the client ports")
	}
	if !view.LedElsewhere(8 * time.Second) {
		t.Error("a late report from after that loss leaves them open")
	}
}

func TestOnlyOwnAndLeadersShortageExcusesLag(t *testing.T) {
	for short, want := range map[uint32]int{1: firstPatience, 2: firstPatience, 3: 1} {
		m := healthyMesh(3)
		m.Self = 2
		report := m.Reports[short]
		report.Patience = firstPatience
		m.Reports[short] = report

		if got := m.ReplicationPatience(); got != want {
			t.Errorf("node %d is short of CPU time: got %d, want %d", short, got, want)
		}
	}
}
