package operate

import (
	"context"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/monitor"
)

// Liveness is what a node knows of the others beyond the log.
type Liveness struct {
	Now         time.Time
	Observer    uint32
	Unheard     string // why its log may be behind; "" while it hears the leader
	SilentAfter time.Duration
	Nodes       map[uint32]NodeLiveness
	Logs        []monitor.Quorum // the control log first
	LastBusy    time.Time        // when monitor.Topology.Busy was last true
}

// NodeLiveness is what was heard of one node; see monitor.HANode.
type NodeLiveness struct {
	Silent              time.Duration
	Bad, Outage         string
	BadSince, GoodSince time.Time
	Draining, Behind    bool
}

// HAFacts joins what the log says of failovers with what was heard of the nodes.
func HAFacts(r fsm.Reader, l Liveness) monitor.HAFacts {
	f := monitor.HAFacts{Now: l.Now, Observer: l.Observer, StaleReason: l.Unheard, SilentAfter: l.SilentAfter,
		ServiceDelay: monitor.ServiceDelay.Get(r, 0), AutoFallback: monitor.AutoFallback.Get(r, 0),
		FallbackDelay: monitor.FallbackDelay.Get(r, 0), FallbackRate: int(monitor.FallbackRate.Get(r, 0)), Groups: cluster.Groups(r), Logs: l.Logs,
		CrossGroup: cluster.CrossGroup(r), PrimarySite: cluster.PrimarySite(r), LastBusy: l.LastBusy}
	ha := map[string]bool{}
	for _, g := range f.Groups {
		ha[g.Name] = g.HA
	}
	settled := map[uint32]cluster.Transition{}
	for _, t := range cluster.History(r) {
		if t.Event == cluster.Returned {
			settled[t.Node] = t
		}
	}
	counts := cluster.Counts(r)
	for _, n := range cluster.Nodes(r) {
		heard := l.Nodes[n.ID]
		node := monitor.HANode{Node: n, HA: ha[n.Group], Users: counts[n.ID], Settled: settled[n.ID].At, SettledBy: settled[n.ID].By,
			Silent: heard.Silent, ServiceFailure: heard.Bad, Outage: heard.Outage, UnhealthySince: heard.BadSince, HealthySince: heard.GoodSince,
			Draining: heard.Draining, Behind: heard.Behind}
		for _, b := range cluster.BackupCandidates(r, n) {
			node.BackupNodes = append(node.BackupNodes, b.ID)
		}
		f.Nodes = append(f.Nodes, node)
	}
	return f
}

// HA returns the failover states and their history.
func (o *Operator) HA(ctx context.Context) (adminapi.HA, error) {
	o.current(ctx)
	f := HAFacts(o.p.State, o.p.Liveness())
	out := adminapi.HA{Time: f.Now, Node: o.p.Name, NodeVerdict: o.p.Runner.Verdict(), Unheard: f.StaleReason, OneMore: monitor.QuorumRisk(f.Logs), History: []adminapi.HATransition{}}
	out.Nodes, out.Groups = monitor.Availability(f)
	out.Tolerance = monitor.FaultTolerance(f)
	for _, t := range cluster.History(o.p.State) {
		out.History = append(out.History, adminapi.HATransition{At: t.At, Node: t.Name, Event: t.Event.String(), Reason: t.Cause.String(), By: t.By, Detail: t.Detail})
	}
	if b, ordered := cluster.BalanceRequested(o.p.State); ordered {
		out.Rebalance = &adminapi.Rebalance{Left: cluster.Unbalanced(o.p.State), Rate: int(monitor.RebalanceRate.Get(o.p.State, 0)), Since: b.Since, By: b.By}
	}
	return out, nil
}

func (o *Operator) failover(ctx context.Context, in *adminapi.ByNode) (adminapi.Done, error) {
	return o.changeNode(ctx, in.Node, cluster.FailoverEntry)
}

// Fallback starts returning a node's users to it.
func (o *Operator) Fallback(ctx context.Context, in *adminapi.ByNode) (adminapi.Done, error) {
	if id, err := o.nodeID(in.Node); err == nil {
		if why := o.p.Liveness().Nodes[id].Outage; why != "" {
			return adminapi.Done{}, fault.New(fault.Unavailable, "ha.fallback", in.Node, "users cannot fall back to "+in.Node+", because it is withdrawn from service: "+why)
		}
	}
	return o.changeNode(ctx, in.Node, cluster.FallbackEntry)
}
