package monitor

import (
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
	"muster/monitor/health"
)

// Kinds of a Fault.
const (
	FaultNode   = "node-down"
	FaultLink   = "link-down"
	FaultDisk   = "disk-slow"
	FaultBehind = "node-behind"
	FaultStall  = "disk-stalled"
	FaultClock  = "clock-wrong"
	FaultCPU    = "cpu-shortage"
)

// Fault is a failure of a node, a network link, a disk or a clock, or a CPU shortage. All nodes that are connected to the cluster see the same
// faults.
type Fault struct {
	Kind  string   `json:"kind"`
	Nodes []string `json:"nodes"` // name of the affected node, or of both nodes for a broken link
	Text  string   `json:"text"`
}

// Alarm returns the fault as an alarm.
func (f Fault) Alarm() health.Alarm { return health.Lookup(f.Kind).Of(f.Nodes...).Alarm(f.Text) }

// NodeVerdict is the summary of a node's health that all administrative interfaces display.
type NodeVerdict struct {
	Ready  bool    `json:"ready"`            // clients should be sent to this node
	Reason string  `json:"reason,omitempty"` // why the node is not ready
	Faults []Fault `json:"faults,omitempty"` // faults anywhere in the cluster; the node can be ready despite them

	Unfit string `json:"-"` // link, disk, clock or replication problem that keeps the node from serving clients; set even if the Reason field shows another problem
}

// running reports whether a node's process is known to run.
func (t Topology) running(id uint32) bool {
	_, reports := t.Reports[id]
	return reports || t.Reports[t.Self].Links[id].Answers
}

// Faults lists the cluster's current node, link, disk, clock and replication faults. A node that no other node can reach
// counts as one fault, not one per link.
func (t Topology) Faults() (out []Fault) {
	for i, n := range t.Nodes {
		s, name := t.Reports[n.ID].State, []string{n.Name}
		switch {
		case t.running(n.ID):
		case !n.Up && n.Incarnation > 0:
			out = append(out, Fault{FaultNode, name, textFaultDown.Text(n.Name)})
		case n.Up && t.broken(t.Self, n.ID):
			out = append(out, Fault{FaultNode, name, textFaultUnreachable.Text(n.Name)})
		}
		if s.Behind != "" {
			out = append(out, Fault{FaultBehind, name, textFaultBehind.Text(n.Name, s.Behind)})
		}
		if s.Stalled {
			out = append(out, Fault{FaultStall, name, StalledText(n.Name)})
		}
		if s.Clock.State != ClockAgreed {
			out = append(out, Fault{FaultClock, name, s.Clock.Text(n.Name)})
		}
		if s.CPUDelay > 0 {
			out = append(out, shortageFault(n.Name, s.CPUDelay))
		}
		if s.SlowDisk > 0 {
			out = append(out, Fault{FaultDisk, name, SlowDiskText(n.Name, s.SlowDisk)})
		}
		for _, other := range t.Nodes[i+1:] {
			if t.running(n.ID) && t.running(other.ID) && t.broken(n.ID, other.ID) {
				out = append(out, Fault{FaultLink, []string{n.Name, other.Name}, LinkDownText(n.Name, other.Name)})
			}
		}
	}
	return out
}

// Split reports whether a broken network link keeps the given node out of service. That is the case if the node is
// running, is marked as down, and cannot reach some node that is in service. Split also returns the node with the given
// ID.
func (t Topology) Split(id uint32) (cluster.Node, bool) {
	n, _ := t.node(id)
	return n, !n.Up && t.running(id) && slices.ContainsFunc(t.Nodes, func(o cluster.Node) bool { return o.Up && t.running(o.ID) && t.broken(id, o.ID) })
}

// SlowDiskText returns the status message for a slow disk, given the duration of a recent write.
func SlowDiskText(node string, write time.Duration) string {
	return textFaultDisk.Text(node, write.Round(100*time.Millisecond).String())
}

// StalledText describes a stalled disk.
func StalledText(node string) string { return textFaultStall.Text(node) }

// LinkDownText describes a broken link.
func LinkDownText(a, b string) string { return textFaultLink.Text(a, b) }

// Disconnected returns a node that is in service but that this node cannot reach. This node then cannot serve that
// node's users. Brief interruptions do not count, so one of the following must hold:
//   - The link has never worked since this node started.
//   - The link has been down for so long that the leader should already have taken one of the two nodes out of service.
func (t Topology) Disconnected() (cluster.Node, bool) {
	me, _ := t.node(t.Self)
	for _, n := range t.Unreached() {
		failed := func(l heartbeat.Link) bool { return max(l.Silent, l.Unanswered) >= heartbeat.AnswerTimeout }
		own := t.Reports[t.Self].Links[n.ID]
		if !own.Reached && n.Incarnation < me.Incarnation || t.broken(t.Self, n.ID) && slices.ContainsFunc(t.ends(t.Self, n.ID), failed) {
			return n, true
		}
	}
	return cluster.Node{}, false
}
