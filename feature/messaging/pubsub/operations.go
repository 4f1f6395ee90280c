package pubsub

import (
	"context"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(f.serviceOperations(),
		operation.New("pubsub.list", operation.HelpDesk, "List a user's PEP nodes, such as bookmarks, avatars and keys, without their content.", f.list),
		operation.New("pubsub.delete", operation.HelpDesk, "Delete a user's PEP node with all its items.", f.delete,
			operation.Changes, operation.Confirms("The PEP node {node} of {user} was deleted."),
			operation.Destroys("This permanently deletes the PEP node with all its items.")),
	)
}

// Owner names a user.
type Owner struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// NodeName names a user's node.
type NodeName struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Node string `json:"node" label:"Pubsub or PEP node" arg:"" audited:"" help:"Name of the PEP node, as shown by muster pubsub list."`
}

// NodeList is what a user's clients keep.
type NodeList struct {
	Nodes []NodeLine `json:"nodes"`
}

// NodeLine is one node.
type NodeLine struct {
	Node    string `json:"node"`
	Readers string `json:"readers"` // its access model
	Items   int    `json:"items"`
	Bytes   int    `json:"bytes"`
	Changed string `json:"changed"` // when the last item came
}

// Done is the answer when there is nothing to say.
type Done struct{}

// owner returns the user whom an administrator named.
func (f *Feature) owner(op, name string) (jid.JID, error) {
	j, err := jid.Parse(name)
	if err != nil || !user.Exists(f.reg.Router().State(), j.Bare().String()) {
		return j, fault.New(fault.NotFound, op, name, "there is no user "+name)
	}
	return j.Bare(), nil
}

func (f *Feature) list(_ context.Context, in *Owner) (*NodeList, error) {
	owner, err := f.owner("pubsub.list", in.User)
	if err != nil {
		return nil, err
	}
	r, out := f.reg.Router().State(), &NodeList{Nodes: []NodeLine{}}
	for _, n := range state.List(r, owner) {
		line := NodeLine{Node: n.Name, Readers: n.Config.Get(state.AccessModel), Items: n.Items}
		if state.Private(n.Name) {
			line.Readers = "whitelist"
		}
		state.Newest(r, owner, n.Name, 0, func(it state.Item) bool {
			if line.Changed == "" {
				line.Changed = it.Time.Format("2006-01-02 15:04:05")
			}
			line.Bytes += len(it.XML)
			return true
		})
		out.Nodes = append(out.Nodes, line)
	}
	return out, nil
}

func (f *Feature) delete(ctx context.Context, in *NodeName) (*Done, error) {
	owner, err := f.owner("pubsub.delete", in.User)
	if err != nil {
		return nil, err
	}
	return &Done{}, f.reg.Router().Propose(ctx, state.DeleteEntry(owner, in.Node))
}
