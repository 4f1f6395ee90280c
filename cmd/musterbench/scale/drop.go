package scale

import (
	"context"
	"net/http"

	"muster/cmd/musterbench/pace"
)

// dropClients lets the largest minority of the nodes close their client ports, until their clients have gone.
func (r *run) dropClients(ctx context.Context) error {
	first := r.Nodes/2 + 1
	nodes := r.cluster.nodes[first:]
	service := func(action string) error {
		return pace.Parallel(ctx, concurrentWrites, len(nodes), func(i int) error {
			return nodes[i].Admin.Call(ctx, http.MethodPost, "/services/client-connections/"+action, nil, nil)
		})
	}
	connected := func() (n int) {
		for _, clients := range r.clients.ByNode[first:] {
			n += clients
		}
		return n
	}

	r.logf("%d of %d nodes drop %d clients", len(nodes), r.Nodes, connected())
	if err := service("stop"); err != nil {
		return err
	}
	err := r.awaitProgress(ctx, r.Timeout, connected, func() (string, error) {
		err := r.poll(request{})
		return unless(connected() == 0, "%d clients are still connected to them", connected()), err
	})
	if err != nil {
		return err
	}

	if err := service("start"); err != nil {
		return err
	}
	if err := r.poll(request{}); err != nil {
		return err
	}
	r.logf("reopened the client ports after %d failed attempts", r.clients.Failed-r.last.clients.Failed)
	return r.awaitOnline(ctx, r.Users)
}
