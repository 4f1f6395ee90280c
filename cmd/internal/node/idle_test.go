package node

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/edges/xmpp"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/monitor"
)

// idleAllocations is the budget of three idle nodes for a minute. Unlike CPU time, the count does not depend on the machine.
const idleAllocations = 780_000

// raceDetector reports whether the race detector is on, which empties sync.Pools at random.
func raceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// completeCluster returns three ready nodes with all features and edges.
func completeCluster(t *testing.T) (all []*machine) {
	for i := range 3 {
		m := newMachine(t, fmt.Sprint("n", i+1))
		m.host.Open = nodetest.With(Open, func(o *Options) {
			o.Features, o.Edges, o.NoAdmin = modules.Features("test"), modules.Edges(), true
		})
		if i == 0 {
			nodetest.Init(t, *m.conf, nodetest.Domain)
			m.boot()
		} else {
			all[0].admitMachine(m)
		}
		nodetest.AwaitReady(t, m.Node)
		all = append(all, m)
	}
	return all
}

// TestIdleClusterSleeps fails if new polling exceeds the budget; -memprofile shows where. It also checks that one change
// still wakes the monitor and the sleeping jobs of every node.
func TestIdleClusterSleeps(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		all := completeCluster(t)
		time.Sleep(15 * time.Second)

		const span = 20 * time.Second
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		time.Sleep(span)
		runtime.ReadMemStats(&after)
		count := (after.Mallocs - before.Mallocs) * uint64(time.Minute/span)
		t.Logf("%d allocations a minute", count)
		if count > idleAllocations && !raceDetector() {
			t.Errorf("the budget is %d", idleAllocations)
		}

		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + 10100*time.Millisecond))) // between all safety polls
		lastStep := func(m *machine) time.Time { return m.Router().Jobs().Status("backups/restore-points").LastSuccess }
		for _, m := range all {
			if slept := time.Since(lastStep(m)); slept < 10*time.Second {
				t.Errorf("%s: without backups, their job ran %v ago", m.conf.Name, slept)
			}
		}

		changed := time.Now()
		all[0].must(config.SetEntry("log.level", "info", 0))
		all[0].must(cluster.ServiceEntry(all[2].identity.NodeID, xmpp.ServiceName, true))
		time.Sleep(time.Until(changed.Add(time.Second)))
		for _, m := range all {
			if lastStep(m).Before(changed) {
				t.Errorf("%s: a change of a setting did not wake the job", m.conf.Name)
			}
		}
		for _, s := range all[2].Runner().Report() {
			if s.Name == xmpp.ServiceName && s.State == monitor.Started {
				t.Error("the order to stop a service did not wake the monitor")
			}
		}
	})
}
