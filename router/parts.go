package router

import (
	"muster/internal/jid"
	"muster/router/session"
	"muster/router/stanza"
)

// Parts are the pieces of the router's own work that one particular feature supplies, in its Setup. Any of them may be
// missing, as in tests. A new feature needs none. Unless a comment says where a function runs, it must not block.
type Parts struct {
	// The feature message. Without a MessageStore, all messages are transient. Without a Recorder, a session cannot be
	// resumed after its node fails.
	MessageStore MessageStore
	Recorder     Recorder
	// CopyNumber is called on the client's node for a stanza from the user's own bare JID. If that is a carbon copy of
	// a persisted message, it returns the original's number, and whether the user sent it. Otherwise it returns 0.
	CopyNumber func(p *stanza.Packet) (n uint64, sent bool)

	// The feature carbons. AtBind has the attribute that a new session gets for an element of its bind request.
	Copier Copier
	AtBind map[FeatureRequest]Attr

	// The feature archive. Bound returns a child of the <bound/> response of Bind 2 (XEP-0386 section 3.2), or nil. It
	// runs outside any actor.
	Bound func(user jid.JID) []byte

	// The feature presence. A session that attaches again asks Presence for the updates that its client has missed.
	Presence session.Presence
	// Lapsed runs in the user's actor for each lost session that has not resumed in time. The session can still resume
	// until its record expires, and Lapsed runs again then.
	Lapsed func(c *Ctx, s *Recorded)

	// The feature rooms.
	ServiceOrder ServiceOrder
	// NotMember runs with the session's lock held, so it may only queue work. A local session may no longer be a member
	// of a MUC room: it has lost its ServiceAttr or JoinAttr, has left this node, or has received a stanza from a room
	// that it has not joined.
	NotMember func(room jid.JID, m Member)
	// RemovalConfirmed runs on its own goroutine when a client that can resume its stream has acknowledged the presence
	// that announced its removal (Packet.IsRemoval).
	RemovalConfirmed func(room, client jid.JID)
	// ServiceAck runs on its own goroutine with the last message number that each of this node's clients has acknowledged.
	ServiceAck func(room jid.JID, last map[jid.JID]uint64)
	// GraceEnded runs on every node at the end of the grace period of lost sessions.
	GraceEnded func()
	// MessagesReloaded runs after a Raft snapshot has replaced the message log's state, which Watch handlers do not see.
	MessagesReloaded func()

	// The feature push. DomainReply receives the IQ results and errors that are routed to an IM domain itself.
	DomainReply func(p *stanza.Packet)

	// The feature federation. InterceptIQ runs before the handlers of IQ requests to accounts and IM domains, in their
	// actor. It returns true if it handles the request itself.
	InterceptIQ func(c *Ctx, iq *stanza.Packet) bool

	// The feature callcontrol. Terminated runs on each node when an administrator ends all sessions of a user.
	Terminated func(user jid.JID)

	// The feature relay.
	Peers Peers
}

// FeatureRequest names the element with which a client enables a feature during resource binding (XEP-0386 section
// 3.2).
type FeatureRequest struct{ Space, Local string }

// Attr is a session attribute; see Actor.SetAttr.
type Attr struct{ Key, Value string }

// supply gives the session table its parts.
func (p *Parts) supply(t *session.Table) {
	t.Recorder, t.CopyNumber, t.Presence = p.Recorder, p.CopyNumber, p.Presence
	t.ServiceOrder, t.OnNotMember, t.OnRemoval, t.OnServiceAck = p.ServiceOrder, p.NotMember, p.RemovalConfirmed, p.ServiceAck
	if p.MessageStore != nil {
		t.StoredAt = p.MessageStore.StoredAt
	}
}
