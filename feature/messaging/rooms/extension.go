package rooms

import (
	"iter"
	"slices"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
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

	// The groupchat message of an occupant with voice passes the next five hooks in this order.

	// RefuseMessage returns the error for a message that its author may not send, or nil.
	RefuseMessage func(c *router.Ctx, r Room, author Occupant, p *stanza.Packet) *stanza.Error
	// Rewrite returns the message that the occupants get instead of p. It also sees the posts of bots.
	Rewrite func(r Room, p *stanza.Packet) *stanza.Packet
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
// The extension calls Room.ReviewVoice when the speakers change by other means than the room's own rows.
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

// In runs fn for the room whose actor c belongs to, once its occupants are known. The handlers of RPCs to a room and
// of timers begin with it.
func (f *Feature) In(c *router.Ctx, fn func(c *router.Ctx, r Room)) {
	f.in(c, func(c *router.Ctx, r *room) { fn(c, r.public()) })
}

// EachJoined runs fn in every room on this node in which a user is an occupant. It does not wait.
func (f *Feature) EachJoined(who jid.JID, fn func(c *router.Ctx, r Room)) {
	f.eachJoined(who, func(c *router.Ctx, r *room) { fn(c, r.public()) })
}

// Room is an extension's view of a room. Its methods may be called only in the room's actor.
type Room struct {
	JID jid.JID
	r   *room
}

func (r *room) public() Room { return Room{r.jid, r} }

// Exists reports whether the room is stored or has occupants.
func (v Room) Exists() bool { return v.r.exists() }

// Config returns the room's configuration, which must not be modified.
func (v Room) Config() *state.Config { return v.r.config }

// Occupant is a snapshot of a user in a room, under one nickname, with one client or several.
type Occupant struct {
	Nick        string
	User        jid.JID // bare and real, also in a semi-anonymous room
	ID          string  // see OccupantID
	Role        Role
	Affiliation state.Affiliation
	Status      []byte // children of the presence that the room shows
}

func (o *occupant) public() Occupant {
	return Occupant{o.nick, o.user, o.id, o.role, o.is, o.appearance().status}
}

func allPublic(occupants []*occupant) iter.Seq[Occupant] {
	return func(yield func(Occupant) bool) {
		for _, o := range occupants {
			if !yield(o.public()) {
				return
			}
		}
	}
}

// Occupants returns all occupants, in join order.
func (v Room) Occupants() iter.Seq[Occupant] { return allPublic(v.r.occupants) }

// OccupantsOf returns a user's occupants, one for each nickname.
func (v Room) OccupantsOf(who jid.JID) []Occupant {
	return slices.Collect(allPublic(v.r.users[who.Bare()]))
}

// Occupant returns the occupant of a client, such as a stanza's sender; false if that client has not joined.
func (v Room) Occupant(client jid.JID) (Occupant, bool) {
	if s := v.r.seats[client]; s != nil {
		return s.who.public(), true
	}
	return Occupant{}, false
}

// Audience returns a new set of the bare JIDs of the occupants and the members.
func (v Room) Audience(c *router.Ctx) map[string]bool {
	return addMembers(c.State(), v.JID, v.r.present())
}

// Discloses reports whether the room shows the presence of a role to others.
func (v Room) Discloses(as Role) bool { return v.r.discloses(&occupant{role: as}) }

// Access is what a user, joined or not, is to a room.
type Access struct {
	Role         Role              // NoRole: not an occupant
	Affiliation  state.Affiliation // includes that of the domain, and ownership as a service administrator
	Personal     state.Affiliation // granted to this JID itself
	Walled       bool              // an ethical wall separates the user from an owner or an occupant
	ReadsMembers bool              // may read the member list

	facts access
}

// Access returns what a user is to the room.
func (v Room) Access(c *router.Ctx, who jid.JID) Access {
	a := v.r.access(c, who)
	return Access{a.role, a.affiliation, a.personal, a.walled, v.r.readsMembers(a), a}
}

// Check returns the error for a user who lacks a right, or nil.
func (a Access) Check(do Right) *stanza.Error { return a.facts.decide(do) }

// ReviewVoice gives a user's occupants the role that follows from the room's Voice, if it has one.
func (v Room) ReviewVoice(c *router.Ctx, who jid.JID) {
	for _, o := range v.r.users[who] {
		if v.r.voiceRule() != nil {
			v.r.reviewVoice(c, o)
		}
	}
}

// Refuse answers a stanza with an error of the room.
func (v Room) Refuse(c *router.Ctx, p *stanza.Packet, err *stanza.Error) { v.r.refuse(c, p, err) }

// ReplyWith returns the callback for work that fills b with the result of an IQ, as by Ctx.Async.
func (v Room) ReplyWith(iq *stanza.Packet, b *stanza.Builder) func(*router.Ctx, error) {
	return v.r.replyWith(iq, b)
}

// Send sends a message to the clients of a current occupant. It is not stored.
func (v Room) Send(c *router.Ctx, to Occupant, p *stanza.Packet) {
	if o := v.r.nicks[to.Nick]; o != nil {
		for _, s := range o.seats {
			v.r.send(c, s, p)
		}
	}
}

// Notice stores a groupchat message from the room itself, and delivers it to all occupants. The archive and the
// compliance record attribute it to by, which may be the room. Repeating by and id stores no second one.
func (v Room) Notice(c *router.Ctx, by jid.JID, id string, children []byte, done func(error)) {
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, id, v.JID, v.JID, children)
	v.r.record(c, p, by, message.Origin{ID: id, To: v.JID.String()}, v.r.attachment(p, by, ""), done)
}

