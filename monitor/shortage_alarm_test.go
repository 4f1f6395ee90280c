package monitor

import (
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
)

func TestWaveringShortageIsReportedOnce(t *testing.T) {
	var m ShortageMeter
	now, raised, patient := time.Unix(1e9, 0), 0, 0
	observe := func(samples int, gap, delay time.Duration) {
		for range samples {
			now = now.Add(gap)
			was := m.Reported(now)
			m.Observe(now, delay)
			now = now.Add(delay)
			if was == 0 && m.Reported(now) > 0 {
				raised++
			}
		}
	}

	for range 5 {
		observe(5, time.Second, 300*time.Millisecond)
		observe(20, 3*time.Second, lateDelay)
		observe(60, 2*time.Second, 30*time.Millisecond)
		patient += m.Patience(now, Topology{})
		observe(10, time.Second, 8*time.Second)
	}
	if raised != 1 || patient != 0 {
		t.Errorf("reported %d times; patience after weak signs: %d", raised, patient)
	}

	observe(4, 10*time.Second, lateDelay)
	if m.Reported(now) != 0 {
		t.Error("isolated delays sustain the shortage")
	}
}

func TestShortageOutlastsMissingHeartbeats(t *testing.T) {
	var m ShortageMemory
	silent := Topology{Nodes: make([]cluster.Node, 1)}
	reporting := func(delay time.Duration) Topology {
		reports := map[uint32]heartbeat.Report[NodeState]{0: {State: NodeState{CPUDelay: delay}}}
		return Topology{Nodes: silent.Nodes, Reports: reports}
	}

	now := time.Unix(1e9, 0)
	for i, step := range []struct {
		topology Topology
		faults   int
	}{{reporting(time.Second), 0}, {silent, 1}, {silent, 1}, {silent, 0}, {reporting(time.Second), 0}, {reporting(0), 0}, {silent, 0}} {
		now = now.Add(shortageSilence / 3)
		if got := m.Silent(now, step.topology); len(got) != step.faults {
			t.Errorf("step %d: %v", i, got)
		}
	}
}
