package sip

import (
	"cmp"
	"context"
	"net/netip"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/config"
	"muster/internal/jid"
)

// callHost gives call control and the softphone gateway access to the edge.
type callHost struct {
	s       *service
	contact string // the user part of its Contact
}

// Sender implements leg.Host.
func (h callHost) Sender() leg.Sender {
	if run := h.s.run.Load(); run != nil {
		return callSender{h, run}
	}
	return nil
}

// ListenAddress implements leg.Host.
func (h callHost) ListenAddress() string {
	return cmp.Or(h.s.Addresses[keyListen], h.s.Addresses[keyTLS], h.s.Addresses[keyMutual])
}

// LocalHost implements leg.Host.
func (h callHost) LocalHost(f stack.Flow) string {
	host, _ := h.s.listener(h.s.listenerKey(f), f.Source)
	return host
}

// Domain implements leg.Host.
func (h callHost) Domain() string { return h.s.domain() }

// Account implements leg.Host.
func (h callHost) Account(u sip.Uri) (jid.JID, bool) { return h.s.account(u) }

// Guard implements leg.Host.
func (h callHost) Guard(fn func()) { h.s.guard(fn) }

// TestGateway implements leg.Host.
func (h callHost) TestGateway(ctx context.Context, live *config.Live, f stack.Flow, step func(string, func() (string, error)) bool) {
	h.s.testGateway(ctx, live, f, step)
}

type callSender struct {
	callHost
	run *run
}

// Context implements leg.Sender.
func (c callSender) Context() context.Context { return c.run.ctx }

// Address implements leg.Sender.
func (c callSender) Address(q dialog.Request, f stack.Flow) *sip.Request {
	r := c.s.aim(c.run, q, f)
	// A call to another controlled line returns to this cluster, and must not be taken for a loop.
	r.Via().Params.Add("branch", strings.TrimSuffix(r.Via().Params.GetOr("branch", ""), c.s.pending.mark))
	return r
}

// Contact implements leg.Sender.
func (c callSender) Contact(f stack.Flow, peer string) string {
	return c.s.contact(jid.JID{Local: c.contact}, f, peer)
}

// Resolve implements leg.Sender.
func (c callSender) Resolve(ctx context.Context, f stack.Flow) []netip.AddrPort {
	all, _ := c.run.client.Resolve(ctx, f.Transport, cmp.Or(next(f), f.Source))
	return all
}

// Do implements leg.Sender.
func (c callSender) Do(r *sip.Request, timeout time.Duration) *sip.Response {
	return c.s.ask(r, timeout)
}

// Begin implements leg.Sender.
func (c callSender) Begin(ctx context.Context, r *sip.Request) (sip.ClientTransaction, error) {
	return c.run.client.Begin(ctx, r)
}

// Send implements leg.Sender.
func (c callSender) Send(r *sip.Request) { c.run.client.Send(r) }

// routeCall returns the handler of a request that belongs to a call or a CSTA session; nil for any other. known: the
// handler needs no login, as within a dialog whose tag authenticates the request.
func (s *service) routeCall(q *stack.Request) (h stack.Handler, known bool) {
	if l := s.legs.Of(q.Request); l != nil {
		return l.Receive, !l.Login
	}
	h, known = s.control.Route(q)
	if call := s.phone.Route(q, h != nil); call != nil && !known {
		return call, false
	}
	if wire.Requires(q.Request, wire.ReliableExtension) { // only the softphone sends reliable provisional responses
		return func(q *stack.Request) (*sip.Response, func()) { return wire.Check(q.Request), nil }, true
	}
	return h, known
}

// SetDraining implements edges.Drainable.
func (s *service) SetDraining(on bool) {
	s.DrainState.SetDraining(on)
	s.phone.SetDraining(on)
}

// Calls implements edges.CallCarrier.
func (s *service) Calls() int { return s.phone.Calls() }
