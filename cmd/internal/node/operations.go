package node

import (
	"context"

	"muster/edges/http"
)

// registerOperations adds the node's own operations to those of the features. The logs must be open.
func (n *Node) registerOperations() {
	x := n.router.Executor()
	x.Barrier = func(ctx context.Context) error { return reach(ctx, n.group) }
	http.Register(x, n.Operator())
	x.Add(n.diagnoseOperation())
}
