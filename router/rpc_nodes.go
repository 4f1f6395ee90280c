package router

import (
	"context"
	"sync"

	"muster/fsm/cluster"
	"muster/internal/fault"
)

// NodeCallHandler handles an RPC addressed to a node. It runs outside any actor and must respond without waiting for
// other work.
type NodeCallHandler func(body []byte) []byte

// OnCallNode registers the handler of a node RPC method. It panics if the method already has a handler.
func (g *Registry) OnCallNode(method string, h NodeCallHandler) {
	if g.nodeCallHandlers[method] != nil {
		panic("router: two handlers for the question " + method)
	}
	g.nodeCallHandlers[method] = h
}

// CallNodes sends an RPC to all nodes that are up, including this one, and returns the responses by node ID. Nodes that
// fail, or have not responded when ctx ends, are omitted.
func (r *Router) CallNodes(ctx context.Context, method string, body []byte) map[uint32][]byte {
	var (
		mu  sync.Mutex
		wg  sync.WaitGroup
		out = map[uint32][]byte{}
	)
	for id, n := range r.homes.Nodes() {
		if !n.Up {
			continue
		}
		wg.Go(func() {
			if response, err := r.CallNode(ctx, id, method, body); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[id] = response
			}
		})
	}
	wg.Wait()
	return out
}

// CallNode sends an RPC to one node. Faults: Unavailable, Timeout, and NotSupported if the node's release lacks the
// method.
func (r *Router) CallNode(ctx context.Context, node uint32, method string, body []byte) ([]byte, error) {
	if node == r.node {
		return r.handleNodeCall(method, body)
	}
	a := r.callPeer(ctx, cluster.Home{Node: node}, rpc{method: method, body: body})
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
	return h(body), nil
}

// OnRehome registers fn to run when a node goes down or comes up, or this one rejoins. MUC rooms and other
// services may then have moved to different nodes. fn runs on its own goroutine.
func (g *Registry) OnRehome(fn func()) { g.onRehome = append(g.onRehome, fn) }

// notifyRehome runs the OnRehome handlers.
func (r *Router) notifyRehome() {
	for _, fn := range r.reg.onRehome {
		go r.guard("rehome", fn)
	}
}
