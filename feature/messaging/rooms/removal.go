package rooms

import (
	"context"
	"strconv"
	"strings"

	message "muster/feature/messaging/message/state"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// A session that a room has removed does not resynchronize with it. The removal notice therefore stays in a mark until
// the client confirms it, and is sent again if the client resumes at another node first.

// removedAttr begins those marks. The value is the session's claims, a space, and the notice.
const removedAttr = "removed/"

// maxNotice bounds a stored notice, in bytes. A longer one is stored without its reason.
const maxNotice = 1024

func removedKey(room jid.JID) string { return removedAttr + room.Bare().String() }

// keepNotice stores a self-presence of type unavailable, unless the client asked to leave or cannot resume.
func keepNotice(c *router.Ctx, at *router.Attached, p *stanza.Packet, x *stanza.Element) {
	codes, destroyed := x.All(stanza.NSMUCUser, "status"), x.Find(stanza.NSMUCUser, "destroy") != nil
	if p.Stamp == nil || len(codes) == 1 && !destroyed || !message.Recorded(c.Messages(), at.ID) {
		return
	}
	p = p.Without(func(ch *stanza.Child) bool { return ch.Space != stanza.NSMUCUser && ch.Space != nsOccupantID })
	if len(p.Inner) > maxNotice {
		b := stanza.NewBuilder("").Open("x", stanza.NSMUCUser)
		b.Leaf("item", "", "affiliation", x.Find(stanza.NSMUCUser, "item").Attr("affiliation"), "role", NoRole.String())
		if destroyed {
			b.Leaf("destroy", "")
		}
		for _, status := range codes {
			b.Leaf("status", "", "code", status.Attr("code"))
		}
		p = stanza.WithInner(p.Kind, p.Type, "", p.From, p.To, b.Bytes())
	}
	_ = c.SetAttr(at, removedKey(p.From), strconv.FormatUint(at.QueueClaim(), 10)+" "+string(p.AppendTo(nil))) // a session without room for it gets the notice once
}

// repeatNotices sends a resumed session the removal notices that its client has not confirmed.
func repeatNotices(c *router.Ctx, at *router.Attached) {
	now := strconv.FormatUint(at.QueueClaim(), 10)
	at.Attrs(removedAttr, func(key, value string) {
		claims, xml, _ := strings.Cut(value, " ")
		if p, err := stanza.ParsePacket([]byte(xml)); err == nil && claims != now {
			_ = c.SetAttr(at, key, now+" "+xml) // on failure it is repeated at the next attach
			p.Stamp = &stanza.Stamp{Session: at.ID}
			c.Deliver(at, p)
		}
	})
}

// noticeConfirmed tells a session's home that the client has a removal notice.
func (f *Feature) noticeConfirmed(room, client jid.JID) {
	ctx, cancel := context.WithTimeout(context.Background(), reportTime)
	defer cancel()
	_, _ = f.r.Call(ctx, client, askNoticed, room.WithResource(client.Resource).String()) // else the client may get it twice
}

// dropNotice answers askNoticed.
func dropNotice(c *router.Ctx, name string, reply func(rpc.None, error)) {
	if j, err := jid.Parse(name); err == nil {
		if at := c.SessionByResource(j.Resource); at != nil {
			_ = c.SetAttr(at, removedKey(j), "") // removing a mark cannot fail
		}
	}
	reply(rpc.None{}, nil)
}
