package sip

import (
	"sync/atomic"

	"github.com/emiago/sipgo/sip"

	"muster/edges"
)

// drainState makes a SIP edge drainable. SIP has no way to move a peer, but a 503 makes it try its next server
// (RFC 3263 section 4.3). Only OPTIONS pings and registrations get one, so a peer with no other server loses no request.
type drainState struct{ draining atomic.Bool }

var (
	_ edges.Drainable = (*service)(nil)
	_ edges.Drainable = (*federation)(nil)
)

// SetDraining implements edges.Drainable.
func (d *drainState) SetDraining(on bool) { d.draining.Store(on) }

// drainRefusal returns the response to a request outside a dialog while the node is draining, and otherwise nil.
func (d *drainState) drainRefusal(r *sip.Request) *sip.Response {
	if _, inDialog := r.To().Params.Get("tag"); inDialog || !d.draining.Load() {
		return nil
	}
	return later(respond(r, sip.StatusServiceUnavailable, "Draining"))
}
