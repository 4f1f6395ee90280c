package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/monitor"
)

// Drain implements http.Availability.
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

// Upgrade implements http.Availability.
func (o *Operator) Upgrade(ctx context.Context, target string) (monitor.UpgradePlan, error) {
	o.current(ctx)
	return o.p.Topology().PlanUpgrade(target, monitor.FaultTolerance(HAFacts(o.p.State, o.p.Liveness()))), nil
}
