package rooms

import (
	"strconv"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// The status codes of XEP-0045 section 15.6.2 that rooms use.
const (
	seesReal    = 100 // everybody sees real addresses
	isSelf      = 110
	isLogged    = 170
	isCreated   = 201
	isBanned    = 301
	newNick     = 303
	isKicked    = 307
	lostRight   = 321
	membersOnly = 322
	isShutdown  = 332
	isLost      = 333
)

// event is what a presence tells beside who is there.
type event struct {
	codes  []int
	nick   string // the new one
	reason string
	actor  string // nickname of who did it
	extra  []byte // more inside <x/>, canonical for muc#user
	none   bool   // the occupant is gone
}

// x renders <x/> for an occupant's presence.
func (r *room) x(o *occupant, real jid.JID, e event) []byte {
	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser)
	as, address := o.role, ""
	if e.none {
		as = noRole
	}
	if !real.IsZero() {
		address = real.String()
	}
	b.Open("item", "", "affiliation", o.is.String(), "role", as.String(), "jid", address, "nick", e.nick)
	if e.actor != "" {
		b.Leaf("actor", "", "nick", e.actor)
	}
	if e.reason != "" {
		b.TextElement("reason", "", e.reason)
	}
	b.Close().Raw(e.extra)
	for _, code := range e.codes {
		b.Leaf("status", "", "code", strconv.Itoa(code))
	}
	return b.Bytes()
}

func (r *room) idElement(o *occupant) []byte {
	return append(stanza.NewBuilder("").Leaf("occupant-id", nsOccupantID, "id", o.id).Bytes(), r.externalElement(o)...)
}

// externalElement marks an occupant from outside the cluster and its peers, where the room hides real JIDs.
func (r *room) externalElement(o *occupant) []byte {
	if !r.config.Anonymous || r.f.r.IsLocalDomain(o.user.Domain) || r.f.r.IsPeer(o.user) {
		return nil
	}
	return stanza.NewBuilder("").Leaf("external", "urn:muster:external:0").Bytes()
}

// presence renders what is told of an occupant; real is the address that is shown, or zero.
func (r *room) presence(o *occupant, typ string, real jid.JID, e event) *stanza.Packet {
	inner := append(append(append([]byte(nil), o.inner...), r.idElement(o)...), r.hats(o.user)...)
	return r.withAvatar(o, stanza.WithInner(stanza.KindPresence, typ, "", r.jid.WithResource(o.nick), jid.JID{}, append(inner, r.x(o, real, e)...)))
}

// open reports whether a viewer sees real addresses.
func (r *room) open(viewer *occupant) bool { return !r.config.Anonymous || viewer.role == moderator }

// address is that of the client that an occupant's presence is from, if the viewer may see it.
func (o *occupant) address() jid.JID {
	if len(o.seats) == 0 {
		return o.user
	}
	return o.seats[0].jid
}

// view returns the presence of an available occupant as others get it; it is rendered once for all.
func (r *room) view(o *occupant, open bool) *stanza.Packet {
	i, real := 0, jid.JID{}
	if open {
		i, real = 1, o.address()
	}
	if o.shown[i] == nil {
		o.shown[i] = r.presence(o, "", real, event{})
	}
	return o.shown[i]
}

// send gives a client a stanza that many get. A presence must be the client's own.
func (r *room) send(c *router.Ctx, to *seat, p *stanza.Packet) {
	if to.away {
		return
	}
	c.Route(addressed(r.stamped(p, to), to.jid))
}

// spread gives many clients one stanza.
func (r *room) spread(c *router.Ctx, to []*seat, p *stanza.Packet) {
	all := make([]jid.JID, 0, len(to))
	for _, s := range to {
		if !s.away {
			all = append(all, s.jid)
		}
	}
	c.RouteMany(r.stamped(p, nil), all)
}

// everybody returns the clients that are in the room.
func (r *room) everybody() []*seat {
	all := make([]*seat, 0, len(r.seats))
	for _, o := range r.occupants {
		all = append(all, o.seats...)
	}
	return all
}

