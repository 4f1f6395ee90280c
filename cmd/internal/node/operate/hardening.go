package operate

import (
	"context"

	"muster/cmd/internal/node/hardening"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/monitor/health"
)

// CheckHardening tests the items of the hardening guide on every node.
func (o *Operator) CheckHardening(ctx context.Context) (health.Report, error) {
	if me, _ := cluster.NodeByID(o.p.State, o.p.Self); me.Witness || o.p.Checklist == nil {
		return health.Report{}, fault.New(fault.Unavailable, "system.check-hardening", o.p.Name,
			"this node runs no features, so it cannot test their hardening; run the check on a node that is not a witness")
	}
	o.p.HearAlarms()
	c := hardening.Cluster{Self: o.p.Name, Alarms: o.p.Alarms.Active(), State: o.p.State, Facts: o.p.Hardening(ctx), Certificates: o.p.Checklist.Certificates(ctx), Logger: o.p.Logger}
	for _, checker := range o.p.Checkers() {
		c.Checks = append(c.Checks, checker.Checks()...)
	}
	return hardening.Check(ctx, c), nil
}
