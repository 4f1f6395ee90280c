package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
)

func (o *Operator) listGroups(ctx context.Context) ([]adminapi.Group, error) {
	o.current(ctx)
	return o.groups(), nil
}

func (o *Operator) showGroup(ctx context.Context, in *adminapi.ByName) (adminapi.Group, error) {
	o.current(ctx)
	for _, g := range o.groups() {
		if g.Name == in.Name {
			return g, nil
		}
	}
	return adminapi.Group{}, fault.New(fault.NotFound, "admin.group", in.Name, "there is no group "+in.Name)
}

func (o *Operator) groups() []adminapi.Group {
	names := o.names()
	var out []adminapi.Group
	for _, g := range cluster.Groups(o.p.State) {
		shown := adminapi.Group{Name: g.Name, HA: g.HA, Nodes: []string{}}
		for _, id := range g.Nodes {
			shown.Nodes = append(shown.Nodes, names[id])
		}
		out = append(out, shown)
	}
	return out
}

func (o *Operator) putGroup(ctx context.Context, in *adminapi.PutGroup) (adminapi.Done, error) {
	row := cluster.Group{Name: in.Name, HA: in.Body.HA}
	for _, name := range in.Body.Nodes {
		id, err := o.nodeID(name)
		if err != nil {
			return adminapi.Done{}, err
		}
		row.Nodes = append(row.Nodes, id)
	}
	return o.change(ctx, cluster.GroupEntry(row))
}

func (o *Operator) removeGroup(ctx context.Context, in *adminapi.ByGroup) (adminapi.Done, error) {
	return o.change(ctx, cluster.GroupRemoveEntry(in.Name))
}