// others returns the clients of all but one occupant: those who do not see real addresses, and those who do.
func (r *room) others(but *occupant) (all [2][]*seat) {
	for _, v := range r.occupants {
		switch {
		case v == but:
		case r.open(v):
			all[1] = append(all[1], v.seats...)
		default:
			all[0] = append(all[0], v.seats...)
		}
	}
	return all
}

// told reports whether others hear of an occupant's presence (muc#roomconfig_presencebroadcast).
func (r *room) told(o *occupant) bool { return r.config.Broadcast&o.role.bit() == 0 }

// show tells everybody that an occupant is there, or how they are now. The
// occupant's own clients get it with codes; among them joined, last.
func (r *room) show(c *router.Ctx, o *occupant, e event, joined *seat) {
	o.shown, o.changed = [2]*stanza.Packet{}, r.nextChange()
	plain := len(e.codes) == 0 && e.reason == "" && e.actor == ""
	if r.told(o) {
		for i, to := range r.others(o) {
			switch {
			case len(to) == 0:
			case plain:
				r.spread(c, to, r.view(o, i == 1))
			default:
				r.spread(c, to, r.presence(o, "", pick(i == 1, o.address()), e))
			}
		}
	}
	for _, s := range o.seats {
		if s != joined {
			r.send(c, s, r.selfView(o, s, e))
		}
		r.note(c, s.jid, o.nick)
	}
}

func pick(open bool, j jid.JID) jid.JID {
	if open {
		return j
	}
	return jid.JID{}
}

// selfView is an occupant's presence as one of their own clients gets it.
func (r *room) selfView(o *occupant, s *seat, e event) *stanza.Packet {
	e.codes = append([]int{isSelf}, e.codes...)
	return r.presence(o, "", s.jid, e)
}

// gone tells everybody that an occupant has left, and the client that it is out.
func (r *room) gone(c *router.Ctx, o *occupant, was []*seat, e event, others bool) {
	e.none = e.nick == ""
	if others && r.told(o) {
		r.noteDeparture(c, o)
		real := o.user
		if len(was) > 0 {
			real = was[0].jid
		}
		for i, to := range r.others(o) {
			if len(to) > 0 {
				r.spread(c, to, r.presence(o, stanza.TypeUnavailable, pick(i == 1, real), e))
			}
		}
	}
	e.codes = append([]int{isSelf}, e.codes...)
	for _, s := range was {
		r.send(c, s, r.presence(o, stanza.TypeUnavailable, s.jid, e))
	}
}

// leave takes one client out of the room and tells who has to know.
func (r *room) leave(c *router.Ctx, s *seat, e event) {
	o := s.who
	last := r.remove(c, s)
	r.gone(c, o, []*seat{s}, e, last)
	if last {
		r.attend(c, o, "left", e)
	}
	if last {
		r.emptied(c)
	} else {
		o.shown = [2]*stanza.Packet{}
	}
}

// expel takes an occupant out with all clients.
func (r *room) expel(c *router.Ctx, o *occupant, e event) {
	r.moved = time.Time{}
	for session, was := range r.dropped {
		if was.user == o.user {
			r.revoke(c, session, was.version, e)
		}
	}
	r.revokeDropped(o.user)
	was := append([]*seat(nil), o.seats...)
	for _, s := range was {
		r.revoke(c, s.session, s.version, e)
		r.remove(c, s)
	}
	r.gone(c, o, was, e, true)
	r.attend(c, o, "left", e)
	r.emptied(c)
}

// takePresence handles what a client tells the room about itself.
func (r *room) takePresence(c *router.Ctx, q *question) {
	p := q.packet
	s := r.seats[p.From]
	m, marked := parseSessionAttr(q.mark)
	switch {
	case p.Type == stanza.TypeUnavailable:
		r.takeLeave(c, q)
	case p.Type != "": // probes and subscriptions are nothing to a room
	case p.To.Resource == "":
		r.refuse(c, p, stanza.NewError(stanza.JIDMalformed, "a nickname is required to join: room@service/nickname"))
	case r.seatOf(q) == nil && marked && !p.Has(stanza.NSMUC, "x") && r.void(q.session, m): // a status update, not a join
		r.notifyRemoved(c, q)
	case s == nil:
		r.enter(c, q)
	default:
		r.update(c, s, q)
	}
}

