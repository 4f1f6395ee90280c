package router

import (
	"context"
	"time"

	"muster/internal/jid"
	"muster/router/order"
	"muster/router/stanza"
)

// Transport sends stanzas to remote JIDs. Transports register with the outbound queue (feature/federation/remote).
type Transport struct {
	Name string // name that Router.Resolve returns; must never change, because user.RemoteEntry persists it
	// Serves reports whether this transport delivers to all JIDs of a domain. It must not do I/O. If Serves is nil, the
	// transport is used only for users who are individually assigned to it.
	Serves func(domain string) bool
	// Domains returns the domains to list in service discovery; it may be nil.
	Domains func() []string
	// Send sends a stanza without blocking and preserves the order of calls. p.Number is set for a persisted stanza.
	// Send must call the done callback exactly once, with one of these results:
	//   - nil: the remote side has received the stanza.
	//   - A NotFound, TooLarge or NotAcceptable fault: the outbound queue bounces the stanza immediately.
	//   - A Gone fault: the connection broke at this stanza, which is bounced if that happens repeatedly.
	//   - Any other error: the failure is temporary.
	Send func(p *stanza.Packet, done func(error))
	// SendOnce replaces Send for a transport whose remote side discards duplicates. It also takes an ID that stays the
	// same when the stanza is retransmitted. The ID is zero for a stanza that is not persisted.
	SendOnce func(p *stanza.Packet, id Transfer, done func(error))
	// Bind returns the Transfer.Recipient for a JID. The outbound queue calls it before it reads the JID's stanzas. It may be nil.
	Bind func(to jid.JID) Binding
	// Destination names the remote system that receives a JID's stanzas. Unacknowledged stanzas are limited separately
	// for each system. If Destination is nil, the JID's domain is used as the name.
	Destination func(to jid.JID) string
	// Retry tells the transport that a domain is reachable again, so that it stops delaying connection attempts. It may
	// be nil.
	Retry func(domain string)
}

// Transfer is the ID of a stanza sent from one cluster to another. The ID stays the same across retransmissions and
// failovers, so that the receiver can discard duplicates.
type Transfer struct {
	Time int64 // when the sending cluster accepted the stanza, in Unix nanoseconds; 0 turns off duplicate detection for the stanza
	ID   uint64

	Recipient     Binding // of an outbound queued stanza
	DeletedSender string  // of an outbound queued stanza: the alias of its sender, if that account is deleted
	Checked       uint64  // of an inbound stanza: the control log index at which its accounts were checked; 0: unknown
}

// Binding names the account that a peer cluster's JID had when this node looked it up.
type Binding struct {
	Peer     string // ID
	Cursor   uint64 // how far this node had applied that peer's renames and deletions
	Identity uint64 // of the account; 0: unknown
}

// Transfer returns the ID that a peer cluster gave the stanza that this actor is handling. The ID is used to detect
// duplicates when the peer resends the stanza. It is zero if the stanza did not come from a peer cluster.
func (a *Actor) Transfer() Transfer { return a.transfer }

// SetTransfer records the ID that a peer cluster gave the current stanza. The ID is used to detect duplicates.
func (a *Actor) SetTransfer(id Transfer) { a.transfer = id }

// S2SEdge gives a feature access to the server-to-server (s2s) connections. These functions only transmit; the calling
// feature decides which stanzas to send.
type S2SEdge struct {
	// Send sends a stanza and calls the done callback once: with nil when the remote server has received it, otherwise
	// with the error.
	Send func(p *stanza.Packet, done func(error))
	// Seen notifies the s2s adapter that a domain's server is reachable again; it may be nil.
	Seen func(domain string)
	// Probe tests the connection to a domain and reports each step.
	Probe func(ctx context.Context, domain string, report func(step string, took time.Duration, err error))
	// Links reports each s2s stream of this node.
	Links func(report func(domain, direction, state string, since time.Time))
}

