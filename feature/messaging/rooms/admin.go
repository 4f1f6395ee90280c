package rooms

import (
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// admin handles lists, roles and affiliations (XEP-0045 sections 8 and 9).
func (r *room) admin(c *router.Ctx, iq *stanza.Packet, query *stanza.Element) {
	if !r.exists() {
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
		return
	}
	items := query.All(stanza.NSMUCAdmin, "item")
	if len(items) == 0 {
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "a JID or nickname is required"))
		return
	}
	if iq.Type == stanza.TypeGet {
		r.list(c, iq, items[0])
		return
	}
	var people []state.Person
	var roles []func(c *router.Ctx)
	var kicks []*state.Kick
	for _, item := range items {
		var refusal *stanza.Error
		if name, ok := item.LookupAttr("affiliation"); ok {
			var p state.Person
			if p, refusal = r.affiliate(c, iq.From, item, name); refusal == nil {
				people = append(people, p)
			}
		} else {
			var do func(c *router.Ctx)
			if do, refusal = r.grant(c, iq.From, item); refusal == nil {
				roles = append(roles, do)
				if item.Attr("role") == NoRole.String() {
					kicks = append(kicks, r.kicksOf(r.nicks[item.Attr("nick")])...)
				}
			}
		}
		if refusal != nil { // nothing is changed then
			r.refuse(c, iq, refusal)
			return
		}
	}
	reasons := r.reasonRecords(iq, items)
	finish := func(c *router.Ctx) {
		for _, rec := range reasons {
			r.recordAfter(c, rec)
		}
		for _, do := range roles {
			do(c)
		}
		c.Reply(iq.Result(nil))
	}
	if len(people)+len(kicks) == 0 {
		finish(c)
		return
	}
	if len(kicks) > 0 {
		r.held++ // the stored versions must remain the latest
	}
	r.change(c, state.Change{People: people, Kicks: kicks, By: iq.From.Bare().String()}, func(c *router.Ctx, err error) {
		if len(kicks) > 0 {
			defer r.release(c)
		}
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		finish(c)
	})
}

// list answers who has an affiliation or a role.
func (r *room) list(c *router.Ctx, iq *stanza.Packet, item *stanza.Element) {
	by := r.person(c, iq.From)
	at := r.seats[iq.From]
	b := stanza.NewBuilder("").Open("query", stanza.NSMUCAdmin)
	if name, ok := item.LookupAttr("affiliation"); ok {
		is, known := state.ParseAffiliation(name)
		absent := &occupant{is: by.Affiliation, role: r.roleFor(by.Affiliation)}
		readable := by.Affiliation >= state.Admin || at != nil && r.mayRead(at.who, is) || at == nil && by.Affiliation == state.Member && r.mayRead(absent, is)
		switch {
		case !known || is == state.None:
			r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "there is no list "+name))
			return
		case !readable:
			r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "you may not read that list of the room's users: it requires a higher role or affiliation"))
			return
		}
		writeName := r.nameWriter(c, iq)
		for _, p := range r.people(c) {
			if p.Affiliation == is && !r.hidesMember(c, p.JID, iq.From) {
				b.Open("item", "", "affiliation", name, "jid", p.JID, "nick", p.Nick)
				if p.Reason != "" {
					b.TextElement("reason", "", p.Reason)
				}
				writeName(b, p.JID)
				b.Close()
			}
		}
		c.Reply(iq.Result(b.Bytes()))
		return
	}
	as, ok := parseRole(item.Attr("role"))
	switch {
	case !ok || as == NoRole:
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "there is no such list of occupants; specify an affiliation, or the role moderator, participant or visitor"))
		return
	case at == nil && by.Affiliation < state.Admin || at != nil && at.who.role != Moderator:
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "you may not read that list of the room's users: it requires a higher role or affiliation"))
		return
	}
	for _, o := range r.occupants {
		if o.role == as {
			b.Leaf("item", "", "affiliation", o.is.String(), "role", o.role.String(), "nick", o.nick, "jid", o.address().String())
		}
	}
	c.Reply(iq.Result(b.Bytes()))
}

// people returns who is something to the room.
func (r *room) people(c *router.Ctx) []state.Person {
	if !r.row && !r.founder.IsZero() {
		return []state.Person{{JID: r.founder.String(), Affiliation: state.Owner}}
	}
	return state.Everybody(c.State(), r.jid, maxListedFromGroups)
}

