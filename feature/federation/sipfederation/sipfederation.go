// Package sipfederation federates with SIP/SIMPLE servers, in other domains (RFC 7247) or in a partitioned IM domain.
// It holds the settings, the replicated state and the operations, and registers the transport; edges/sip speaks the
// protocol.
//
// Invariants: only listed domains are exchanged with; a listed domain is never reached over s2s; a watcher sees a user
// only while the user's roster, blocklist and walls allow it.
//
// Scenario tests are in cmd/internal/scenarios/sip_federation_test.go and
// cmd/internal/scenarios/transports_sip_test.go.
package sipfederation

import (
	"context"
	"strings"
	"sync/atomic"

	"muster/feature/contacts/blocking/reach"
	roster "muster/feature/contacts/roster/state"
	"muster/feature/federation/remote"
	"muster/feature/federation/sipfederation/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/internal/sip/sipdomain"
	"muster/router"
	"muster/router/stanza"
)

var (
	domains = config.String("sipfederation.domains", "", check(func(s *sipdomain.Settings) *string { return &s.Domains }), config.Cluster,
		"Remote domains federated over SIP, as DOMAIN or DOMAIN=PROFILE. Profiles: simple (default), microsoft, aol, sametime. Empty: SIP federation is off.").
		List(config.Spaces).Long().Consistent(notPartners)
	routes = config.String("sipfederation.routes", "", check(func(s *sipdomain.Settings) *string { return &s.Routes }), config.Cluster,
		"Static routes, as DOMAIN=HOST:PORT, or DOMAIN=tcp://HOST:PORT without TLS. Repeat a domain for failover. Empty: use the _sipfederationtls._tcp SRV record.").
		List(config.Spaces).Long()
	peerNames = config.String("sipfederation.peer_names", "", check(func(s *sipdomain.Settings) *string { return &s.Names }), config.Cluster,
		"TLS certificate names accepted from a federated SIP domain's servers, as DOMAIN=NAME. For an unlisted domain, the domain name and the hosts of its static routes are accepted.").
		List(config.Spaces).Long()
	peerNetworks = config.String("sipfederation.peer_networks", "", check(func(s *sipdomain.Settings) *string { return &s.Networks }), config.Cluster,
		"IP addresses or CIDR networks from which a federated SIP domain's servers may connect, as DOMAIN=NETWORK. Servers of an unlisted domain may connect from any IP address, but only over TLS.").
		List(config.Spaces).Long()
	authorities = config.Certificates("sipfederation.authorities",
		"CA certificates (PEM) for authenticating federated SIP servers. tls.trusted_cas does not apply. Empty: use the system's CAs.").AdmitsPeers()
)

// check validates one of the settings by itself.
func check(field func(*sipdomain.Settings) *string) func(string) error {
	return func(text string) error {
		var s sipdomain.Settings
		*field(&s) = text
		_, err := sipdomain.Parse(s)
		return err
	}
}

// notPartners refuses a domain that is listed for XMPP federation.
func notPartners(r fsm.Reader, value string) error {
	partners, _, _ := config.Effective(r, "federation.partners", 0)
	set, _ := sipdomain.Parse(sipdomain.Settings{Domains: value})
	for name := range strings.FieldsSeq(partners) {
		if j, err := jid.New("", name, ""); err == nil && set.Domains[j.Domain] != nil {
			return fault.New(fault.Conflict, "setting.set", j.Domain, j.Domain+" is federated over XMPP; remove it from federation.partners first")
		}
	}
	return nil
}

// Addresses maps between JIDs and the email addresses under which users appear to federated contacts.
type Addresses interface {
	Outward(who jid.JID) jid.JID
	Inward(to jid.JID) (jid.JID, bool)
	PeerUser(ctx context.Context, address jid.JID) (jid.JID, error)
}

// Feature is SIP federation.
type Feature struct {
	r         *router.Router
	queue     *remote.Feature
	addresses Addresses
	peers     rpc.PeerLink
	set       atomic.Pointer[sipdomain.Set]

	edge  sipdomain.Edge
	send  func(p *stanza.Packet, done func(error))
	onRow func(k sipdomain.DialogKey, deleted func() *sipdomain.Dialog)
	onUse func(u, contact jid.JID)
}

// New returns the feature and registers its transport.
func New(queue *remote.Feature, addresses Addresses) *Feature {
	f := &Feature{queue: queue, addresses: addresses}
	queue.Register(router.Transport{Name: user.SIPTransport, Serves: f.Federates, Send: func(p *stanza.Packet, done func(error)) {
		if f.send == nil {
			done(fault.New(fault.Unavailable, "sipfederation.send", p.To.Domain, "this node has no SIP federation service"))
			return
		}
		f.send(p, done)
	}})
	return f
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.Watch(state.Dialogs, f.dialogChanged)
	reg.Watch(roster.Rosters, f.rosterChanged)
	reg.Schedule(router.Job{Name: "sipfederation-arrivals", Step: f.adoptArrivals, Tables: []fsm.AnyTable{user.ArrivalTable}, Event: "sipfederation_adoption_failed"})
	reg.OnCallNode(askStatus, f.localStatus)
	return nil
}

