package relay

import (
	"context"
	"slices"

	roster "muster/feature/contacts/roster/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A peer forwards the stanzas of its s2s partners and external components to our users, and our users' stanzas to its
// components. A stanza crosses one peer link at most, so it cannot loop.

// Federation is this cluster's policy for s2s partners and external components.
type Federation interface {
	// Admits reports whether the federation policy accepts a stanza that a peer received over s2s.
	Admits(p *stanza.Packet) bool
	// Component returns "" unless a domain is an external component of this cluster.
	Component(domain string) string
}

// UseFederation sets the policy. Call it before Setup.
func (f *Feature) UseFederation(policy Federation) { f.federation = policy }

// ComponentHosts returns the IDs of the peers that list an external component. A component cannot take over an IM
// domain or a service alias of the mesh.
func (f *Feature) ComponentHosts(domain string) []string {
	hosts := f.mesh.ComponentHosts(domain)
	if len(hosts) == 0 || f.serves(domain) || f.r.IsLocalDomain(domain) {
		return nil
	}
	return hosts
}

// SendVia sends a local user's stanza to an external component of a peer.
func (f *Feature) SendVia(peerID string, p *stanza.Packet, id router.Transfer, done func(error)) {
	peer, ok := f.mesh.PeerByID(peerID)
	if !ok || p.Type != stanza.TypeUnavailable && f.mesh.Withheld(peerID, p.From) {
		done(fault.New(fault.Unavailable, "relay.send", p.To.Domain, "the peer cluster of the component "+p.To.Domain+" is not synchronized; try again shortly"))
		return
	}
	f.linkTo(peer).send(f.outward(p), id, 0, done)
}

// CallHome implements rpc.PeerLink.
func (f *Feature) CallHome(ctx context.Context, who jid.JID, method string, req []byte) ([]byte, error) {
	peer, ok := f.mesh.HomeOf(who)
	if !ok {
		return nil, fault.New(fault.NotFound, method, who.String(), "no peer cluster has this user")
	}
	return f.mesh.Call(ctx, peer.ID, method, req)
}

// external reports whether a JID is outside the IM and service domains of the mesh.
func (f *Feature) external(j jid.JID) bool { return !f.r.Serves(j.Domain) && !f.serves(j.Domain) }

// checkStanza decides whether a peer may send a stanza, by its sender and its recipient.
func (f *Feature) checkStanza(peerID string, p *stanza.Packet, queued bool) verdict {
	if f.external(p.From) {
		if p.To.Local == "" || !f.r.IsLocalDomain(p.To.Domain) || !f.hosts(peerID, p.From) && !f.federation.Admits(p) {
			return verdict{outcome: refused, reason: "its federation policy does not allow " + p.From.Domain + " to reach this recipient"}
		}
		return f.checkRecipient(p.To, queued)
	}
	if v := f.checkSender(peerID, p.From); v.outcome != accepted {
		v.wait = v.wait && !p.IsError()
		return v
	}
	if f.federation.Component(p.To.Domain) != "" && f.r.IsMeshUser(p.From.Bare()) {
		return verdict{}
	}
	return f.checkRecipient(p.To, queued)
}

// hosts reports whether a JID belongs to an external component of a peer.
func (f *Feature) hosts(peerID string, j jid.JID) bool {
	return slices.Contains(f.ComponentHosts(j.Domain), peerID)
}

// forwarded reports whether a connected peer may forward the presence of a user's federated or component contact.
func (f *Feature) forwarded(who, contact jid.JID, wanted func(peerID string) bool) bool {
	if at := f.r.Resolve(contact); at.Class != router.RemoteJID || at.Transport == user.SIPTransport || !f.external(contact) {
		return false
	}
	component := f.federation.Component(contact.Domain) != "" || len(f.ComponentHosts(contact.Domain)) > 0
	for _, p := range f.mesh.Peers() {
		if wanted(p.ID) && (f.hosts(p.ID, contact) || !component && slices.Contains(p.Domains, who.Domain)) && f.awaitRoom(f.linkTo(p)) {
			return true
		}
	}
	return false
}

// exchangeExternal repeats the probes between a user and an external contact, which a peer may have failed to forward.
func (f *Feature) exchangeExternal(who jid.JID, item roster.Item) {
	if item.Sub.HasTo() {
		f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", who, item.Contact, nil))
	}
	if item.Sub.HasFrom() {
		f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", item.Contact, who, nil))
	}
}
