package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
)

func (o *Operator) setMode(ctx context.Context, in *adminapi.SetMode) (adminapi.Done, error) {
	return o.change(ctx, cluster.ModeEntry(in.Mode))
}

func (o *Operator) assignUsers(ctx context.Context, a adminapi.Assign) (adminapi.Done, error) {
	users := make([]string, 0, len(a.Users))
	for _, s := range a.Users {
		name, err := o.executor.ResolveUser(s)
		if err != nil {
			return adminapi.Done{}, err
		}
		u, err := o.find(ctx, name)
		if err != nil {
			return adminapi.Done{}, err
		}
		users = append(users, u.Name)
	}
	if a.Unassign {
		return o.change(ctx, cluster.UnassignEntry(users))
	}
	id, err := o.scope(a.Node)
	if err != nil {
		return adminapi.Done{}, err
	}
	return o.change(ctx, cluster.AssignEntry(users, id))
}

func (o *Operator) startRebalance(ctx context.Context) (adminapi.Done, error) {
	return o.rebalance(ctx, false)
}

func (o *Operator) stopRebalance(ctx context.Context) (adminapi.Done, error) {
	return o.rebalance(ctx, true)
}

// rebalance only records the request; the leader moves the users.
func (o *Operator) rebalance(ctx context.Context, stop bool) (adminapi.Done, error) {
	done, err := o.change(ctx, cluster.BalanceEntry(stop))
	done.Count = cluster.Unbalanced(o.p.State)
	return done, err
}
