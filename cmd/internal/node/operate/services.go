package operate

import (
	"context"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
)

// Services returns the state of this node's services.
func (o *Operator) Services(context.Context) (adminapi.Services, error) {
	out := adminapi.Services{Node: o.p.Name, Alarms: o.p.Alarms.Active()}
	for _, s := range o.p.Runner.Report() {
		out.Services = append(out.Services, adminapi.Service{Name: s.Name, State: string(s.State), Reason: s.Reason,
			Since: s.Since, Needs: s.Needs, Essential: s.Name == Essential})
	}
	return out, nil
}

func (o *Operator) startService(ctx context.Context, in *adminapi.NameOnNode) (adminapi.Done, error) {
	return o.setService(ctx, in.Name, in.Node, true)
}

func (o *Operator) stopService(ctx context.Context, in *adminapi.NameOnNode) (adminapi.Done, error) {
	return o.setService(ctx, in.Name, in.Node, false)
}

func (o *Operator) setService(ctx context.Context, name, node string, run bool) (adminapi.Done, error) {
	id, err := o.nodeID(node)
	if err != nil {
		return adminapi.Done{}, err
	}
	known := false
	for _, s := range o.p.Runner.Report() {
		known = known || s.Name == name
	}
	target, _ := cluster.NodeByID(o.p.State, id)
	switch {
	case known && run && target.Witness:
		return adminapi.Done{}, fault.New(fault.NotAllowed, "admin.service", name, target.Name+" is a witness and runs no client services")
	case !known:
		return adminapi.Done{}, fault.New(fault.NotFound, "admin.service", name, "there is no service "+name+"; muster services lists them")
	case name == Essential:
		return adminapi.Done{}, fault.New(fault.NotAllowed, "admin.service", name, name+" cannot be stopped on its own; stop the services that depend on it, or the node")
	}
	return o.change(ctx, cluster.ServiceEntry(id, name, !run))
}

// override needs a quorum, like every change; a publisher without one starts after its own timeout.
// A duration of 0 ends the override.
func (o *Operator) override(ctx context.Context, in *adminapi.Override) (adminapi.Done, error) {
	id, err := o.nodeID(in.Node)
	if err != nil {
		return adminapi.Done{}, err
	}
	return o.change(ctx, cluster.OverrideEntry(id, time.Now().Add(in.For), in.Reason))
}

func (o *Operator) endOverride(ctx context.Context, in *adminapi.OnNode) (adminapi.Done, error) {
	return o.override(ctx, &adminapi.Override{Node: in.Node})
}
