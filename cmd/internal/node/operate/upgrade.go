package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/monitor"
)

func (o *Operator) startDrain(ctx context.Context, in *adminapi.ByName) (adminapi.Done, error) {
	return o.Drain(ctx, in.Name, true)
}

func (o *Operator) cancelDrain(ctx context.Context, in *adminapi.ByName) (adminapi.Done, error) {
	return o.Drain(ctx, in.Name, false)
}

// Drain begins or ends moving a node's clients to other nodes.
func (o *Operator) Drain(ctx context.Context, node string, on bool) (adminapi.Done, error) {
	id, err := o.nodeID(node)
	if err != nil {
		return adminapi.Done{}, err
	}
	if _, reports := o.p.Topology().Reports[id]; !reports {
		return adminapi.Done{}, fault.New(fault.Unavailable, "node.drain", node, node+" is not reachable, or runs a release that cannot drain its clients; check it with muster node list")
	}
	return adminapi.Done{}, o.p.Drain(ctx, id, on)
}

// Upgrade plans an upgrade to the given release, or else to the one that is being rolled out.
func (o *Operator) Upgrade(ctx context.Context, in *adminapi.UpgradeTo) (monitor.UpgradePlan, error) {
	v, err := o.version(ctx)
	if err != nil {
		return monitor.UpgradePlan{}, err
	}

	plan := o.p.Topology().PlanUpgrade(in.To, monitor.FaultTolerance(HAFacts(o.p.State, o.p.Liveness())))
	plan.RaiseAt = v.RaiseAt
	return plan, nil
}
