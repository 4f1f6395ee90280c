package rooms

import (
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/admin/roomsapi"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Extension is what another feature adds to all rooms. Every field is optional. Extensions are called in the order in
// which they were added, and the first refusal wins.
//
// A hook that gets a Room runs in that room's actor, and must not block. It can keep transient state for the room with
// router.Value(c.Actor, …), which is lost when the room moves to another node.
type Extension struct {
	// Namespace is advertised in each room's disco#info. With Reserved, only the room may send it: it is removed from
	// the messages and the presence of occupants.
	Namespace string
	Reserved  bool
	// IQ answers a request to the room whose payload is in Namespace. Anybody can send one, even to a room that does
	// not exist, so check Room.Exists and Room.Access.
	IQ func(c *router.Ctx, r Room, iq *stanza.Packet, payload *stanza.Element)
	// Features returns further features for the disco#info that a user asks for.
	Features func(c *router.Ctx, r Room, asker jid.JID) []string

	// The groupchat message of an occupant with voice passes the next hooks in this order.

	// RefuseMessage returns the error for a message that its author may not send, or nil.
	RefuseMessage func(c *router.Ctx, r Room, author Occupant, p *stanza.Packet) *stanza.Error
	// Rewrite returns the message that the occupants get instead of p. It also sees the posts of bots.
	Rewrite func(r Room, p *stanza.Packet) *stanza.Packet
	// RefuseTransient returns the error for a message that the room would deliver without storing it, as it does a chat
	// state, or nil.
	RefuseTransient func(m *Message) *stanza.Error
	// Take returns true if the extension takes the message over. It must then call done once, at once or later.
	Take func(c *router.Ctx, r Room, m *Message, done func(error)) bool
	// Complete adds to a message that is about to be stored, or refuses it.
	Complete func(c *router.Ctx, r Room, m *Message) *stanza.Error
	// Delivered observes a stored message, also a bot's or a notice, after the occupants were sent it. A failover can
	// skip or repeat the call.
	Delivered func(c *router.Ctx, r Room, p *stanza.Packet)

	// RefuseCreation returns why a user may not create the room by joining it, or nil.
	RefuseCreation func(r Room, who jid.JID) *stanza.Error
	// RefuseInvitation returns why a JID cannot be invited, or nil.
	RefuseInvitation func(c *router.Ctx, r Room, invitee jid.JID) *stanza.Error
	// RefusePresence returns the error for a join or a status, or nil. For a new occupant, o has only its future Role.
	RefusePresence func(r Room, o Occupant, p *stanza.Packet) *stanza.Error
	// Added observes a new occupant. After a failover it sees the restored ones too.
	Added func(c *router.Ctx, r Room, o Occupant)
	// Relay observes a private message or an IQ from the real JID p.From, shown as sender, to the occupant p.To, who is
	// recipient. It returns the recipient's client that is to get an IQ, or the zero JID for the default.
	Relay func(c *router.Ctx, p *stanza.Packet, sender, recipient jid.JID, anonymous bool) jid.JID
	// Destroy returns the control log entries that delete the extension's rows of a room. They are committed in one
	// record with the room's deletion, also when a temporary room loses its last occupant. They must not fail.
	Destroy func(c *router.Ctx, r Room) []*log.Entry

	// WriteForm adds fields to an owner's configuration form (see FormField). ReadForm adds what they change to ch.
	WriteForm func(c *router.Ctx, r Room, owner jid.JID, b *stanza.Builder)
	ReadForm  func(c *router.Ctx, r Room, owner jid.JID, form stanza.Form, ch *state.Change) *stanza.Error
	// Show adds to the result of muster room show.
	Show func(room jid.JID, out *roomsapi.RoomDetails)
	// Export adds a user's data in a room to the answer to her request for access (userdata.Kind.Access).
	Export func(room, who jid.JID, b *stanza.Builder)

	// Confidential reports whether a room's mere existence discloses something about its first member. Others do not
	// discover it, service administrators do not own it, only compliance officers see it in operations, and its groups'
	// members are listed only under router.SeeHolder. That member's request for access has all of its messages.
	Confidential func(room jid.JID) bool
	Voice        *Voice
	Activity     *Activity // of at most one extension
}

// Voice reserves voice in some rooms for their owners, admins and speakers. All other occupants are visitors.
// The extension calls Feature.ReviewVoice when the speakers change by other means than the room's own rows.
type Voice struct {
	Applies   func(*state.Config) bool
	IsSpeaker func(control fsm.Reader, room, who jid.JID) bool
	Refusal   string // the error text for everybody else
}

// Activity is something, such as a call, in which one device of an occupant takes part by saying so in its presence.
// The room shows that device for the occupant, even above rooms.presence_threshold. A status is a presence's children.
type Activity struct {
	In      func(status []byte) bool
	Without func(status []byte) []byte
	Signals func(iq *stanza.Packet) bool // participants may send it to each other without the right ToWhisper
}

// Extend adds an extension. Call it in the extension's Setup.
func (f *Feature) Extend(x Extension) {
	if x.Activity != nil {
		if f.activity != nil {
			panic("rooms: two extensions with an activity")
		}
		f.activity = x.Activity
	}
	f.extensions = append(f.extensions, &x)
}
