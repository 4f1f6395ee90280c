package router

import (
	"context"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/internal/silence"
)

// nodeCallHandler handles an encoded RPC to a node.
type nodeCallHandler func(body []byte) ([]byte, error)

func decodingNodeCalls[Q, A any](h func(Q) A) nodeCallHandler {
	return func(body []byte) ([]byte, error) {
		request, err := rpc.Decode[Q](body)
		if err != nil {
			return nil, err
		}
		return rpc.Encode(h(request)), nil
	}
}

// CallNode sends an RPC to one node. Faults: Unavailable, Timeout, and NotSupported if the node's release lacks the
// method.
func (r *Router) CallNode[Q, A any](ctx context.Context, node uint32, method rpc.Node[Q, A], q Q) (A, error) {
	return rpc.Result[A](r.callNode(ctx, node, string(method), rpc.Encode(q)))
}

// CallNodes sends an RPC to all nodes that are up, including this one, and returns the responses by node ID. Nodes that
// fail, or have not responded when ctx ends, are omitted and noted in ctx (package silence). A node that is down is not
// noted, because its sessions, actors and jobs have moved; use Survey for what stays with a node.
func (r *Router) CallNodes[Q, A any](ctx context.Context, method rpc.Node[Q, A], q Q) map[uint32]A {
	var (
		mu   sync.Mutex
		wg   sync.WaitGroup
		body = rpc.Encode(q)
		out  = map[uint32]A{}
	)
	asked := r.homes.Nodes()
	for id, n := range asked {
		if !n.Up {
			continue
		}
		wg.Go(func() {
			if response, err := rpc.Result[A](r.callNode(ctx, id, string(method), body)); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[id] = response
			}
		})
	}
	wg.Wait()

	for id, n := range asked {
		if _, ok := out[id]; !ok && n.Up {
			r.noteSilent(ctx, id)
		}
	}
	return out
}

func (r *Router) noteSilent(ctx context.Context, id uint32) {
	if n, ok := cluster.NodeByID(r.state, id); ok && !n.Witness {
		silence.Note(ctx, n.Name)
	}
}

// Report is a node's response to a Survey.
type Report[A any] struct {
	Node  cluster.Node
	Value A
}

// Survey is CallNodes for a status: it waits at most for timeout, and includes this node even if the cluster considers
// it down. It returns the responses in the order of cluster.Nodes, and the names of the other nodes except witnesses,
// which it also notes in ctx.
func (r *Router) Survey[Q, A any](ctx context.Context, timeout time.Duration, method rpc.Node[Q, A], q Q) (reports []Report[A], silent []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	responses := r.CallNodes(ctx, method, q)
	if _, ok := responses[r.node]; !ok {
		if own, err := r.CallNode(ctx, r.node, method, q); err == nil {
			responses[r.node] = own
		}
	}

	for _, n := range cluster.Nodes(r.state) {
		if response, ok := responses[n.ID]; ok {
			reports = append(reports, Report[A]{n, response})
		} else if !n.Witness {
			silent = append(silent, n.Name)
		}
	}
	silence.Note(ctx, silent...)
	return reports, silent
}

func (r *Router) callNode(ctx context.Context, node uint32, method string, body []byte) ([]byte, error) {
	if node == r.node {
		return r.handleNodeCall(method, body)
	}
	a := r.callPeer(ctx, cluster.Home{Node: node}, envelope{method: method, body: body})
	if a.lost {
		return nil, fault.New(fault.Unavailable, "router.ask", method, "the cluster node stopped before it answered; try again")
	}
	return a.body, a.err
}

func (r *Router) handleNodeCall(method string, body []byte) ([]byte, error) {
	h := r.reg.nodeCallHandlers[method]
	if h == nil {
		return nil, fault.New(fault.NotSupported, "router.ask", method, "this node's release does not support this request; see muster upgrade status")
	}
	return h(body)
}

// notifyRehome runs the OnRehome handlers.
func (r *Router) notifyRehome() {
	for _, fn := range r.reg.onRehome {
		go r.guard("rehome", fn)
	}
}
