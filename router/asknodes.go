package router

import (
	"context"
	"sync"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
)

// NodeQuestion answers a question to a node itself, outside any actor; the answer must not depend on what it waits for.
type NodeQuestion func(body []byte) []byte

// OnAskNode registers the handler of a question to nodes. It panics if the question has a handler.
func (g *Registry) OnAskNode(question string, h NodeQuestion) {
	if g.nodeAsks[question] != nil {
		panic("router: two handlers for the question " + question)
	}
	g.nodeAsks[question] = h
}

// AskNodes puts a question to all nodes that are up, this one too, and returns
// the answers by node. Who has not answered when ctx ends is missing.
func (r *Router) AskNodes(ctx context.Context, question string, body []byte) map[uint32][]byte {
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
			if answer, err := r.AskNode(ctx, id, question, body); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[id] = answer
			}
		})
	}
	wg.Wait()
	return out
}

// AskNode puts a question to one node. Faults: Unavailable, Timeout; NotSupported if its release does not know the question.
func (r *Router) AskNode(ctx context.Context, node uint32, question string, body []byte) ([]byte, error) {
	if node == r.node {
		return r.answerNode(question, body)
	}
	a := r.askPeer(ctx, cluster.Home{Node: node}, jid.JID{}, question, body)
	if a.lost {
		return nil, fault.New(fault.Unavailable, "router.ask", question, "the node is gone")
	}
	return a.body, a.err
}

func (r *Router) answerNode(question string, body []byte) ([]byte, error) {
	h := r.reg.nodeAsks[question]
	if h == nil {
		return nil, fault.New(fault.NotSupported, "router.ask", question, "this node's release does not support this request")
	}
	return h(body), nil
}

// OnRehome registers fn to run when places may have other homes: a node went or came. It runs on a goroutine of its own.
func (g *Registry) OnRehome(fn func()) { g.onRehome = append(g.onRehome, fn) }

// tellRehome tells the features of new homes.
func (r *Router) tellRehome() {
	for _, fn := range r.reg.onRehome {
		go r.guard("rehome", fn)
	}
}
