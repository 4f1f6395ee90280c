// Package leg runs the SIP dialogs of calls: INVITE transactions, requests within a dialog and session timers.
// Session descriptions are opaque to it.
//
// Callers: call control and the softphone gateway. Guarantees: every 2xx response to an INVITE is acknowledged, and an
// INVITE that is abandoned is cancelled or hung up.
package leg

import (
	"context"
	"net/netip"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/fsm/config"
	"muster/internal/jid"
)

// Host is the SIP edge, which owns the listeners and authenticates requests.
type Host interface {
	// Sender returns nil while the edge is stopped.
	Sender() Sender
	// ListenAddress returns the address of a configured listener, or "".
	ListenAddress() string
	// LocalHost returns the IP address or host name of this node on the way to a peer.
	LocalHost(f stack.Flow) string
	// Domain returns the host part of this cluster's own URIs.
	Domain() string
	// Account returns the JID that a URI names.
	Account(u sip.Uri) (jid.JID, bool)
	// Guard runs fn and recovers its panic.
	Guard(fn func())
	// TestGateway runs the steps of a connection test.
	TestGateway(ctx context.Context, live *config.Live, f stack.Flow, step func(name string, do func() (string, error)) bool)
}

// Sender sends requests between a start and a stop of the edge.
type Sender interface {
	// Context ends when the edge stops.
	Context() context.Context
	// Address returns a request with its Via and destination.
	Address(q dialog.Request, f stack.Flow) *sip.Request
	// Contact returns this node's Contact value for a flow whose next hop is peer.
	Contact(f stack.Flow, peer string) string
	// Resolve returns the addresses of a flow's first hop, or else of its source; none if the DNS lookup fails.
	Resolve(ctx context.Context, f stack.Flow) []netip.AddrPort
	// Do returns the final response to a request, or nil.
	Do(r *sip.Request, timeout time.Duration) *sip.Response
	// Begin starts a transaction. ctx bounds only the connection attempt.
	Begin(ctx context.Context, r *sip.Request) (sip.ClientTransaction, error)
	// Send sends a request without a transaction.
	Send(r *sip.Request)
}