// affiliate checks a change of an affiliation.
func (r *room) affiliate(c *router.Ctx, from jid.JID, item *stanza.Element, name string) (p state.Person, refusal *stanza.Error) {
	is, ok := state.ParseAffiliation(name)
	who, err := jid.Parse(item.Attr("jid"))
	if item.Attr("jid") == "" {
		if o := r.nicks[item.Attr("nick")]; o != nil {
			who, err = o.user, nil
		}
	}
	if !ok || err != nil || who.IsZero() {
		return p, stanza.NewError(stanza.BadRequest, "each item requires a JID or nickname and an affiliation")
	}
	by, have := r.person(c, from).Affiliation, state.PersonOf(c.State(), r.jid, who)
	if who.Bare() == r.founder && !r.row {
		have.Affiliation = state.Owner
	}
	switch {
	case by < state.Admin:
		return p, stanza.NewError(stanza.Forbidden, "only room admins and owners may do that")
	case is == state.Outcast && who.Bare() == from.Bare(): // XEP-0045 section 9.1
		return p, stanza.NewError(stanza.Conflict, "you cannot ban yourself")
	case is == state.Outcast && by == state.Admin && have.Affiliation >= state.Admin:
		return p, stanza.NewError(stanza.NotAllowed, "only owners may ban room admins and owners")
	case by == state.Admin && (have.Affiliation >= state.Admin || is >= state.Admin): // sections 10.5 and 10.8
		return p, stanza.NewError(stanza.Forbidden, "only owners may change the admin and owner lists")
	case is == state.None && have.JID == state.ByGroup:
		return p, stanza.NewError(stanza.NotAllowed, textMemberByGroup)
	case r.f.Serves(who):
		return p, stanza.NewError(stanza.NotAcceptable, "a room cannot be affiliated with a room")
	}
	p = state.Person{JID: who.Bare().String(), Affiliation: is, Reason: item.Find(stanza.NSMUCAdmin, "reason").Text()}
	if !r.f.r.May(from, router.ShareRoom, who) {
		p.Reason = ""
	}
	if is >= state.Member && item.Attr("jid") != "" {
		p.Nick = item.Attr("nick")
	}
	if p.Nick != "" && r.reservedForOther(c, p.Nick, who) {
		return p, stanza.NewError(stanza.Conflict, "this nickname is reserved for another user")
	}
	return p, nil
}

// grant checks a change of a role, and returns what makes it.
func (r *room) grant(c *router.Ctx, from jid.JID, item *stanza.Element) (func(c *router.Ctx), *stanza.Error) {
	as, ok := parseRole(item.Attr("role"))
	nick, at := item.Attr("nick"), r.seats[from]
	o := r.nicks[nick]
	by := r.person(c, from).Affiliation
	switch {
	case !ok || nick == "":
		return nil, stanza.NewError(stanza.BadRequest, "each item requires a nickname and a role")
	case by < state.Admin && (at == nil || at.who.role != Moderator):
		return nil, stanza.NewError(stanza.Forbidden, "only moderators may change an occupant's role")
	case o == nil:
		return nil, stanza.NewError(stanza.ItemNotFound, "nobody in the room has this nickname")
	case o.is > by || o.is >= state.Admin && o.is == by && o.user != from.Bare() && by != state.Owner:
		return nil, stanza.NewError(stanza.NotAllowed, "this occupant has a higher affiliation than you")
	case o.is >= state.Admin && as != Moderator && as != NoRole:
		return nil, stanza.NewError(stanza.NotAllowed, "room admins and owners are always moderators")
	case (as == Moderator || o.role == Moderator && as != NoRole) && by < state.Admin:
		return nil, stanza.NewError(stanza.NotAllowed, "only room admins and owners may grant or revoke the moderator role")
	case as > Visitor && !r.mayHaveVoice(c, o):
		return nil, stanza.NewError(stanza.NotAllowed, r.voiceRule().Refusal)
	}
	reason, actor := item.Find(stanza.NSMUCAdmin, "reason").Text(), ""
	if at != nil {
		actor = at.who.nick
	}
	return func(c *router.Ctx) {
		if r.nicks[nick] == o {
			r.setRole(c, o, as, reason, actor)
		}
	}, nil
}

// setRole gives an occupant a role; none sends them out (XEP-0045 section 8.2).
func (r *room) setRole(c *router.Ctx, o *occupant, as Role, reason, actor string) {
	if as == NoRole {
		r.expel(c, o, event{codes: []int{isKicked}, reason: reason, actor: actor})
		return
	}
	if o.role != as {
		o.role = as
		r.revokeDropped(o.user)
		r.show(c, o, event{reason: reason, actor: actor}, nil)
	}
}

// personChanged follows the log: somebody became something else to a room.
func (f *Feature) personChanged(ch fsm.Change) {
	where := jid.MustParse(state.Affiliations.KeyOf(ch).Room)
	p, was := state.ChangedPerson(ch), state.FormerAffiliation(ch)
	f.r.Active(where, func(c *router.Ctx) {
		f.room(c).reserved = nil
		f.in(c, func(c *router.Ctx, r *room) { r.personChanged(c, p, was) })
	})
}

