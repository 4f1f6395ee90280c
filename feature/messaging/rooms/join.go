package rooms

import (
	"math"
	"strconv"
	"time"

	"muster/feature/messaging/rooms/state"
	"muster/feature/presence"
	"muster/router"
	"muster/router/stanza"
)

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
		r.refuseJoin(c, q, refusal)
		return
	}
	as := r.joinRole(who)
	if have := r.nicks[nick]; have != nil {
		as = have.role
	} else {
		r.resize(c, 1)
	}
	s := &seat{jid: p.From, session: q.session, node: q.node, version: q.version(), heard: r.delivered}
	o := r.add(c, s, nick, who.affiliation, as)
	changed := r.setStatus(s, r.sanitize(p).Inner)
	r.f.figures.entered.Add(1)
	if len(o.seats) == 1 {
		r.show(c, o, event{}, s)
		r.attend(c, o, "entered", event{})
	} else if changed {
		r.show(c, o, event{}, s)
	}
	r.welcome(c, s, p, e)
	if !r.row && !r.locked {
		r.write(c, state.Change{}) // whoever founded it does not set it up
	}
}

// refuseJoin sends a join's error once, even if the RPC is retried, and even through a full link or mailbox.
func (r *room) refuseJoin(c *router.Ctx, q *question, err *stanza.Error) {
	if q.session != 0 && r.exists() {
		r.bury(c, q.session, version{}).refused = q.version()
	}
	c.RouteAll(q.packet.From, []*stanza.Packet{r.errorFor(q.packet, err)})
}

// found makes a new room of somebody who enters one that is not there.
func (r *room) found(c *router.Ctx, p *stanza.Packet) *stanza.Error {
	switch refusal := r.mayCreate(c, p.From); {
	case !c.Router().IsLocal(p.From) && !c.Router().IsMeshUser(p.From.Bare()):
		return stanza.NewError(stanza.NotAllowed, "there is no such room, and only local users may create one")
	case refusal != nil:
		return refusal
	case r.f.temporary() >= int(r.f.r.Live().Int(maxTemporary)):
		return stanza.NewError(stanza.ResourceConstraint, "the limit of temporary rooms is reached: join an existing room, or try again later")
	}
	if r.config, r.subject = nil, (state.Subject{}); r.isGroupChat(c) {
		r.config = groupChatConfig(r.f.r.Live())
	}
	r.load(c)
	r.founder, r.locked = p.From.Bare(), p.Has(stanza.NSMUC, "x")
	return nil
}

// admit says why somebody may not enter; nil if they may.
func (r *room) admit(c *router.Ctx, p *stanza.Packet, who access) *stanza.Error {
	nick := p.To.Resource
	have := r.nicks[nick]
	x, _ := p.Child(stanza.NSMUC, "x")
	who.password = p.Element(x).Find(stanza.NSMUC, "password").Text()
	if refusal := who.decide(ToJoin); refusal != nil {
		return refusal
	}
	switch {
	case r.taken(nick, p.From.Bare()) || r.reservedForOther(c, nick, p.From):
		return stanza.NewError(stanza.Conflict, "this nickname is in use by another user")
	case badNick(nick):
		return stanza.NewError(stanza.NotAcceptable, "a nickname must have visible characters and at most "+strconv.Itoa(maxNick)+" bytes")
	case have == nil && who.affiliation < state.Admin && len(r.occupants) >= r.capacityFor(who.affiliation == state.Member):
		return stanza.NewError(stanza.ServiceUnavailable, "the room is full")
	}

	var o Occupant
	if have != nil {
		o = have.public()
	}
	o.Role = r.joinRole(who)
	return r.refusePresence(o, p)
}

// refusePresence asks the extensions about a join or a new status.
func (r *room) refusePresence(o Occupant, p *stanza.Packet) *stanza.Error {
	for _, x := range r.f.extensions {
		if x.RefusePresence != nil {
			if refusal := x.RefusePresence(r.public(), o, p); refusal != nil {
				return refusal
			}
		}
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

// capacityFor is capacity for members, whom only the room's own lower limit turns away, or for others.
func (r *room) capacityFor(members bool) int {
	most := r.capacity()
	if members && most == int(r.f.r.Live().Int(maxOccupants)) {
		return math.MaxInt
	}
	return most
}

// welcome tells a client who is there, what was said, and the subject, in this order (XEP-0045 section 7.1).
func (r *room) welcome(c *router.Ctx, s *seat, p *stanza.Packet, e event) {
	s.joined, s.listed = r.delivered, r.nextChange().Serial
	if s.welcomed == 0 { // a client whose join is replayed keeps its first list
		s.welcomed = s.listed
	}
	r.note(c, s.jid, s.who.nick)
	r.pacer.charge(joinCost)
	if since, ok := asksForLists(p); ok {
		r.sendLists(c, s, since)
		e.extra = append(e.extra, versionElement("", r.version(c))...)
	}
	if !r.config.Anonymous {
		e.codes = append([]int{seesReal}, e.codes...)
	}
	if !r.config.Unlogged {
		e.codes = append(e.codes, isLogged)
	}
	self := r.selfView(s.who, s, e)
	self.ID = p.ID
	var missed func(change) bool
	if s.behind != 0 { // it joins again, and may keep its list
		missed = func(ch change) bool { return ch.Serial > s.behind }
	}
	all := r.chain(s, stanza.Step{To: s.listed}, r.changesFor(c, s, missed, true), self)
	all = append(append(all, r.saidBefore(c, p)...), r.subjectMessage())
	if time.Since(r.retitled) < titleLead {
		all = append(all, r.statusMessage([]int{104}))
	}
	if !s.away {
		r.sendBatch(c, s, all)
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
	case o.renames.Take(time.Now(), r.f.r.Live().Int(presence.MaxUpdates)) > 0:
		r.refuse(c, p, stanza.NewError(stanza.ResourceConstraint, "too many nickname changes; try again in ten seconds"))
		return
	}
	r.gone(c, o, o.seats, event{codes: []int{newNick}, nick: nick}, true)
	r.unname(o)
	o.nick = nick
	r.setStatus(s, r.sanitize(p).Inner)
	r.name(o)
	for _, s := range o.seats {
		r.note(c, s.jid, nick)
	}
	r.show(c, o, event{}, nil)
}
