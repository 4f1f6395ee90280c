package rooms

import (
	"strings"

	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// A federated user joins only with a stored invitation. Besides the mediated ones (room.invite), a room stores direct
// invitations.

// invitesPartner returns the local room to which a message directly invites a federated user (XEP-0249).
func (f *Feature) invitesPartner(p *stanza.Packet) (jid.JID, bool) {
	x, ok := p.Child(nsConference, "x")
	if !ok || p.IsError() || p.Type == stanza.TypeGroupchat || p.To.Local == "" || !f.IsFederated(p.To) {
		return jid.JID{}, false
	}

	room, err := jid.Parse(p.Element(x).Attr("jid"))
	return room.Bare(), err == nil && f.Serves(room)
}

// sendDirectInvitation lets the room store the invitation first, because the invitee's client may join at once.
func (f *Feature) sendDirectInvitation(c *router.Ctx, p *stanza.Packet, room jid.JID) {
	parties := p.From.Bare().String() + " " + p.To.Bare().String()
	c.SendAfter(p, func(proceed func(*router.Ctx)) {
		c.Call(room, askInvite, parties, func(c *router.Ctx, _ rpc.None, err error) {
			if err != nil {
				c.ReplyFault(p, err)
				return
			}
			proceed(c)
		})
	})
}

// takeDirectInvitation stores the invitation if the inviter is an occupant. It makes nobody a member, and its answer
// reveals nothing about the room.
func (f *Feature) takeDirectInvitation(c *router.Ctx, parties string, reply func(rpc.None, error)) {
	from, to, _ := strings.Cut(parties, " ")
	inviter, _ := jid.Parse(from) // the zero JID is no occupant
	invitee, err := jid.Parse(to)
	if err != nil {
		reply(rpc.None{}, err)
		return
	}

	f.in(c, func(c *router.Ctx, r *room) {
		if len(r.users[inviter]) == 0 || !r.lacksInvitation(c, invitee) {
			reply(rpc.None{}, nil)
			return
		}
		r.change(c, state.Change{Invite: to}, func(_ *router.Ctx, err error) { reply(rpc.None{}, err) })
	})
}

// lacksInvitation reports whether a federated user needs an invitation, and would be admitted with one.
func (r *room) lacksInvitation(c *router.Ctx, who jid.JID) bool {
	a := r.access(c, who)
	return a.outsider && !a.invited && a.affiliation == state.None && !r.config.MembersOnly
}
