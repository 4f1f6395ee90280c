package monitor

import (
	"slices"

	"muster/fsm/cluster"
)

// Nodes in service forward stanzas directly to each other. Each of them must therefore reach all the others and the
// Raft leader, and must be able to write to the logs. If a node fails these conditions, the control log's leader marks
// it as down. The node stays down until it meets them again (see Topology.Unreached).

// The reasons for which the leader declares a node down. These texts appear in the log event node_silent.
const (
	CauseRefused = "connection refused"
	CauseSilent  = "no heartbeat"
	CauseLink    = "broken link"
	CauseBehind  = "behind in replication"
	CauseStalled = "stalled disk"
	CauseClock   = "wrong clock"
)

// Withdrawal is a decision to declare a node down.
type Withdrawal struct {
	Node  cluster.Node
	Cause string
}

// ForSlowness reports whether a withdrawal may be due to a CPU shortage of that node or this one.
func (t Topology) ForSlowness(w Withdrawal) bool {
	ambiguous := w.Cause == CauseSilent || w.Cause == CauseLink || w.Cause == CauseBehind
	return ambiguous && t.Reports[t.Self].Links[w.Node.ID].Patience > 1
}

// Failed returns the nodes that are marked as up but that no node can reach any more. At least one voter besides this
// node must confirm the loss of contact.
func (t Topology) Failed() (out []Withdrawal) {
	for _, n := range t.Nodes {
		confirms := func(id uint32) bool { return id != t.Self && slices.Contains(t.Voters[ControlLog], id) }
		if !n.Up || !slices.ContainsFunc(t.lostBy(n.ID), confirms) {
			continue
		}
		cause := CauseSilent
		if t.Reports[t.Self].Links[n.ID].Refused {
			cause = CauseRefused
		}
		out = append(out, Withdrawal{n, cause})
	}
	return out
}

// Withdrawals returns the nodes that this node, as the leader, should declare down because of a broken link or
// because they are unfit.
func (t Topology) Withdrawals() (out []Withdrawal) {
	if !t.impaired() {
		return nil
	}
	keep := t.bestSet(t.Self).nodes
	for _, n := range t.Nodes {
		switch {
		case !n.Up || slices.Contains(keep, n.ID):
		case t.broken(t.Self, n.ID):
			out = append(out, Withdrawal{n, CauseLink})
		case n.Witness:
		case t.unfit(n.ID) != "" && len(keep) > 0:
			out = append(out, Withdrawal{n, t.unfit(n.ID)})
		case slices.ContainsFunc(keep, func(id uint32) bool { return t.broken(id, n.ID) }):
			out = append(out, Withdrawal{n, CauseLink})
		}
	}
	return out
}

// Unreached returns the nodes in service that have not answered this node within the last second.
func (t Topology) Unreached() (out []cluster.Node) {
	if me, _ := t.node(t.Self); me.Witness {
		return nil // a witness only needs to reach the leader
	}
	for _, n := range t.Nodes {
		if n.ID != t.Self && n.Up && !n.Witness && !t.linked(t.Self, n.ID) {
			out = append(out, n)
		}
	}
	return out
}

// unfit returns why a node cannot serve, according to its own report; "" if it can.
func (t Topology) unfit(id uint32) string {
	switch s := t.Reports[id].State; {
	case slices.Contains(t.Started, id):
	case s.Stalled:
		return CauseStalled
	case s.Clock.State == ClockWrong:
		return CauseClock
	case s.Behind != "" && !s.Excused:
		return CauseBehind
	}
	return ""
}

// impaired reports whether any node in service is unfit, or has a broken link to this node or to
// another node in service.
func (t Topology) impaired() bool {
	for _, a := range t.Nodes {
		conflicts := func(b cluster.Node) bool { return (b.Up || b.ID == t.Self) && t.broken(a.ID, b.ID) }
		if a.Up && (t.unfit(a.ID) != "" || slices.ContainsFunc(t.Nodes, conflicts)) {
			return true
		}
	}
	return false
}

// servingSet is a candidate set of nodes to keep in service, with the counts used to rank it against other sets.
type servingSet struct {
	nodes    []uint32
	stranded int // number of users that no node in the set would serve
	open     int // number of nodes in the set that accept clients and are not behind
	homes    int // number of nodes in the set that are not failed over
}

func (s servingSet) rank() []int {
	return []int{s.stranded, -s.open, -len(s.nodes), -s.homes}
}

// bestSet chooses the nodes that should stay in service if the given node is the Raft leader. The candidates are the
// nodes that this leader can reach. bestSet returns the best subset in which all nodes can reach each other.
//
// If every such subset would leave additional users without service, bestSet returns all candidates instead. Those with
// a broken link then report that they are not ready.
func (t Topology) bestSet(leader uint32) servingSet {
	var candidates []cluster.Node
	for _, n := range t.Nodes {
		if n.Up && !n.Witness && t.unfit(n.ID) == "" && (t.linked(leader, n.ID) || slices.Contains(t.Started, n.ID)) {
			candidates = append(candidates, n)
		}
	}
	all := t.setOf(candidates, 1<<len(candidates)-1)
	var best servingSet
	for mask := 1; mask < 1<<len(candidates); mask++ { // try every subset of the at most cluster.MaxNodes candidates; lower IDs win a tie
		if !t.connected(candidates, mask) {
			continue
		}
		if s := t.setOf(candidates, mask); best.nodes == nil || slices.Compare(s.rank(), best.rank()) < 0 {
			best = s
		}
	}
	if best.nodes == nil || best.stranded > all.stranded {
		return all
	}
	return best
}

func (t Topology) connected(nodes []cluster.Node, mask int) bool {
	for i, a := range nodes {
		for j, b := range nodes[:i] {
			started := slices.Contains(t.Started, a.ID) || slices.Contains(t.Started, b.ID)
			if mask>>i&1 == 1 && mask>>j&1 == 1 && !started && !t.linked(a.ID, b.ID) {
				return false
			}
		}
	}
	return true
}

func (t Topology) setOf(nodes []cluster.Node, mask int) (s servingSet) {
	for i, n := range nodes {
		if mask>>i&1 == 0 {
			continue
		}
		s.nodes = append(s.nodes, n.ID)
		if t.Reports[n.ID].State.open() {
			s.open++
		}
		if n.Failover == nil {
			s.homes++
		}
	}
	s.stranded = t.Stranded(s.nodes)
	return s
}
