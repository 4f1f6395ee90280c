package router

import (
	"context"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/frame"
)

// outboundCalls tracks this node's RPCs that await a response from another node.
type outboundCalls struct {
	mu   sync.Mutex
	last uint64
	m    map[uint64]*outboundCall
}

type outboundCall struct {
	node     uint32
	parts    []byte            // the beginning of a response that exceeds one frame
	response chan callResponse // receives the RPC's single response; buffered so that sending never blocks
}

type callResponse struct {
	body []byte
	err  error
	lost bool // true if the RPC must be retried, because the target node is unreachable or the actor has moved
}

// ErrStopped is the result of an RPC on a router that has stopped. Retrying it on this node is futile.
var ErrStopped error = fault.New(fault.Unavailable, "router.ask", "", "the server is stopping; try again at another node")

// envelope is an encoded request to an actor or a node.
type envelope struct {
	to       jid.JID // zero: the node itself
	method   string
	body     []byte
	urgent   bool
	index    uint64        // of the control log; the actor's node must have applied it
	caller   *Ctx          // nil outside an actor
	maxDelay time.Duration // limits the wait for a worker; zero: no limit
}

// callWithRetries sends an RPC until it is answered; body, unless nil, builds each attempt. It fails with a Gone fault
// once the caller's session has moved.
func (r *Router) callWithRetries(ctx context.Context, q envelope, body func(again bool) []byte) ([]byte, error) {
	to := q.to.Bare()
	q.to = to
	for again := false; ; again = true {
		if q.caller != nil && !q.caller.ownsInput() {
			return nil, fault.New(fault.Gone, "router.ask", to.String(), "the requesting session has moved to another node")
		}
		if r.ctx.Err() != nil {
			return nil, ErrStopped
		}

		if body != nil {
			q.body = body(again)
		}
		response := r.callOnce(ctx, q)
		if !response.lost {
			return response.body, response.err
		}
		select {
		case <-time.After(callRetryDelay):
		case <-r.ctx.Done():
		case <-ctx.Done():
			if r.ctx.Err() != nil {
				continue
			}
			return nil, fault.New(fault.Timeout, "router.ask", to.String(), to.String()+" is temporarily unavailable; try again")
		}
	}
}

// callRetryDelay is the delay between attempts to reach a JID's actor.
const callRetryDelay = 100 * time.Millisecond

func (r *Router) callOnce(ctx context.Context, q envelope) callResponse {
	home, where := r.locate(q.to)
	ch := make(chan callResponse, 1)
	switch where {
	case unknownUser:
		return callResponse{err: fault.New(fault.NotFound, "router.ask", q.to.String(), "there is no "+q.to.String()+" on this cluster; check the JID")}
	case nowhere:
		return callResponse{lost: true}
	case here:
		r.count.calls.Add(1)
		r.callLocal(q, q.index, func(a callResponse) { ch <- a }).runHere(nil) // run the target actor on this goroutine, which would otherwise only wait for the response
	case elsewhere:
		return r.callPeer(ctx, home, q)
	}
	return r.awaitResponse(ctx, ch, q.method)
}

// callPeer sends an RPC to another node, or to an actor there.
func (r *Router) callPeer(ctx context.Context, home cluster.Home, q envelope) callResponse {
	ch := make(chan callResponse, 1)
	r.count.calls.Add(1)
	id := r.calls.add(home.Node, q.urgent, ch)
	defer r.calls.drop(id)
	if err := r.sendFrame(home.Node, frame.KindCall, frame.Call{Epoch: max(home.Epoch, q.index), ID: id, To: q.to, Method: q.method, Body: q.body}.Encode(), false); err != nil {
		return callResponse{err: err}
	}
	return r.awaitResponse(ctx, ch, q.method)
}

func (r *Router) awaitResponse(ctx context.Context, ch <-chan callResponse, method string) callResponse {
	select {
	case a := <-ch:
		return a
	case <-ctx.Done():
	case <-r.ctx.Done():
	}
	if r.ctx.Err() != nil { // a stopping router may also cancel the caller's context; report that as a stop, not as a timeout
		return callResponse{err: ErrStopped}
	}
	return callResponse{err: fault.New(fault.Timeout, "router.ask", method, "the request timed out; try again")}
}

// callLocal queues an RPC for an actor on this node. It returns the actor if the caller must run it, else nil.
func (r *Router) callLocal(q envelope, epoch uint64, response func(callResponse)) *Actor {
	h := r.reg.callHandlers[q.method]
	if h == nil {
		response(callResponse{err: fault.New(fault.NotSupported, "router.ask", q.method, "this node's release does not support this request; see muster upgrade status")})
		return nil
	}
	call := func(a *Actor) {
		if a.moved {
			response(callResponse{lost: true})
			return
		}
		a.from = jid.JID{}
		inbound := &inboundCall{response}
		if a.inboundCalls == nil {
			a.inboundCalls = map[*inboundCall]struct{}{}
		}
		a.inboundCalls[inbound] = struct{}{}
		reply := func(b []byte, err error) {
			if _, open := a.inboundCalls[inbound]; open {
				delete(a.inboundCalls, inbound)
				response(callResponse{body: b, err: err})
			}
		}
		defer func() {
			if v := recover(); v != nil {
				reply(nil, fault.New(fault.Internal, "router.ask", q.method, ""))
				panic(v) // panic again so that the actor's recovery handler logs it
			}
		}()
		h(&a.self, q.body, reply)
	}
	for {
		a := r.actors.need(r, q.to, epoch)
		done, start := a.enqueue(event{call: call, epoch: epoch, urgent: q.urgent})
		if done == refused {
			response(callResponse{err: fault.New(fault.Overloaded, "router.ask", q.to.String(), "the recipient's queue is full; try again later")})
		}
		switch {
		case start:
			return a
		case done != isDead:
			return nil
		}
		r.actors.remove(a)
	}
}

