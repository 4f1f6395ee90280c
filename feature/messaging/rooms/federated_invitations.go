package rooms

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/messaging/rooms/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A federated user joins only with a stored invitation. Besides the mediated ones (room.invite), a room stores direct
// invitations, and one for each occupant who joined under an earlier release.

const (
	askInvite        = "rooms.invite"
	inviteRetryDelay = 10 * time.Second
)

// invitesPartner returns the local room to which a message directly invites a federated user (XEP-0249).
func (f *Feature) invitesPartner(p *stanza.Packet) (jid.JID, bool) {
	x, ok := p.Child(nsConference, "x")
	if !ok || p.IsError() || p.Type == stanza.TypeGroupchat || p.To.Local == "" || !f.isRemote(p.To) {
		return jid.JID{}, false
	}

	room, err := jid.Parse(p.Element(x).Attr("jid"))
	return room.Bare(), err == nil && f.isRoom(room)
}

// sendDirectInvitation lets the room store the invitation first, because the invitee's client may join at once.
func (f *Feature) sendDirectInvitation(c *router.Ctx, p *stanza.Packet, room jid.JID) {
	body := []byte(p.From.Bare().String() + " " + p.To.Bare().String())
	c.SendAfter(p, func(proceed func(*router.Ctx)) {
		c.Call(room, askInvite, body, func(c *router.Ctx, _ []byte, err error) {
			if err != nil && !fault.Is(err, fault.NotSupported) { // a room on an earlier release requires no invitation
				c.ReplyFault(p, err)
				return
			}
			proceed(c)
		})
	})
}

// takeDirectInvitation stores the invitation if the inviter is an occupant. It makes nobody a member, and its answer
// reveals nothing about the room.
func (f *Feature) takeDirectInvitation(c *router.Ctx, body []byte, reply func([]byte, error)) {
	from, to, _ := strings.Cut(string(body), " ")
	inviter, _ := jid.Parse(from) // the zero JID is no occupant
	invitee, err := jid.Parse(to)
	if err != nil {
		reply(nil, err)
		return
	}

	f.in(c, func(c *router.Ctx, r *room) {
		if len(r.users[inviter]) == 0 || !r.lacksInvitation(c, invitee) {
			reply(nil, nil)
			return
		}
		r.change(c, state.Change{Invite: to}, func(_ *router.Ctx, err error) { reply(nil, err) })
	})
}

// lacksInvitation reports whether a federated user needs an invitation, and would be admitted with one.
func (r *room) lacksInvitation(c *router.Ctx, who jid.JID) bool {
	a := r.access(c, who)
	return a.outsider && !a.invited && a.affiliation == state.None && !r.config.MembersOnly
}

// inviteEarlierGuests keeps the federated occupants whom the room's last node admitted without an invitation, because it
// ran an earlier release. entitled has copied.Entitled by full JID. They are in earlierGuests until theirs is stored.
func (r *room) inviteEarlierGuests(c *router.Ctx, entitled map[string]bool) {
	if !r.row {
		return
	}

	r.earlierGuests = map[jid.JID]bool{}
	for _, name := range slices.Sorted(maps.Keys(entitled)) {
		who, err := jid.Parse(name)
		if err == nil && !entitled[name] && r.f.isRemote(who) && r.lacksInvitation(c, who) {
			r.earlierGuests[who.Bare()] = true
			r.inviteEarlierGuest(c, who.Bare())
		}
	}
}

func (r *room) inviteEarlierGuest(c *router.Ctx, who jid.JID) {
	if !r.row || r.ending || !r.earlierGuests[who] {
		delete(r.earlierGuests, who)
		return
	}

	r.change(c, state.Change{Invite: who.String()}, func(c *router.Ctx, err error) {
		if err != nil {
			c.After(inviteRetryDelay, func(c *router.Ctx) { r.inviteEarlierGuest(c, who) })
			return
		}

		delete(r.earlierGuests, who)
		r.f.r.Logger().Info("room_guest_invited", "room", r.jid, "user", who)
		for _, o := range r.users[who] {
			for _, s := range o.seats {
				r.note(c, s.jid, o.nick)
			}
		}
	})
}
