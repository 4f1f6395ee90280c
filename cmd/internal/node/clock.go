package node

import (
	"context"
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/network/heartbeat"
	"muster/internal/process/pause"
	"muster/monitor"
)

// clockMemory is how long a silent node's clock still counts, so that a restart does not change the majority.
const clockMemory = time.Minute

var errClocksUnknown = fault.New(fault.NoQuorum, "node.clock", "", "this node has not compared its clock with a quorum yet; wait until most nodes are running")

// readClocks stores the readings of the other nodes' clocks for judgeClock. Old readings count only while the recent
// ones cover no quorum, because a partitioned node must still notice a step of its own clock.
func (n *Node) readClocks() {
	all, links, voters := n.detector.Clocks(), n.detector.Links(), n.group.Voters()
	recent := slices.DeleteFunc(slices.Clone(all), func(r heartbeat.Reading) bool { return time.Since(r.At) > clockMemory })
	for _, readings := range [][]heartbeat.Reading{recent, all} {
		covered := 0
		for _, id := range voters {
			of := func(r heartbeat.Reading) bool { return r.Node == id }
			clockless := links[id].Reached && !slices.ContainsFunc(all, of) // it runs an earlier release
			if id == n.identity.NodeID || clockless || slices.ContainsFunc(readings, of) {
				covered++
			}
		}
		if 2*covered > len(voters) {
			n.standing.clocks.Store(&readings)
			return
		}
	}
}

// judgeClock compares a time of this node's clock with the others' clocks; false if it has not read enough of them.
func (n *Node) judgeClock(now time.Time) (monitor.ClockVerdict, bool) {
	readings := n.standing.clocks.Load()
	if readings == nil {
		return monitor.ClockVerdict{}, false
	}
	others := make([]time.Duration, 0, cluster.MaxNodes)
	for _, r := range *readings {
		others = append(others, r.Ahead(now))
	}
	return monitor.JudgeClock(others, n.machine.Clock().Now.Sub(now)), true
}

func (n *Node) clockVerdict() monitor.ClockVerdict {
	v, _ := n.judgeClock(time.Now())
	return v
}

// wrongClock says how far this node's clock is from the majority's; "" if there is no such majority.
func (n *Node) wrongClock() string {
	if v := n.clockVerdict(); v.State == monitor.ClockWrong {
		return v.Text(n.identity.Name)
	}
	return ""
}

// clusterTime implements replication.Config.Now.
func (n *Node) clusterTime() (time.Time, error) {
	if n.standing.clocks.Load() == nil && n.opened.Load() {
		n.readClocks() // do not wait for the next heartbeat
	}
	now := time.Now()
	switch v, known := n.judgeClock(now); {
	case !known:
		return now, errClocksUnknown
	case v.State == monitor.ClockWrong:
		return now, fault.New(fault.Unavailable, "node.clock", "", "this node is rejecting new messages and changes: "+v.Text(n.identity.Name))
	default:
		return now.Add(-v.Error), nil
	}
}

// awaitClock returns when this node's clock is not known to be wrong.
func (n *Node) awaitClock(ctx context.Context) (err error) {
	for err == nil && n.wrongClock() != "" {
		err = pause.For(ctx, heartbeat.Interval)
	}
	return err
}
