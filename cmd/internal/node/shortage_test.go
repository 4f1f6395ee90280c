package node

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/monitor"
)

func TestQuietNodeForgetsSlowCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m commitMeter
		commit := func(took time.Duration) {
			time.Sleep(took)
			m.observe(took)
		}

		for range 4 * commitWeight {
			commit(2 * time.Second)
		}
		if got := m.delay(); got < 1900*time.Millisecond {
			t.Errorf("after slow commits in a row: %v", got)
		}

		time.Sleep(3 * time.Second)
		commit(time.Millisecond)
		if got := m.delay(); got > time.Millisecond {
			t.Errorf("after a pause and a fast commit: %v", got)
		}
	})
}

func TestDiskPatienceEndsWhenAnotherNodeHasTime(t *testing.T) {
	var s shortage
	now := time.Now()
	for range 3 {
		s.meter.Observe(now, time.Second)
	}

	nodes := []cluster.Node{{ID: 1, Up: true}, {ID: 2, Up: true}}
	for otherDelay, want := range map[time.Duration]int{0: 1, time.Second: 16} {
		other := monitor.Report{State: monitor.NodeState{CPUDelay: otherDelay}}
		s.update(now, monitor.Topology{Self: 1, Nodes: nodes, Reports: map[uint32]monitor.Report{2: other}})
		if got := s.diskFactor(); got != want {
			t.Errorf("the other node waits %v for a processor: got %d, want %d", otherDelay, got, want)
		}
	}
}