// Propose commits an entry about the room to the control log. Unlike with Ctx.Propose, the room is not destroyed
// meanwhile, so the entry cannot reach a later room of this name.
func (v Room) Propose(c *router.Ctx, entry *log.Entry, done func(*router.Ctx, error)) {
	r := v.r
	r.writing++
	c.Propose(func(c *router.Ctx, res fsm.Result) {
		r.writing--
		if res.Err == nil && !r.row {
			r.load(c)
		}
		done(c, res.Err)
		r.written(c)
		r.emptied(c)
	}, entry)
}

// WhenClean must precede an entry that creates the room. It runs fn once no message of a predecessor is left.
func (v Room) WhenClean(c *router.Ctx, fn func(*router.Ctx, error)) { v.r.whenClean(c, fn) }

// Message is a user's groupchat message on its way to the message log.
type Message struct {
	Author Occupant
	Sent   *stanza.Packet // as its client sent it
	Out    *stanza.Packet // as the occupants get it; a hook may replace it
	Put    message.Put    // what else a hook wants in the log entry

	q *question
}

// IsTransient reports whether the room would deliver the message without storing it, as it does a chat state.
func (m *Message) IsTransient() bool { return !lasts(m.Out) }

// IsPost reports whether a message is one with text, or the correction of one.
func IsPost(p *stanza.Packet) bool { return revision.IsOriginal(p) || revision.CorrectedID(p) != "" }

// IsCommitted reports whether an earlier attempt has stored a message.
func (v Room) IsCommitted(m *Message) bool { return v.r.f.committed(m.q) }

// Complete runs the Complete hooks for a message that an extension has taken. Commit follows unless one refuses.
func (v Room) Complete(c *router.Ctx, m *Message) *stanza.Error {
	for _, x := range v.r.f.extensions {
		if x.Complete != nil {
			if refusal := x.Complete(c, v, m); refusal != nil {
				return refusal
			}
		}
	}
	return nil
}

// Commit stores a message. done runs when it is delivered, or has failed.
func (v Room) Commit(c *router.Ctx, m *Message, done func(error)) {
	put, from := m.Put, m.Sent.From
	put.From = from.Bare().String()
	put.Origin = originOf(v.JID, m.q)
	put.Record = v.r.attachment(m.Out, from, m.q.key)
	v.r.commit(c, m.Out, put, done)
}

// Submit sends a groupchat message of c's client to the room p.To, which its user need not have joined. The extension
// handles the RPC with Submitted. refusal is the room's error stanza, or nil.
func (f *Feature) Submit(c *router.Ctx, method Submission, p *stanza.Packet, done func(c *router.Ctx, refusal *stanza.Packet, err error)) {
	q := f.keyed(c, named(c, questionOf(c, p)))
	stored := func() bool { return f.committed(q) }
	c.CallWrite(p.To.Bare(), method, *q, stored, func(c *router.Ctx, answer []byte, err error) {
		var refusal *stanza.Packet
		if len(answer) > 0 {
			refusal, err = stanza.ParsePacket(answer)
		}
		done(c, refusal, err)
	})
}

// Submitted returns the handler of an RPC of Submit. It checks only the forwarding of messages across ethical walls,
// and leaves the rest to take, as to Extension.Take. nickOf proposes the nickname of an author who is not an occupant.
func (f *Feature) Submitted(nickOf func(fsm.Reader, jid.JID) string, take func(c *router.Ctx, r Room, m *Message, done func(error))) func(*router.Ctx, question, func([]byte, error)) {
	return f.asked(func(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
		p, done := q.packet, r.respond(c, q, reply)
		if refusal := r.refuseForward(c, p); refusal != nil {
			done(refusal)
			return
		}

		r.recordOccupants(c)
		author := r.asOccupant(c, p.From.Bare(), nickOf)
		take(c, r.public(), &Message{Author: author.public(), Sent: p, Out: r.said(author, p), q: q}, done)
	})
}
