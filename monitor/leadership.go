package monitor

import (
	"slices"

	"muster/fsm/cluster"
)

// One node should lead both Raft logs. Every node in service must reach both leaders, so a shared leader means that
// each node depends on only one link. The control log's leader picks that node, and the message log's leader then
// transfers leadership to it.

// Transfer is a decision to transfer a log's leadership to another node. The zero value means no transfer.
type Transfer struct {
	To     uint32
	Reason string
}

// handicaps rates how unsuitable a node is as Raft leader. Each element scores one drawback, such as a slow disk, and
// is 0 if the node does not have it. The most serious drawback comes first (see handicapReasons).
type handicaps [8]int

var handicapReasons = [len(handicaps{})]string{
	"this node's disk is stalled", "this node's clock is wrong",
	"this node is leaving", "this node is a witness", "this node is behind in replication", "this node lacks disk space or its data differs", "this node's disk is slow", ""}

func flag(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (t Topology) handicaps(id uint32) handicaps {
	n, member := t.node(id)
	r, reports := t.Reports[id]
	s := r.State
	return handicaps{flag(s.Stalled), flag(s.Clock.State == ClockWrong), flag(s.Leaving || !member), flag(n.Witness), flag(s.Behind != ""), s.Pressure, flag(s.SlowDisk > 0), flag(!reports)}
}

func (h handicaps) compare(o handicaps) int { return slices.Compare(h[:], o[:]) }

// against compares two nodes as Raft leaders. It describes the most serious drawback in which the receiver scores worse
// than the argument. It returns "" if there is none.
func (h handicaps) against(o handicaps) string {
	for i := range h {
		if h[i] > o[i] {
			return handicapReasons[i]
		}
	}
	return ""
}

// canLead reports whether a node is a voter of the given log and can reach a quorum of its voters.
func (t Topology) canLead(log LogID, id uint32) bool {
	return slices.Contains(t.Voters[log], id) && t.isQuorum(log, func(v uint32) bool { return t.linked(id, v) })
}

// successors returns the nodes to which this one can transfer a log's leadership now.
func (t Topology) successors(log LogID, avoid []uint32) (out []uint32) {
	for _, r := range t.Reports {
		if r.State.Logs[log].Term > t.Reports[t.Self].State.Logs[log].Term {
			return nil // another node has seen a newer Raft term, so this node is no longer the leader
		}
	}
	quick := func(id uint32) bool {
		s := t.Reports[id].State
		return s.Write <= electableWrite && !s.Stalled && !s.Logs[log].Abstains
	}
	maxLag := CaughtUpLag
	if self, _ := t.node(t.Self); self.Witness && log == ControlLog && t.impaired() {
		// Accept candidates with more replication lag than usual. A candidate may be lagging only because it cannot
		// reach the message log's leader. It then cannot catch up until it leads both Raft logs itself.
		maxLag = BehindLag
	}
	for _, n := range t.Nodes {
		s := t.Reports[n.ID].State
		// A leadership transfer starts an election, so the candidate and a quorum of voters must have fast disks. With
		// slow disks, for example on shared storage, the election could delay writes far more than keeping the current
		// leader would.
		electable := quick(n.ID) && t.isQuorum(log, func(v uint32) bool { return quick(v) && t.linked(n.ID, v) })
		if n.ID != t.Self && electable && slices.Contains(t.Voters[log], n.ID) && !slices.Contains(avoid, n.ID) && t.linked(t.Self, n.ID) && !s.Leaving && s.Lag < maxLag {
			out = append(out, n.ID)
		}
	}
	return out
}

// ControlTransfer decides whether this node, the control log's leader, should transfer leadership. avoid lists the
// nodes to which a transfer recently failed.
func (t Topology) ControlTransfer(avoid []uint32) Transfer {
	impaired := t.impaired()
	rank := func(id uint32) []int {
		h := t.handicaps(id)
		r := append(h[:], flag(!slices.Contains(t.Voters[MessageLog], id)))
		if impaired {
			s := t.bestSet(id)
			r = append(r, flag(!t.canLead(MessageLog, id)), s.stranded, -s.open, -len(s.nodes))
		}
		return r
	}
	best, bestRank := t.Self, rank(t.Self)
	for _, id := range t.successors(ControlLog, avoid) {
		if r := rank(id); slices.Compare(r, bestRank) < 0 {
			best, bestRank = id, r
		}
	}
	if best == t.Self && impaired && t.bestSet(t.Self).open == 0 { // no better leader is directly reachable, yet no node can accept clients while this node leads
		return t.viaWitness(avoid)
	}
	switch reason := t.handicaps(t.Self).against(t.handicaps(best)); {
	case best == t.Self:
		return Transfer{}
	case reason != "":
		return Transfer{best, reason}
	case !slices.Contains(t.Voters[MessageLog], t.Self):
		return Transfer{best, "this node has no vote in the message log"}
	}
	return Transfer{best, "more nodes can serve clients with the other node as the leader"}
}

// viaWitness plans to hand over Raft leadership in two hops, through a witness (a node that votes but serves no
// clients). The witness must be able to reach a node that is in service and accepts clients. This function plans the
// first hop. The witness itself then passes leadership on to such a node.
func (t Topology) viaWitness(avoid []uint32) Transfer {
	for _, id := range t.successors(ControlLog, avoid) {
		takesClients := func(n cluster.Node) bool {
			return n.Up && !n.Witness && t.linked(id, n.ID) && t.Reports[n.ID].State.open() && t.handicaps(n.ID).compare(t.handicaps(t.Self)) <= 0
		}
		if witness, _ := t.node(id); witness.Witness && slices.ContainsFunc(t.Nodes, takesClients) {
			return Transfer{id, "this node takes no clients, and only the witness reaches one that does"}
		}
	}
	return Transfer{}
}

// ControlLeader returns the control log's leader in the latest term that any node reports; 0 if there is none.
func (t Topology) ControlLeader() uint32 {
	var latest LogState
	for _, n := range t.Nodes {
		if l := t.Reports[n.ID].State.Logs[ControlLog]; l.Term > latest.Term || l.Term == latest.Term && latest.Leader == 0 {
			latest = l
		}
	}
	return latest.Leader
}

// MessageTransfer decides whether this node, the message log's leader, should transfer leadership. The control argument
// is the ID of the control log's leader, or 0 if there is none.
func (t Topology) MessageTransfer(control uint32, avoid []uint32) Transfer {
	const follow = "the control log is led there"
	own, successors := t.handicaps(t.Self), t.successors(MessageLog, avoid)
	_, reports := t.Reports[control]
	if control != t.Self && reports && t.canLead(MessageLog, control) && t.handicaps(control).compare(own) <= 0 {
		if slices.Contains(successors, control) {
			return Transfer{control, follow}
		}
		// The control log's leader should also lead the message log. If this node's link to it is broken, hand
		// leadership to a voter that can reach it. That voter then passes leadership on.
		via := slices.IndexFunc(successors, func(id uint32) bool { _, ok := t.Reports[id]; return ok && t.linked(id, control) })
		if via >= 0 && t.broken(t.Self, control) {
			return Transfer{successors[via], "it reaches the control log's leader, and this node does not"}
		}
	}
	successors = slices.DeleteFunc(successors, func(id uint32) bool { return !t.linked(id, control) })
	if len(successors) == 0 || control == t.Self && t.ControlTransfer(avoid).To != 0 {
		return Transfer{} // keep leading: either no node can take over, or this node must hand over the control log's leadership first
	}
	best := slices.MinFunc(successors, func(a, b uint32) int { return t.handicaps(a).compare(t.handicaps(b)) })
	if t.handicaps(best).compare(own) >= 0 {
		return Transfer{}
	}
	return Transfer{best, own.against(t.handicaps(best))}
}