func (r *room) personChanged(c *router.Ctx, p state.Person, was state.Affiliation) {
	if !state.Rooms.Has(c.State(), r.jid.String()) {
		return // the affiliations of a destroyed room
	}
	if !r.row {
		r.reconfigured(c)
	}
	r.invitees.uninvited = nil
	defer r.listsChanged(c, p)
	shown := false
	for _, o := range slices.Clone(r.occupants) {
		if o.user.String() == p.JID || o.user.Domain == p.JID {
			shown = shown || o.broadcast
			r.review(c, o, p.Reason)
		}
	}
	if !shown && was != p.Affiliation && max(was, p.Affiliation) >= state.Member {
		r.announceAffiliation(c, p)
	}
	if (was >= state.Member) != (p.Affiliation >= state.Member) && r.servesAllClients(c) {
		r.retitled = time.Now()
		r.announce(c, []int{104}) // clients read the title again
	}
	if who, err := jid.Parse(p.JID); err == nil && p.Affiliation < state.Member {
		r.stopAwaiting(c, who)
	}
	if max(was, p.Affiliation) == state.Owner {
		r.enforceWalls(c)
	}
}

// announceAffiliation tells the occupants who may read the member list of a change that no presence shows (XEP-0045
// section 9.3). OMEMO clients choose their recipients by it. Clients that keep versioned lists get listsChanged instead.
func (r *room) announceAffiliation(c *router.Ctx, p state.Person) {
	var to []*seat
	for _, s := range r.everybody() {
		if !s.lists && r.mayRead(s.who, state.Member) {
			to = append(to, s)
		}
	}
	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Leaf("item", "", "jid", p.JID, "affiliation", p.Affiliation.String(), "role", NoRole.String())
	r.spread(c, to, r.ofTheMoment(b))
}

// roomChanged follows the log: a room is set up differently, or is no more.
func (f *Feature) roomChanged(ch fsm.Change) {
	where, gone := jid.MustParse(state.Rooms.KeyOf(ch)), ch.After == nil
	f.r.Active(where, func(c *router.Ctx) {
		f.in(c, func(c *router.Ctx, r *room) {
			if gone {
				if r.row { // else it was this room itself
					r.row = false
					r.end(c, event{extra: destroyElement("", "", "")})
				}
				return
			}
			wasPersistent := r.row && r.config.Persistent
			r.reconfigured(c)
			if wasPersistent {
				r.emptied(c) // room.configure can make an empty room temporary
			}
		})
	})
}

// reconfigured takes in a new configuration, and tells what clients have to know (XEP-0045 section 10.2.1).
func (r *room) reconfigured(c *router.Ctx) {
	old, subject := r.config, r.subject
	r.load(c)
	r.f.count(r.jid, len(r.occupants), r.config.Persistent)
	if r.subject.Time.Before(subject.Time) {
		r.subject = subject
	}
	// An administrator may have created the room while its founder was still configuring it.
	takenOver := r.locked && r.personal(c, r.founder) != state.Owner
	r.locked = r.locked && !takenOver
	for _, o := range slices.Clone(r.occupants) {
		uninvited := o.seats[0].isRemote() && r.lostInvitation(c, o)
		if takenOver || r.closed || uninvited {
			r.review(c, o, "")
		}
	}
	if proto.Equal(old, r.config) {
		return
	}
	r.dropped = nil
	r.invitees.uninvited = nil
	codes := []int{104}
	if old.Anonymous != r.config.Anonymous {
		codes = append(codes, map[bool]int{false: 172, true: 173}[r.config.Anonymous])
	}
	if old.Unlogged != r.config.Unlogged {
		codes = append(codes, map[bool]int{false: 170, true: 171}[r.config.Unlogged])
	}
	for _, o := range slices.Clone(r.occupants) {
		switch {
		case !r.occupantAccess(o).may(ToStay):
			r.expel(c, o, event{codes: []int{membersOnly}})
		case r.voiceRule() != r.f.voiceRule(old):
			r.reviewVoice(c, o)
		case r.config.Moderated != old.Moderated && o.is < state.Member && o.role < Moderator && o.role != r.roleFor(o.is):
			o.role = r.roleFor(o.is)
			r.show(c, o, event{}, nil)
		}
	}
	r.broadcastChanged(c)
	r.hatsChanged(c, old)
	r.announce(c, codes)
}

// announce tells everybody that something about the room changed.
func (r *room) announce(c *router.Ctx, codes []int) {
	r.spread(c, r.everybody(), r.statusMessage(codes))
}

func (r *room) statusMessage(codes []int) *stanza.Packet {
	b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser)
	for _, code := range codes {
		b.Leaf("status", "", "code", strconv.Itoa(code))
	}
	return stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, "", r.jid, jid.JID{}, b.Bytes())
}
