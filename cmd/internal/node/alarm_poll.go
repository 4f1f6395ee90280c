package node

import (
	"context"
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/rpc"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
)

const (
	askAlarms  rpc.Member[rpc.Null, health.Statement] = "alarms"
	alarmsTime                                        = 2 * time.Second // for a node's answer
)

func (n *Node) serveAlarms(context.Context, uint32, rpc.Null) (health.Statement, error) {
	return n.alarms.Own(), nil
}

// hearAlarms asks all nodes for their alarms. It takes no caller's context, whose end would make them look silent.
func (n *Node) hearAlarms() {
	var answers []health.Statement
	askAll(n.ctx, n, askAlarms, alarmsTime, rpc.Null{}, func(s health.Statement) { answers = append(answers, s) })
	if n.ctx.Err() == nil {
		n.alarms.Hear(n.inService(), answers)
	}
}

// inService returns whether each member is in service. A removed node has no cluster to report on.
func (n *Node) inService() map[string]bool {
	members := map[string]bool{}
	if n.removed.Load() {
		return members
	}
	for _, peer := range cluster.Nodes(n.machine) {
		members[peer.Name] = peer.Up
	}
	return members
}

// polledAlarms returns the alarms that this node, its edges and its features observe now. logs are the nodes' replicas.
func (n *Node) polledAlarms(logs [][]replication.NodeHealth) []health.Alarm {
	all := slices.Concat(
		n.downAlarms(), n.faultAlarms(), n.drainAlarms(), n.haAlarms(), n.quorumAlarms(), n.rollbackAlarms(), n.compareTables(logs),
		sessionCopyAlarms(n.router.CopyFailures(), cluster.Nodes(n.machine)), n.certificateAlarms(), n.caSettingAlarms(),
		n.imbalance.alarms(n.machine, time.Now(), n.alarms.Active()),
	)
	for _, g := range n.logs() {
		all = append(all, catchUpAlarms(g.Name(), g.Status())...)
	}
	for _, p := range partsAs[health.Reporter](n) {
		all = append(all, p.Alarms()...)
	}
	return all
}

// downAlarms has an alarm for each node that the log says is down.
func (n *Node) downAlarms() (all []health.Alarm) {
	reports := n.detector.Reports()
	for _, peer := range cluster.Nodes(n.machine) {
		if peer.Up || peer.Incarnation == 0 || peer.ID == n.identity.NodeID {
			continue
		}
		reason := textNodeDown.Text(peer.Name)
		if why := reports[peer.ID].State.Outage; why != "" {
			reason = textNodeWithdrawn.Text(peer.Name, why)
		}
		all = append(all, monitor.AlarmDown.Of(peer.Name).AlarmSince(peer.Since, reason))
	}
	return all
}

// betterElsewhere reports whether another node serves clients a certificate that they do not refuse.
func (n *Node) betterElsewhere(t monitor.Topology) bool {
	// An expiry or a new domain affects all nodes at once, so the others must have had time to notice and report it.
	if time.Since(time.Unix(0, n.acceptedAt.Load())) < 3*healthStep {
		return false
	}

	refused := func(a health.Alarm) bool {
		return a.Name == monitor.AlarmCertificate.ID() && a.Severity == health.Critical
	}
	return slices.ContainsFunc(n.alarms.Statements(), func(s health.Statement) bool {
		peer, _ := cluster.NodeByName(n.machine, s.Node)
		return peer.ID != t.Self && t.Reports[peer.ID].State.Ready && !slices.ContainsFunc(s.Active, refused)
	})
}
