package router

import (
	"context"

	"muster/internal/jid"
	"muster/internal/rpc"
)

// callHandler handles an encoded RPC to an actor.
type callHandler func(c *Ctx, body []byte, reply func(response []byte, err error))

func addOnce[H any](handlers map[string]H, method string, h H) {
	if _, taken := handlers[method]; taken {
		panic("router: two handlers for the RPC " + method)
	}
	handlers[method] = h
}

func decodingCalls[Q, A any](h func(*Ctx, Q, func(A, error))) callHandler {
	return func(c *Ctx, body []byte, reply func([]byte, error)) {
		q, err := rpc.Decode[Q](body)
		if err != nil {
			reply(nil, err)
			return
		}

		h(c, q, func(response A, err error) { reply(rpc.Response(response, err)) })
	}
}

// Immediately adapts a handler that returns its response for Registry.OnCall.
func Immediately[Q, A any](h func(c *Ctx, request Q) (A, error)) func(*Ctx, Q, func(A, error)) {
	return func(c *Ctx, q Q, reply func(A, error)) { reply(h(c, q)) }
}

// Call sends an RPC to the actor of a JID, on whichever node it runs, and returns the response. The RPC is retried if
// the actor moves meanwhile, so a handler may receive it twice. Faults: those of the handler, NotFound for an unknown
// JID, Timeout when ctx ends, ErrStopped on a stopped router.
func (r *Router) Call[Q, A any](ctx context.Context, to jid.JID, method rpc.Actor[Q, A], q Q) (A, error) {
	return rpc.Result[A](r.callWithRetries(ctx, envelope{to: to, method: string(method), body: rpc.Encode(q)}, nil))
}

// CallWithRetryFlag is like Call, but takes a function that builds the request for each attempt. The function receives
// true on a retry. It can put that flag in the request, so that the handler avoids repeating the effects of an earlier
// attempt.
func (r *Router) CallWithRetryFlag[Q, A any](ctx context.Context, to jid.JID, method rpc.Actor[Q, A], q func(again bool) Q) (A, error) {
	body := func(again bool) []byte { return rpc.Encode(q(again)) }
	return rpc.Result[A](r.callWithRetries(ctx, envelope{to: to, method: string(method)}, body))
}

// CallWhenCurrent is like Call, but the handler runs only once its node has applied as much of the control log as this
// node has now.
func (r *Router) CallWhenCurrent[Q, A any](ctx context.Context, to jid.JID, method rpc.Actor[Q, A], q Q) (A, error) {
	return rpc.Result[A](r.callWithRetries(ctx, envelope{to: to, method: string(method), body: rpc.Encode(q), index: r.state.Index()}, nil))
}

// Call sends an RPC from inside an actor without blocking it; see Router.Call. The done callback runs in this actor
// with the response. The client's later stanzas wait until then.
//
// The RPC is no longer retried once the session moves to another node. That node handles the client's stanza again. A
// retry from this node could arrive out of order, after the client's later stanzas.
func (c *Ctx) Call[Q, A any](to jid.JID, method rpc.Actor[Q, A], q Q, done func(c *Ctx, response A, err error)) {
	c.call(envelope{to: to, method: string(method), body: rpc.Encode(q), urgent: c.isUrgent(), maxDelay: MaxCallDelay}, decodingResponse(done))
}

// CallForRemote is Call for a stanza from another server, whose sender's later stanzas the caller holds until done
// runs. The RPC is therefore urgent. Nothing can overtake it, so MaxCallDelay does not apply.
func (c *Ctx) CallForRemote[Q, A any](to jid.JID, method rpc.Actor[Q, A], q Q, done func(c *Ctx, response A, err error)) {
	c.call(envelope{to: to, method: string(method), body: rpc.Encode(q), urgent: true}, decodingResponse(done))
}

func decodingResponse[A any](done func(*Ctx, A, error)) func(*Ctx, []byte, error) {
	return func(c *Ctx, body []byte, err error) {
		response, err := rpc.Result[A](body, err)
		done(c, response, err)
	}
}
