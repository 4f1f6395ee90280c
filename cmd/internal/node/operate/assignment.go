package operate

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/operation"
)

// Operations on the home nodes of users.
var (
	AssignMode = declare("assign.mode", "PUT /assignment/mode/{mode}", operation.Administrator, "Set the user assignment mode: balanced, manual or active-standby.",
		(*Operator).setMode, commits, command(Command{
			Parameters: []Parameter{{Name: "mode", Values: "balanced,manual,active-standby",
				Help: "Assignment mode: balanced, manual or active-standby. New users get the node with the fewest users (balanced), no node until you assign one (manual), or the first node of a redundancy group (active-standby)."}},
			Done: "mode %[1]s; existing users keep their home nodes until muster assign rebalance",
		}))
	AssignUser = declare("assign.user", "POST /assignment/users", operation.Administrator, "Assign users to a home node.",
		withBody((*Operator).assignUsers), commits)
	AssignRebalance = declare("assign.rebalance", "POST /assignment/rebalance", operation.Administrator, "Rebalance users across the nodes.",
		plain((*Operator).startRebalance), changes)
	AssignStop = declare("assign.stop", "DELETE /assignment/rebalance", operation.Administrator, "Stop rebalancing users.",
		plain((*Operator).stopRebalance), changes, auditedAs("assign.rebalance stop"))
)

func (o *Operator) setMode(ctx context.Context, in *adminapi.SetMode) (adminapi.Done, error) {
	return o.change(ctx, cluster.ModeEntry(in.Mode))
}

func (o *Operator) assignUsers(ctx context.Context, a adminapi.Assign) (adminapi.Done, error) {
	users := make([]string, 0, len(a.Users))
	for _, s := range a.Users {
		u, err := o.find(ctx, s)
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
