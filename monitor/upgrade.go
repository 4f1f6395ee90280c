package monitor

import (
	"cmp"
	"slices"
	"time"

	"muster/fsm/cluster"
)

// UpgradePlan says which node to upgrade next, and which nodes can be stopped now.
type UpgradePlan struct {
	Target string        `json:"target,omitempty"` // the release to upgrade to; empty if none was given and all nodes run the same one
	Next   string        `json:"next,omitempty"`   // the node to upgrade next; empty if all run the target
	Nodes  []UpgradeNode `json:"nodes"`

	RaiseAt time.Time `json:"raise_at,omitzero"` // when the cluster version is raised automatically; absent if no raise is pending
}

// UpgradeNode is one node of an UpgradePlan.
type UpgradeNode struct {
	Node     string `json:"node"`
	Release  string `json:"release"`
	Clients  *int   `json:"clients,omitempty"` // number of clients that are connected or being moved to another node; nil if not reported
	Calls    int    `json:"calls,omitempty"`   // number of softphone calls, which end with the node
	Draining bool   `json:"draining"`
	Safe     bool   `json:"safe"`             // whether the node can be stopped now without interrupting service
	Reason   string `json:"reason,omitempty"` // why stopping the node is unsafe
}

// ClientCount returns Clients, or 0 if that is unknown.
func (n UpgradeNode) ClientCount() int {
	if n.Clients == nil {
		return 0
	}
	return *n.Clients
}

// PlanUpgrade plans a rolling upgrade to the target release. If no target is given and the nodes run different
// releases, it infers one. In order of preference:
//  1. The release to which a node was most recently upgraded or downgraded (t.Rollout).
//  2. The release of the node that supports the newest cluster version. On a tie, the node that started last wins.
func (t Topology) PlanUpgrade(target string, tolerance Tolerance) UpgradePlan {
	plan := UpgradePlan{Target: cmp.Or(target, t.newestRelease()), Nodes: []UpgradeNode{}}
	var best []int
	for _, n := range t.Nodes {
		r, reports := t.Reports[n.ID]
		row := UpgradeNode{Node: n.Name, Release: n.Software, Calls: r.State.Calls, Draining: r.State.Draining, Reason: t.unsafeToStop(n, tolerance)}
		if row.Safe = row.Reason == ""; reports {
			row.Clients = &r.State.Clients
		}
		plan.Nodes = append(plan.Nodes, row)
		// Upgrade the leader last, so that leadership has to move only once.
		rank := []int{flag(t.running(n.ID)), flag(!row.Draining), flag(!row.Safe), flag(n.ID == t.ControlLeader()), flag(!n.Witness)}
		if (plan.Target == "" || n.Software != plan.Target) && (best == nil || slices.Compare(rank, best) < 0) {
			plan.Next, best = n.Name, rank
		}
	}
	return plan
}

func (t Topology) newestRelease() string {
	started := slices.DeleteFunc(slices.Clone(t.Nodes), func(n cluster.Node) bool { return n.Software == "" })
	if !slices.ContainsFunc(started, func(n cluster.Node) bool { return n.Software != started[0].Software }) {
		return ""
	}
	if slices.ContainsFunc(started, func(n cluster.Node) bool { return n.Software == t.Rollout }) {
		return t.Rollout
	}
	return slices.MaxFunc(started, func(a, b cluster.Node) int {
		return cmp.Or(cmp.Compare(a.NewestVersion, b.NewestVersion), cmp.Compare(a.Incarnation, b.Incarnation))
	}).Software
}

// unsafeToStop says why stopping a node now would interrupt service; "" if it would not.
func (t Topology) unsafeToStop(node cluster.Node, tolerance Tolerance) string {
	var effect Outage
	for _, o := range tolerance.Outages {
		if o.causedBy([]string{node.Name}) {
			effect.add(o)
		}
	}
	switch {
	case len(effect.Logs) > 0:
		return textUnsafeQuorum.Text()
	case len(effect.Users) > 0:
		return textUnsafeUsers.Text(effect.Users[0])
	}
	for _, f := range t.Faults() {
		if !slices.Contains(f.Nodes, node.Name) {
			return f.Text
		}
	}
	for _, n := range t.Nodes {
		switch s := t.Reports[n.ID].State; {
		case n.ID == node.ID:
			if s.Draining && s.Clients+s.Calls > 0 {
				return textUnsafeDraining.Text(n.Name)
			}
		case t.running(n.ID) && (!n.Up || s.Lag >= CaughtUpLag): // another node is still catching up; if the quorum came to depend on it, commits would stall
			return textUnsafeCatchingUp.Text(n.Name)
		case s.Draining && (!t.Reports[node.ID].State.Draining || n.ID < node.ID): // another node is draining and goes first; stopping both nodes could lose the quorum
			return textUnsafeOtherDrain.Text(n.Name)
		case !n.Witness && n.Failover != nil && n.Failover.Cause != cluster.OnRequest:
			return textUnsafeFallback.Text(n.Name)
		}
	}
	if !node.Witness && !t.CanTakeClientsOf(node.ID) {
		return NoOtherNodeText()
	}
	return ""
}

// NoOtherNodeText returns the message that no other node is ready to take over a node's clients.
func NoOtherNodeText() string { return textNoOtherNode.Text() }
