package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/rpc"
	"muster/internal/silence"
)

// askAll sends an RPC to all nodes at once, including this one, and calls take with each response, one at a time. It
// returns the names of the nodes that did not respond, and notes them in ctx: they are down, or their release lacks the RPC.
func askAll[Q, A any](ctx context.Context, n *Node, method rpc.Member[Q, A], limit time.Duration, request Q, take func(A)) (missing []string) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var (
		mu    sync.Mutex
		asked sync.WaitGroup
	)
	for _, peer := range cluster.Nodes(n.machine) {
		asked.Go(func() {
			one, err := n.group.Call(ctx, peer.ID, method, request)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				missing = append(missing, peer.Name)
				return
			}
			take(one)
		})
	}
	asked.Wait()
	slices.Sort(missing)
	silence.Note(ctx, missing...)
	return missing
}