// update handles available presence from a client that has a seat.
func (r *room) update(c *router.Ctx, s *seat, q *question) {
	p, replaces := q.packet, q.session != 0 && q.session != s.session
	rejoins := replaces || p.Has(stanza.NSMUC, "x") && p.To.Resource == s.who.nick // it does not know that it is in
	switch {
	case q.session == 0:
	case rejoins || q.claims != s.version.claims:
		r.reseat(c, s, q)
	default:
		s.version = q.version()
	}
	if p.To.Resource != s.who.nick {
		r.rename(c, s, p)
	} else if s.who.inner = r.sanitize(p).Inner; !rejoins {
		r.show(c, s.who, event{}, nil)
	}
	if rejoins && p.To.Resource == s.who.nick {
		r.welcome(c, s, p, event{})
	}
}

// refuse answers a stanza with an error of the room.
func (r *room) refuse(c *router.Ctx, p *stanza.Packet, err *stanza.Error) {
	c.Reply(r.errorFor(p, err))
}

func (r *room) errorFor(p *stanza.Packet, err *stanza.Error) *stanza.Packet {
	e := *err
	e.By = r.jid
	return refusal(p, &e)
}

// refusal is the error for a stanza to a room. In a presence an <x/> says that it is about entering: some clients wait for that (XEP-0045 section 7.2).
func refusal(p *stanza.Packet, e *stanza.Error) *stanza.Packet {
	out := p.ErrorReply(e)
	if out == nil || p.Kind != stanza.KindPresence {
		return out
	}
	return stanza.WithInner(out.Kind, out.Type, out.ID, out.From, out.To, append(stanza.NewBuilder("").Leaf("x", stanza.NSMUC).Bytes(), out.Inner...))
}

// enter lets somebody in (XEP-0045 section 7.2).
func (r *room) enter(c *router.Ctx, q *question) {
	p, nick := q.packet, q.packet.To.Resource
	e := event{}
	if !r.row && len(r.occupants) == 0 {
		if refusal := r.found(c, p); refusal != nil {
			r.refuse(c, p, refusal)
			return
		}
		e.codes = append(e.codes, isCreated)
	}
	who := r.access(c, p.From)
	if refusal := r.admit(c, p, who); refusal != nil {
		if who.walled {
			c.Stopped(p, router.ByWall)
		}
		r.refuse(c, p, refusal)
		return
	}
	as := r.joinRole(who)
	if have := r.nicks[nick]; have != nil {
		as = have.role
	}
	s := &seat{jid: p.From, session: q.session, node: q.node, version: q.version(), heard: r.delivered}
	o := r.add(c, s, nick, who.affiliation, as)
	o.inner = r.sanitize(p).Inner
	r.f.figures.entered.Add(1)
	if len(o.seats) == 1 {
		r.show(c, o, event{}, s)
		r.attend(c, o, "entered", event{})
	}
	r.welcome(c, s, p, e)
	if !r.row && !r.locked {
		r.write(c, state.Change{}) // whoever founded it does not set it up
	}
}

// found makes a new room of somebody who enters one that is not there.
func (r *room) found(c *router.Ctx, p *stanza.Packet) *stanza.Error {
	info, _ := cluster.Get(c.State())
	switch {
	case info.Version < roomsSince:
		return stanza.NewError(stanza.ServiceUnavailable, "rooms require a newer cluster version: an administrator must run muster cluster version raise")
	case !c.Router().IsLocal(p.From) && !c.Router().IsMeshUser(p.From.Bare()):
		return stanza.NewError(stanza.NotAllowed, "there is no such room, and only local users may create one")
	case r.f.r.Live().String(creators) != "everyone" && !isAdmin(c, p.From) && !groups.CreatesRooms(c.State(), p.From.Bare().String()):
		return stanza.NewError(stanza.NotAllowed, "only administrators may create rooms")
	case r.f.temporary() >= int(r.f.r.Live().Int(maxTemporary)):
		return stanza.NewError(stanza.ResourceConstraint, "the limit of temporary rooms is reached: join an existing room, or try again later")
	}
	r.config, r.subject = nil, state.Subject{}
	r.load(c)
	r.founder, r.locked = p.From.Bare(), p.Has(stanza.NSMUC, "x")
	return nil
}

