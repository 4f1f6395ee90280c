package node

import (
	"context"

	"muster/cmd/internal/configfile"
)

// registerOperations adds the node's own operations to those of the features. The logs must be open.
func (n *Node) registerOperations() {
	x := n.router.Executor()
	x.Barrier = func(ctx context.Context) error { return reach(ctx, n.group) }
	x.Transaction = n.Operator().Transaction
	n.Operator().Register(x)
	x.Add(n.diagnoseOperation())
	x.Add(configfile.Cluster{Executor: x, State: n.machine, OpenSecret: vault{n}.Open}.Operations()...)
}