// inboundCall is an RPC that an actor has yet to reply to.
type inboundCall struct{ respond func(callResponse) }

// redirectCalls makes the callers of all pending RPCs retry, because the actor has moved to another node.
func (a *Actor) redirectCalls() {
	for q := range a.inboundCalls {
		q.respond(callResponse{lost: true})
	}
	a.inboundCalls = nil
}

func (c *Ctx) call(q envelope, done func(c *Ctx, response []byte, err error)) {
	q.caller = c
	queued := time.Now()

	var response []byte
	c.async(q.urgent, func(ctx context.Context) (err error) {
		if q.maxDelay > 0 && time.Since(queued) > q.maxDelay {
			return errOverloaded(c.Actor)
		}

		response, err = c.r.callWithRetries(ctx, q, nil)
		return err
	}, func(c *Ctx, err error) { done(c, response, err) })
}

// MaxCallDelay limits how long an RPC of Ctx.Call waits for a worker, while urgent RPCs overtake it. A handler that
// must recognize an outdated request has to remember the later ones for longer.
const MaxCallDelay = time.Minute

// ownsInput reports whether this actor must still handle the client's stanzas. It returns false once the actor has
// stopped, or the session has moved or was replaced. Any goroutine may call it.
func (c *Ctx) ownsInput() bool {
	if c.Session == nil {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.dead && !c.Session.transferred()
}

func (as *outboundCalls) add(node uint32, urgent bool, ch chan callResponse) (id uint64) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if as.m == nil {
		as.m = map[uint64]*outboundCall{}
	}

	as.last++
	id = frame.CallID(as.last, urgent)
	as.m[id] = &outboundCall{node: node, response: ch}
	return id
}

func (as *outboundCalls) drop(id uint64) {
	as.mu.Lock()
	defer as.mu.Unlock()
	delete(as.m, id)
}

// extend stores a part of a response.
func (as *outboundCalls) extend(node uint32, id uint64, part []byte) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if q := as.m[id]; q != nil && q.node == node {
		q.parts = append(q.parts, part...)
	}
}

// complete passes a response to the waiting caller, if there is one.
func (as *outboundCalls) complete(node uint32, id uint64, a callResponse) {
	as.mu.Lock()
	defer as.mu.Unlock()
	if q := as.m[id]; q != nil && q.node == node {
		delete(as.m, id)
		if q.parts != nil {
			a.body = append(q.parts, a.body...)
		}
		q.response <- a
	}
}

// lost makes the callers of all pending RPCs to a node retry.
func (as *outboundCalls) lost(node uint32) {
	as.mu.Lock()
	defer as.mu.Unlock()
	for id, q := range as.m {
		if q.node == node {
			delete(as.m, id)
			q.response <- callResponse{lost: true}
		}
	}
}

const (
	maxReplyPart = 512 << 10 // bytes of a response per frame
)

// sendReply sends a response, in several frames if it is large. If the link fails, the peer retries or times out.
func (r *Router) sendReply(peer uint32, id uint64, a callResponse) {
	for ; len(a.body) > maxReplyPart; a.body = a.body[maxReplyPart:] {
		if r.links.Send(peer, frame.KindReplyPart, frame.Reply{ID: id, Body: a.body[:maxReplyPart]}.Encode(), true) != nil {
			return
		}
	}
	_ = r.links.Send(peer, frame.KindReply, frame.Reply{ID: id, Body: a.body, Err: a.err, Moved: a.lost}.Encode(), true)
}

// handlePeerCall handles an RPC from another node.
func (r *Router) handlePeerCall(peer uint32, f frame.Call) {
	response := func(a callResponse) { r.sendReply(peer, f.ID, a) }
	if f.To.IsZero() {
		if r.sessions.Call(peer, f.Method, f.Body, func(b []byte, err error) { response(callResponse{body: b, err: err}) }) {
			return
		}
		b, err := r.handleNodeCall(f.Method, f.Body)
		response(callResponse{body: b, err: err})
		return
	}
	if f.Epoch <= r.applied.Load() {
		if _, where := r.locate(f.To); where != here {
			response(callResponse{lost: true})
			return
		}
	}
	q := envelope{to: f.To, method: f.Method, body: f.Body, urgent: f.Urgent()}
	if a := r.callLocal(q, f.Epoch, response); a != nil {
		r.start(a)
	}
}
