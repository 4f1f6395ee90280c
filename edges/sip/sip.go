// Package sip implements SIP (RFC 3261) for CUCM and phones. It accepts presence publications
// (RFC 3903), notifies subscribers of composed presence, and handles instant messages, call control and softphone calls.
//
// Callers: cmd/internal/modules lists it, and package node runs it. A request is validated (package wire), authenticated
// by IP address or password (auth.go), and then passed to a handler. Invariants: handlers never see invalid requests; a
// panic affects only one request; responses and notifications for an untrusted sender go only to the source address of
// its requests.
//
// Scenario tests are in cmd/internal/scenarios/sip_test.go, cmd/internal/scenarios/sip_delivery_test.go,
// cmd/internal/scenarios/sip_federation_test.go, cmd/internal/scenarios/sip_gateway_test.go,
// cmd/internal/scenarios/sip_interop_test.go, cmd/internal/scenarios/sip_lines_test.go,
// cmd/internal/scenarios/sip_list_test.go, cmd/internal/scenarios/sip_lockout_test.go,
// cmd/internal/scenarios/sip_message_test.go, cmd/internal/scenarios/sip_peer_test.go,
// cmd/internal/scenarios/sip_chat_session_test.go, cmd/internal/scenarios/sip_subscriber_test.go,
// cmd/internal/scenarios/sip_vendors_test.go and cmd/internal/scenarios/sip_trunk_test.go.
package sip

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges"
	"muster/edges/sip/agenda"
	"muster/edges/sip/callcontrol"
	"muster/edges/sip/leg"
	"muster/edges/sip/softphone"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/sip/pidf"
	"muster/monitor"
)

// The listeners' keys in the bootstrap file, and their names among a node's addresses.
const (
	keyListen, nameListen = "listen", "sip"
	keyTLS, nameTLS       = "tls_listen", "sip_tls"
	keyMutual, nameMutual = "mutual_tls_listen", "sip_mutual_tls"
)

// Edge declares the edge.
func Edge() edges.Edge { return EdgeWithMedia(nil) }

// EdgeWithMedia is Edge with another source of softphone audio than the media bridge, for tests of the signaling.
func EdgeWithMedia(openMedia softphone.OpenMedia) edges.Edge {
	return edges.Edge{
		Name: "sip",
		Listeners: []edges.Listener{
			{Key: keyListen, Name: nameListen, Demo: 5060, Plaintext: true, Help: "SIP trunks and phones over UDP and TCP, usually :5060"},
			{Key: keyTLS, Name: nameTLS, Demo: 5061, Help: "SIP trunks and phones over TLS, usually :5061"},
			{Key: keyMutual, Name: nameMutual, Help: "SIP trunks with mutual TLS, usually :5062"},
		},
		Harm: monitor.ImpactNone,
		Open: func(n *edges.Node) (monitor.Service, error) { return open(n, openMedia) },
	}
}

var (
	setMaxExpires = config.Duration("sip.max_expires", time.Hour, time.Minute, 24*time.Hour, config.Cluster,
		"Maximum Expires interval for SIP PUBLISH, SUBSCRIBE and REGISTER. Longer requests are reduced to it.")
	setSubscriptions = config.Int("sip.max_subscriptions", 500_000, 0, 10_000_000, config.Cluster,
		"Maximum SIP subscriptions and publications in the cluster. Each uses about 1 KiB of memory on every node.")
	setHomeHint = config.Enum("sip.home_hint", "off", []string{"off", "contact", "redirect"}, config.Cluster,
		"How a node directs a SIP trunk to the user's home node when it receives a PUBLISH for a user of another node. off: it does not. contact: with a Contact header in the response. redirect: with a SIP redirect.")
)

// Presence is the feature that composes presence.
type Presence interface {
	// People returns of whom an address tells: a user, or all who share a line or device of the call manager.
	People(address jid.JID) []jid.JID
	// Publish takes in what a phone says of a user (RFC 3903); faults: Stale for an unknown tag, NotFound, Forbidden, TooLarge.
	Publish(ctx context.Context, u jid.JID, tag string, d *pidf.Document, expires time.Duration) (newTag string, err error)
	// Report takes in what somebody says who was asked for a user's phones. It replaces what the same source said before.
	// Without a document that holds for the given time; 0 ends it.
	Report(ctx context.Context, u jid.JID, source string, d *pidf.Document, expires time.Duration) error
	// Withdraw removes this node's publications whose grant is revoked.
	Withdraw(revoked func(u jid.JID, grant string) bool)
	// Authorized reports whether a watcher may hold a subscription to a user.
	Authorized(u, watcher jid.JID) bool
	// Await waits a limited time for the presence of those users who are on peer clusters.
	Await(ctx context.Context, watcher jid.JID, users ...jid.JID)
	// Concealed returns the document for a watcher who may not see all of a user's presence; nil for any other watcher.
	Concealed(u, watcher jid.JID) *pidf.Document
	// Document returns a user's presence as everything together makes it.
	Document(u jid.JID) *pidf.Document
	// PhoneResource returns the resource for the session of the phone with the given Contact or instance ID.
	PhoneResource(binding string) string
	// PhoneNodes returns the nodes at which a user has registered phones.
	PhoneNodes(u jid.JID) []uint32
	// Watch registers fn to be told of users whose presence may have changed. For users without publications and
	// subscriptions that happens only if wanted reports true.
	Watch(fn func(u jid.JID), wanted func(u jid.JID) bool)
}

