package router

import (
	"context"

	"muster/internal/jid"
	"muster/internal/rpc"
)

// OldOnCall remains until its last caller is typed.
func (g *Registry) OldOnCall(m string, h func(*Ctx, []byte, func([]byte, error))) {
	g.OnCall(rpc.Actor[[]byte, []byte](m), h)
}

// OldOnCallNode remains until its last caller is typed.
func (g *Registry) OldOnCallNode(m string, h func([]byte) []byte) {
	g.OnCallNode(rpc.Node[[]byte, []byte](m), h)
}

// OldCallNode remains until its last caller is typed.
func (r *Router) OldCallNode(ctx context.Context, node uint32, m string, b []byte) ([]byte, error) {
	return r.callNode(ctx, node, m, b)
}

// OldCallNodes remains until its last caller is typed.
func (r *Router) OldCallNodes(ctx context.Context, m string, b []byte) map[uint32][]byte {
	return r.CallNodes(ctx, rpc.Node[[]byte, []byte](m), b)
}

// OldCall remains until its last caller is typed.
func (r *Router) OldCall(ctx context.Context, to jid.JID, m string, b []byte) ([]byte, error) {
	return r.Call(ctx, to, rpc.Actor[[]byte, []byte](m), b)
}

// OldCallWhenCurrent remains until its last caller is typed.
func (r *Router) OldCallWhenCurrent(ctx context.Context, to jid.JID, m string, b []byte) ([]byte, error) {
	return r.CallWhenCurrent(ctx, to, rpc.Actor[[]byte, []byte](m), b)
}

// OldCallWithRetryFlag remains until its last caller is typed.
func (r *Router) OldCallWithRetryFlag(ctx context.Context, to jid.JID, m string, b func(bool) []byte) ([]byte, error) {
	return r.CallWithRetryFlag(ctx, to, rpc.Actor[[]byte, []byte](m), b)
}

// OldCall remains until its last caller is typed.
func (c *Ctx) OldCall(to jid.JID, m string, b []byte, done func(*Ctx, []byte, error)) {
	c.Call(to, rpc.Actor[[]byte, []byte](m), b, done)
}

// OldCallForRemote remains until its last caller is typed.
func (c *Ctx) OldCallForRemote(to jid.JID, m string, b []byte, done func(*Ctx, []byte, error)) {
	c.CallForRemote(to, rpc.Actor[[]byte, []byte](m), b, done)
}