// Components holds the functions that a protocol adapter provides for reaching the external components connected to
// this node.
type Components struct {
	// Send queues a stanza for the addressed external component without blocking. It returns false if the component is
	// not connected to this node or its buffer is full. Pass a connection ID to use only that connection, or 0 for any.
	Send func(p *stanza.Packet, connection uint64) (Receipt, bool)
	// Progress returns the highest Receipt.Number that the component has acknowledged on a connection, and whether that
	// connection is still open.
	Progress func(connection uint64) (confirmed uint64, open bool)
	// Replace closes a component's connection to this node, because the component has connected again.
	Replace func(domain string)
	// Since returns when a domain's component connected, or the zero time if it is not connected here.
	Since func(domain string) time.Time
	// Secret returns a component's shared secret, given its entry in the configured list of components.
	Secret func(entry string) string
}

// Receipt identifies a persisted stanza that an external component has yet to acknowledge. The zero Receipt means that
// no acknowledgement is expected.
type Receipt struct{ Connection, Number uint64 }

// ServiceMessageNumber returns the sequence number that a MUC room gave to a groupchat message, or 0 if the stanza has
// no such number.
func (r *Router) ServiceMessageNumber(p *stanza.Packet) uint64 {
	if r.sessions.ServiceOrder == nil || p.Kind != stanza.KindMessage || p.Type != stanza.TypeGroupchat {
		return 0
	}
	return r.sessions.ServiceOrder.Number(p)
}

// persistedByService reports whether a MUC room has already stored the message. It is then too late to reject the
// message.
func (r *Router) persistedByService(p *stanza.Packet) bool { return r.ServiceMessageNumber(p) != 0 }

// AcknowledgeRemote records that an occupant on a remote server has received a MUC room's messages up to the given
// message number. The stanza's sender is the room, and its recipient is the occupant.
func (r *Router) AcknowledgeRemote(p *stanza.Packet, number uint64) {
	r.sessions.RecordServiceAck(p.From.Bare(), p.To, number)
}

// AcknowledgeMessages removes the persisted messages with the given numbers from a JID's queue. Call it for messages
// that were delivered, and for messages that must be discarded.
func (r *Router) AcknowledgeMessages(address jid.JID, numbers ...uint64) {
	r.acknowledge(Acknowledged{User: address.Bare(), Numbers: numbers})
}

// RouteBehind is like Route, but keeps p from overtaking the sender's persisted message with the given number. If the
// number is 0, there is no such constraint.
func (a *Actor) RouteBehind(p *stanza.Packet, number uint64) {
	a.r.routeAfter(p, 0, order.Dependency{Stored: number}, a)
}

// RouteSubscription routes a presence subscription stanza after a roster change. The index argument is that change's
// control log index.
//
// For a remote recipient, the stanza is stored in the outbound queue before the client's request is acknowledged.
// Losing the stanza would leave the two users' rosters inconsistent. The queue stores it once for each id, unless
// that is zero. If the done callback gets an error, call again later.
func (c *Ctx) RouteSubscription(p *stanza.Packet, index uint64, id Transfer, done func(c *Ctx, err error)) {
	if h, _ := c.r.serviceOf(p.To); h != nil && h.Enqueue != nil {
		h.Enqueue(c, p, id, done)
		return
	}
	c.RouteChange(p, index)
	done(c, nil)
}

// HandleDomainIQ answers an IQ request that a remote JID sent to one of the cluster's IM domains. It allows only
// service discovery and ping, because the other handlers expect the sender to have a local session.
func (c *Ctx) HandleDomainIQ(iq *stanza.Packet) {
	payload, _ := iq.Payload()
	switch h := c.r.reg.iq[iqKey{Domain, payload.Space, payload.Local}]; {
	case h != nil && (payload.Space == stanza.NSDiscoInfo || payload.Space == stanza.NSDiscoItems || payload.Space == stanza.NSPing):
		h(c, iq)
	default:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
	}
}
