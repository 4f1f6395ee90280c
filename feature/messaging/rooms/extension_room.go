package rooms

import (
	"iter"
	"slices"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// In runs fn for the room whose actor c belongs to, once its occupants are known. The handlers of RPCs to a room and
// of timers begin with it.
func (f *Feature) In(c *router.Ctx, fn func(c *router.Ctx, r Room)) {
	f.in(c, func(c *router.Ctx, r *room) { fn(c, r.public()) })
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
		r.emptied(c) // a temporary room can have lost its last occupant meanwhile
	}, entry)
}

// WhenClean must precede an entry that creates the room. It runs fn once no message of a predecessor is left.
func (v Room) WhenClean(c *router.Ctx, fn func(*router.Ctx, error)) { v.r.whenClean(c, fn) }