// UseSIPEdge connects the edge, before the router starts. onDialog gets each changed dialog, with a function that
// returns its last state if it was deleted; onContact gets each changed roster item in a listed domain. Neither may block.
func (f *Feature) UseSIPEdge(edge sipdomain.Edge, send func(p *stanza.Packet, done func(error)),
	onDialog func(k sipdomain.DialogKey, deleted func() *sipdomain.Dialog), onContact func(u, contact jid.JID)) {
	f.edge, f.send, f.onRow, f.onUse = edge, send, onDialog, onContact
}

func settingsOf(live *config.Live) sipdomain.Settings {
	s := sipdomain.Settings{Domains: live.String(domains), Intradomain: live.String(user.Intradomain)}
	if s.Domains != "" || s.Intradomain != "" {
		s.Routes, s.Names, s.Networks, s.Authorities = live.String(routes), live.String(peerNames), live.String(peerNetworks), live.String(authorities)
	}
	return s
}

// SIPDomains returns the configuration in force.
func (f *Feature) SIPDomains() *sipdomain.Set {
	set, now := f.set.Load(), settingsOf(f.r.Live())
	if set == nil || set.Settings != now {
		set, _ = sipdomain.Parse(now) // each setting was validated
		f.set.Store(set)
	}
	return set
}

// Federates reports whether a domain is listed for SIP federation.
func (f *Feature) Federates(domain string) bool { return f.SIPDomains().Domains[domain] != nil }

// Outward returns the address under which a domain knows a user. A partitioned domain always uses the JID.
func (f *Feature) Outward(d *sipdomain.Domain, u jid.JID) jid.JID {
	if d.Routing != "" {
		return u
	}
	return f.addresses.Outward(u)
}

// Inward is the inverse of Outward; false if no user of this cluster has that address.
func (f *Feature) Inward(d *sipdomain.Domain, address jid.JID) (u jid.JID, ok bool) {
	if u, ok = address, true; d.Routing == "" {
		u, ok = f.addresses.Inward(address)
	}
	return u, ok && f.r.IsUser(u)
}

// ReceiveSIP passes a stanza from an authenticated peer to the inbound path. A message that was stored before is not stored again.
func (f *Feature) ReceiveSIP(ctx context.Context, p *stanza.Packet) error {
	_, err := f.queue.Receive(ctx, []*stanza.Packet{p}, p.Kind == stanza.KindMessage)
	return err
}

// Reachable ends the outbound queue's backoff for a domain.
func (f *Feature) Reachable(domain string) { f.queue.Reachable(domain) }

// Access returns what a remote watcher may learn of a user. Privacy lists may still conceal an allowed user.
func (f *Feature) Access(u, watcher jid.JID) sipdomain.Access { return f.access(u, watcher, false) }

// FetchAccess is Access for a one-time fetch, which creates no roster item: automatic approval is enough.
func (f *Feature) FetchAccess(u, watcher jid.JID) sipdomain.Access { return f.access(u, watcher, true) }

func (f *Feature) access(u, watcher jid.JID, fetch bool) sipdomain.Access {
	account, _ := user.Get(f.r.State(), u.String())
	switch item, _ := roster.Own(f.r.State(), u, watcher); {
	case !account.Active() || !account.Presence || !f.r.May(watcher, router.Route, u):
		return sipdomain.Denied
	case (fetch || item.Sub.HasFrom()) && reach.Authorized(f.r, u, watcher):
		return sipdomain.Allowed
	case item.PendingIn:
		return sipdomain.Pending
	}
	return sipdomain.Denied
}

// Watches reports whether an enabled user has, or has requested, a subscription to a contact.
func (f *Feature) Watches(u, contact jid.JID) (subscribed, requested bool) {
	if account, _ := user.Get(f.r.State(), u.String()); !account.Active() || !f.r.May(u, router.Route, contact) {
		return false, false
	}
	item, _ := roster.Own(f.r.State(), u, contact)
	return item.Sub.HasTo(), item.Ask
}

// Watched returns the contacts in listed domains that a user has, or has requested, a subscription to.
func (f *Feature) Watched(u jid.JID) (all []jid.JID) {
	set := f.SIPDomains()
	for _, item := range roster.OwnItems(f.r.State(), u) {
		if (item.Ask || item.Sub.HasTo()) && set.Domains[item.Contact.Domain] != nil {
			all = append(all, item.Contact)
		}
	}
	return all
}

func (f *Feature) rosterChanged(c fsm.Change) {
	if f.onUse == nil || len(f.SIPDomains().Domains) == 0 {
		return
	}
	u, before, after, _ := roster.DecodeChange(c)
	if after == nil {
		after = before
	}
	if after != nil && f.Federates(after.Contact.Domain) {
		f.onUse(u, after.Contact)
	}
}
