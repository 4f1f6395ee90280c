package leg

import (
	"context"
	"net/netip"
	"slices"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
)

// The hosts that may send the messages of a dialog.

// admits checks the source of a request before it has any effect.
func (l *Leg) admits(q *stack.Request) bool {
	if l.Login || q.Trusted {
		return true
	}
	if l.Admits != nil && !l.Admits(q) {
		return false
	}
	return l.knows(q.Peer.Addr()) || l.resolvesTo(q.Peer.Addr())
}

// resolvesTo is knows for the peers that have host names. It may wait for DNS, which the check of a response must not.
func (l *Leg) resolvesTo(host netip.Addr) bool {
	ctx, cancel := context.WithTimeout(l.Run.Context(), stack.HandlerTimeout)
	defer cancel()

	d, peer := l.State()
	peer.Contact, peer.Routes = d.Target, d.Routes
	return slices.ContainsFunc(append([]stack.Flow{peer}, l.Trunks...), func(f stack.Flow) bool {
		return slices.ContainsFunc(l.Run.Resolve(ctx, f), func(at netip.AddrPort) bool { return at.Addr() == host })
	})
}

// knows reports whether a host has responded in the dialog, or is named by it or by the settings.
func (l *Leg) knows(host netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	hop, _ := stack.Flow{Contact: l.dialog.Target, Routes: l.dialog.Routes}.FirstHop() // the phone itself, if a proxy records no route
	if ip, err := netip.ParseAddr(wire.CanonicalHost(hop.Host)); err == nil && ip == host {
		return true
	}

	isHost := func(f stack.Flow) bool {
		at, ok := stack.NumericHop(f.Source)
		return ok && at.Addr() == host
	}
	return host == l.responder || host == l.destination || isHost(l.flow) || slices.ContainsFunc(l.Trunks, isHost)
}

// Responders returns the check for the responses to a request whose destination is resolved; nil unless it belongs to a call.
//
// Over UDP, a PBX with several IP addresses may respond from any of them, so a call's first response names its peer.
func (t *Table) Responders(r *sip.Request) stack.SourceCheck {
	id := sip.CallIDHeader(wire.Header(r, "Call-ID"))
	l := t.get(wire.Tag(wire.Header(r, "From")), &id)
	if l == nil || l.Login {
		return nil
	}

	to, _ := stack.NumericHop(r.Destination())
	initial := wire.Tag(wire.Header(r, "To")) == ""
	overUDP := r.Transport() == "UDP"

	l.mu.Lock()
	l.destination = to.Addr()
	l.mu.Unlock()

	return func(res sip.Message) bool {
		host := wire.Source(res).Addr()
		addressed := host == to.Addr()

		l.mu.Lock()
		if initial && !l.responder.IsValid() && (addressed || overUDP && res.Transport() == "UDP") {
			l.responder = host
		}
		l.mu.Unlock()

		return addressed || l.knows(host)
	}
}