// roomsSince is the cluster version that knows rooms.
const roomsSince = 2

// admit says why somebody may not enter; nil if they may.
func (r *room) admit(c *router.Ctx, p *stanza.Packet, who access) *stanza.Error {
	nick := p.To.Resource
	have := r.nicks[nick]
	x, _ := p.Child(stanza.NSMUC, "x")
	who.password = p.Element(x).Find(stanza.NSMUC, "password").Text()
	if refusal := who.decide(toJoin); refusal != nil {
		return refusal
	}
	switch {
	case r.taken(nick, p.From.Bare()) || r.reservedForOther(c, nick, p.From):
		return stanza.NewError(stanza.Conflict, "this nickname is in use by another user")
	case badNick(nick):
		return stanza.NewError(stanza.NotAcceptable, "a nickname must have visible characters and at most "+strconv.Itoa(maxNick)+" bytes")
	case have == nil && len(r.occupants) >= r.capacity() && who.affiliation < state.Admin:
		return stanza.NewError(stanza.ServiceUnavailable, "the room is full")
	}
	return nil
}

// capacity is how many may be in the room.
func (r *room) capacity() int {
	most := int(r.f.r.Live().Int(maxOccupants))
	if n := int(r.config.MaxOccupants); n > 0 && n < most {
		return n
	}
	return most
}

// welcome tells a client who is there, what was said, and the subject, in this order (XEP-0045 section 7.1).
func (r *room) welcome(c *router.Ctx, s *seat, p *stanza.Packet, e event) {
	s.joined, s.welcomed = r.delivered, r.serial+1
	open := r.open(s.who)
	if since, ok := asksForLists(p); ok {
		r.sendLists(c, s, since)
		e.extra = append(e.extra, versionElement("", r.version(c))...)
	}
	var all []*stanza.Packet
	for _, v := range r.occupants {
		if v != s.who && r.told(v) {
			all = append(all, r.stamped(r.view(v, open), nil))
		}
	}
	if !r.config.Anonymous {
		e.codes = append([]int{seesReal}, e.codes...)
	}
	if !r.config.Unlogged {
		e.codes = append(e.codes, isLogged)
	}
	self := r.selfView(s.who, s, e)
	self.ID = p.ID
	all = append(append(append(all, r.stamped(self, s)), r.saidBefore(c, p)...), r.subjectMessage())
	if !s.away {
		c.RouteAll(s.jid, all) // in one piece: who is told of a thousand others is not to miss that they are in themselves
	}
}

// rename gives an occupant another nickname (XEP-0045 section 7.6).
func (r *room) rename(c *router.Ctx, s *seat, p *stanza.Packet) {
	o, nick := s.who, p.To.Resource
	switch {
	case r.nicks[nick] != nil || r.taken(nick, o.user) || r.reservedForOther(c, nick, o.user):
		r.refuse(c, p, stanza.NewError(stanza.Conflict, "this nickname is in use by another user"))
		return
	case badNick(nick):
		r.refuse(c, p, stanza.NewError(stanza.NotAcceptable, "invalid nickname"))
		return
	}
	r.gone(c, o, o.seats, event{codes: []int{newNick}, nick: nick}, true)
	r.unname(o)
	o.nick, o.inner = nick, r.sanitize(p).Inner
	r.nicks[nick], r.looks[alike(nick)] = o, o
	for _, s := range o.seats {
		r.note(c, s.jid, nick)
	}
	r.show(c, o, event{}, nil)
}