// Passwords is the feature with which administrators read a user's password for phones.
type Passwords interface {
	UsePhonePasswords(password func(u jid.JID) (string, error))
}

// service is the edge on one node.
type service struct {
	*edges.Node
	stack.DrainState
	presence Presence
	contacts Contacts
	messages Messages
	trunks   trunks
	nonces   nonces
	count    counters
	watches  watches
	pending  pending
	jobs     agenda.Workers
	ways     ways
	clients  clients
	talks    talks
	lines    Lines
	gateways *gateways
	peers    peers
	legs     leg.Table
	control  callcontrol.Backend
	phone    softphone.Gateway
	names    stack.HostNames
	run      atomic.Pointer[run] // nil: it does not run

	renderings   atomic.Uint64 // of what watchers are shown
	anchors      atomic.Pointer[anchorSet]
	certified    sync.Map // certifiedGrant → the certificate chain that obtained it at this node
	checkedTrust string   // the trunk settings at the last revocation event
}

func init() {
	// The library logs whole messages, which people wrote, at every mistake of a peer. What matters is counted and logged here.
	sip.SetDefaultLogger(slog.New(slog.DiscardHandler))
	// Many phones have no TCP: what is too long for one packet is better sent in fragments than not at all.
	sip.UDPMTUSize = 16 << 10
}

func open(n *edges.Node, openMedia softphone.OpenMedia) (monitor.Service, error) {
	s := &service{Node: n, watches: watches{all: map[watchKey]*watch{}, lists: map[jid.JID]map[watchKey]bool{}}, clients: clients{all: map[clientKey]*client{}}, talks: talks{all: map[string]*talk{}}, gateways: newGateways(),
		peers: peers{all: map[netip.AddrPort]tlsPeer{}}}
	s.pending = pending{byID: map[uint64]*outgoing{}, mark: wire.BranchMark(n.Key), room: s.goOnTelling, send: func(b []byte, to netip.AddrPort) error {
		if r := s.run.Load(); r != nil {
			return r.datagrams.send(b, to)
		}
		return net.ErrClosed
	}}
	for _, f := range n.Features {
		if p, ok := f.(Presence); ok {
			s.presence = p
		}
		if c, ok := f.(Contacts); ok {
			s.contacts = c
		}
		if p, ok := f.(Passwords); ok {
			p.UsePhonePasswords(s.password)
		}
		if t, ok := f.(Trunks); ok {
			t.UseTrunks(s.peerStatus, s.testPeers)
		}
		if m, ok := f.(Messages); ok {
			s.messages = m
		}
		if l, ok := f.(Lines); ok {
			s.lines = l
		}
	}
	if s.presence == nil || s.contacts == nil || s.lines == nil || s.messages == nil {
		return nil, fault.New(fault.Internal, "sip.open", "", "internal error: the SIP service cannot start, because this build of musterd lacks presence, line state or messaging")
	}
	s.legs.Logger, s.legs.Guard = n.Logger, s.guard
	s.control.Open(n, callHost{s, "callcontrol"}, &s.legs)
	s.phone.Open(n, callHost{s, "softphone"}, &s.legs, openMedia)
	s.phone.Contested = s.control.TakesIncomingCalls
	s.lines.OnLines(s.gateways.changed)
	s.presence.Watch(s.presenceChanged, s.isListed)
	s.contacts.WatchContacts(s.contactsChanged)
	n.Router.Soft().OnChange(s.rowChanged)
	n.Router.Registry().OnRevoke(s.revoked)
	n.Live.TLS().OnCRLs(s.crlsChanged)
	n.Router.Registry().OnCallNode(askEndGrant, s.endGrant)
	n.Router.Registry().OnCallNode(askBindings, s.unbind)
	n.Router.Registry().OnRehome(func() {
		s.inherited()
		s.jobs.Enqueue(s.guard, func() { s.presence.Withdraw(s.isRevoked) })
		s.gateways.changed()
		s.phone.ReviewMailboxes()
	})
	return s, nil
}

// Name implements monitor.Service.
func (*service) Name() string { return "sip" }

// Needs implements monitor.Service.
func (*service) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (s *service) Health() monitor.Health {
	if r := s.run.Load(); r == nil || r.failed.Load() {
		return monitor.Health{State: monitor.Stopped, Reason: "a SIP listener has stopped"}
	}
	return monitor.Health{State: monitor.Started}
}

// Changes implements edges.Hears: it follows settings and users.
func (s *service) Changes(all []fsm.Change) {
	for _, c := range all {
		if c.Table == config.SettingTable || c.Table == user.Table && (c.Before == nil || c.After == nil) {
			s.gateways.changed()
			s.phone.ReviewMailboxes()
			return
		}
	}
}
