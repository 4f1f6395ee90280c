package replication

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestStalledDiskRestartsTheProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, slow := slowCluster(t, 1)
		c.settle(1)
		n := c.nodes[1]
		status := make(chan int, 4)
		n.cfg.Exit = func(s int, _ string) { status <- s }
		block := make(chan struct{})
		slow.set(block, nil)
		start := time.Now()
		go func() { _, _ = n.Propose(context.Background(), put("a", "1")) }()
		time.Sleep(2900 * time.Millisecond)
		if got := n.recorded(&n.troubles); len(got) != 0 {
			t.Errorf("unhealthy after 2.9 s: %q", got)
		}
		time.Sleep(200 * time.Millisecond)
		if got := n.Status().Reason; !strings.Contains(got, "stalled") || n.Stalled() {
			t.Errorf("after 3.1 s the status says %q, silent %v", got, n.Stalled())
		}
		time.Sleep(2 * time.Second)
		if !n.Stalled() {
			t.Error("not silent after 5.1 s")
		}
		if got := <-status; got != RestartStatus || time.Since(start).Round(time.Second) != 15*time.Minute {
			t.Errorf("exit status %d after %v", got, time.Since(start))
		}
		close(block)
		slow.set(nil, nil)
	})
}

// TestStalledLeaderIsReplacedAndReturns checks that proposals forwarded to a leader with a stalled disk succeed with the
// next leader, and that the first one rejoins without a restart.
func TestStalledLeaderIsReplacedAndReturns(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, slow := slowCluster(t, 3)
		first := c.makeLeader(1)
		block := make(chan struct{})
		slow.set(block, nil)
		const proposals = 30
		done := make(chan error, proposals)
		for i := range proposals {
			go func() {
				_, err := c.nodes[uint32(2+i%2)].Propose(t.Context(), put(fmt.Sprint("a", i), "1"))
				done <- err
			}()
			time.Sleep(50 * time.Millisecond)
		}
		for range proposals {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		time.Sleep(10 * time.Minute)
		close(block)
		slow.set(nil, nil)
		ended := time.Now()
		first.must("b", "2")
		if took := time.Since(ended); took > 5*time.Second || first.get("a29") != "1" || first.Stalled() {
			t.Errorf("after %v: a29=%q, silent %v", took, first.get("a29"), first.Stalled())
		}
		if exits := first.recorded(&first.exits); len(exits) != 0 {
			t.Errorf("exits: %q", exits)
		}
	})
}

// A write that only waits for a processor must not take its node out of replication, and a hung one still must.
func TestCPUShortageIsNoStall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var patience atomic.Int64
		patience.Store(16)
		w := &watchdog{timing: defaultTiming, problems: &problemSet{}, silence: func(bool) {},
			patience: func() int { return int(patience.Load()) }}

		done := w.guard("the log")
		time.Sleep(79 * time.Second)
		if w.stalled.Load() {
			t.Error("stalled after 79 s of a shortage")
		}
		time.Sleep(2 * time.Second)
		if !w.stalled.Load() {
			t.Error("not stalled after 81 s of a shortage")
		}
		done()

		defer w.guard("the log")()
		time.Sleep(16 * time.Second)
		patience.Store(1)
		time.Sleep(4500 * time.Millisecond)
		if !w.stalled.Load() {
			t.Error("not stalled 4.5 s after the shortage")
		}
	})
}
