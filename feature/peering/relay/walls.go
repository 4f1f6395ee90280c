package relay

import (
	"time"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A peer may lack this cluster's latest walls, or be too old to copy them. This cluster therefore also enforces them on the real JIDs that the room
// discloses, and can remove only its own users: one who joins is refused, and one who is joined has to leave.

const (
	wallGrace = 2 * time.Second  // for the other user's cluster to refuse the join, before the local occupant is removed
	leaveWait = 10 * time.Second // for the room to confirm a removal
)

// barrier is the state of a local client that a wall separates from occupants of a peer's room.
type barrier struct {
	hidden  map[string]*stanza.Packet // by nickname: the presence that disclosed the occupant
	leaving bool                      // nothing from the room reaches the client until the room confirms that it has left
}

type barriersKey struct{}

// walled reports whether a wall stops a stanza of a peer's room.
func (f *Feature) walled(c *router.Ctx, p *stanza.Packet) bool {
	if !f.r.BehindWall(p.To) || !f.r.IsPeerService(p.From) {
		return false
	}
	all := *router.Value(c.Actor, barriersKey{}, func() *map[jid.JID]*barrier { return &map[jid.JID]*barrier{} })
	b, nick, presence := all[p.To], p.From.Resource, p.Kind == stanza.KindPresence
	available, gone := presence && p.Type == "", presence && p.Type == stanza.TypeUnavailable
	switch {
	case presence && p.Type == stanza.TypeProbe:
		return false
	case b != nil && gone && isSelfPresence(p) && realItem(p).Attr("nick") == "": // with a nickname, it was renamed
		delete(all, p.To)
		return b.leaving
	case b != nil && b.leaving:
		return true
	case available && f.discloses(p):
		if b == nil {
			b = &barrier{hidden: map[string]*stanza.Packet{}}
			all[p.To] = b
		}
		if b.hidden[nick] == nil {
			b.hidden[nick] = p
			c.After(wallGrace, func(c *router.Ctx) {
				if seats := f.shownBy(c).to[p.To]; all[p.To] == b && b.hidden[nick] == p && len(seats) > 0 {
					f.remove(c, all, p.To, walledOut(c.User().WithResource(seats[0].name), p.To))
				}
			})
		}
		return true
	case b == nil:
		return false
	case b.hidden[nick] != nil:
		if gone {
			if delete(b.hidden, nick); len(b.hidden) == 0 {
				delete(all, p.To)
			}
		}
		return true
	case available && isSelfPresence(p) && len(f.shownBy(c).to[p.To]) == 0: // it ends the occupant list of a join
		join := stanza.WithInner(stanza.KindPresence, "", p.ID, p.To, p.From, nil)
		refusal := join.ErrorReply(stanza.NewError(stanza.PolicyViolation, router.WallText))
		inner := append(stanza.NewBuilder("").Leaf("x", stanza.NSMUC).Bytes(), refusal.Inner...)
		f.remove(c, all, p.To, stanza.WithInner(stanza.KindPresence, refusal.Type, p.ID, p.From, p.To, inner))
		return true
	}
	return false
}

// realItem returns the <item/> of an occupant's presence; nil if there is none.
func realItem(p *stanza.Packet) *stanza.Element {
	x, _ := p.Child(stanza.NSMUCUser, "x")
	return p.Element(x).Find(stanza.NSMUCUser, "item")
}

// discloses reports whether a presence has the real JID of an occupant whom a wall separates from its recipient.
func (f *Feature) discloses(p *stanza.Packet) bool {
	who, err := jid.Parse(realItem(p).Attr("jid"))
	return err == nil && who.Bare() != p.To.Bare() && !f.r.May(p.To, router.ShareRoom, who)
}

// remove takes a client out of the room and sends it a notice, which is from its occupant JID.
func (f *Feature) remove(c *router.Ctx, all map[jid.JID]*barrier, client jid.JID, notice *stanza.Packet) {
	delete(all, client)
	f.markLeft(c, client)
	f.queue.Inject(c, notice)
	b := &barrier{leaving: true}
	all[client] = b
	f.queue.Send(c, stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", client, notice.From, nil))
	c.After(leaveWait, func(*router.Ctx) {
		if all[client] == b {
			delete(all, client)
		}
	})
}

// walledOut tells an occupant that a wall has removed it, as a local room does.
func walledOut(occupant, client jid.JID) *stanza.Packet {
	x := stanza.NewBuilder("").Open("x", stanza.NSMUCUser).Open("item", "", "affiliation", "none", "role", "none")
	x.TextElement("reason", "", router.WallText)
	x.Close().Leaf("status", "", "code", "110").Leaf("status", "", "code", "321")
	return stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", occupant, client, x.Bytes())
}
