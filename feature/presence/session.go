package presence

import (
	"time"

	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// held is a session's rate of presence, and its latest presence that waits for the window to end.
type held struct {
	Meter
	waiting *stanza.Packet
}

type heldKey struct{}

func heldOf(at *router.Attached) *held {
	h, _ := at.Data(heldKey{}).(*held)
	if h == nil {
		h = &held{}
		at.SetData(heldKey{}, h)
	}
	return h
}

// broadcast handles presence without an addressee (RFC 6121 sections 4.2, 4.4 and 4.5). Where it comes too often
// only the telling of others waits: messages go by the new priority at once.
func (f *Feature) broadcast(c *router.Ctx, p *stanza.Packet, priority int8) {
	h := heldOf(c.Session)
	if p.Type == stanza.TypeUnavailable {
		h.hold(c, nil)
		f.leave(c, p)
		return
	}
	if !c.Session.Available() {
		p = f.withChoice(c, p) // the page has not read the account's status yet
	}

	wait := h.Take(time.Now(), c.Router().Live().Int(MaxUpdates))
	if wait == 0 {
		h.hold(c, nil)
		f.publish(c, p)
		return
	}
	if h.waiting == nil { // else the timer runs already
		f.publishLater(c, wait)
	}
	h.hold(c, p)
	c.SetPriority(c.Session, priority)
}

// heldAttr is the mark that carries a presence that waits to the session's next home.
const heldAttr = "presence-held"

// hold keeps a presence that waits, or for nil forgets it.
func (h *held) hold(c *router.Ctx, p *stanza.Packet) {
	if p == nil && h.waiting == nil {
		return
	}
	h.waiting = p
	text := ""
	if p != nil {
		text = string(p.AppendTo(nil))
	}
	_ = c.SetAttr(c.Session, heldAttr, text) // beyond the bounds of marks it is lost only if the home moves now
}

// takeHeld publishes what waited when the session's home moved here.
func (f *Feature) takeHeld(c *router.Ctx) {
	text := c.Session.Attr(heldAttr)
	if text == "" {
		return
	}
	_ = c.SetAttr(c.Session, heldAttr, "")
	if p, err := stanza.ParsePacket([]byte(text)); err == nil {
		f.publish(c, p)
	}
}

// publishLater publishes what the session then holds back.
func (f *Feature) publishLater(c *router.Ctx, wait time.Duration) {
	r, user, resource, id := c.Router(), c.User(), c.Session.JID.Resource, c.Session.ID
	time.AfterFunc(wait, func() {
		r.Active(user, func(c *router.Ctx) {
			at := c.SessionByResource(resource)
			if at == nil || at.ID != id {
				return
			}
			if h := heldOf(at); h.waiting != nil {
				own := &router.Ctx{Actor: c.Actor, Session: at}
				p := h.waiting
				h.hold(own, nil)
				h.Take(time.Now(), c.Router().Live().Int(MaxUpdates))
				f.publish(own, p)
			}
		})
	})
}

// publish makes p the session's presence. The first one also tells the client who is there.
func (f *Feature) publish(c *router.Ctx, p *stanza.Packet) {
	first := !c.Session.Available()
	c.Publish(c.Session, p)
	scheduleExpiry(c)
	if first {
		shown := func(colleague jid.JID) bool {
			return c.Router().PresenceStore().Online(colleague) || f.hasNotice(colleague)
		}
		roster := f.followedBy(c).AddTo(rosterstate.ItemsWith(c.State(), c.User(), shown))
		f.greet(c, roster)
		f.showNotices(c, roster)
	}
}

// greet gives a client that became available the presence of the user's other
// clients and of its contacts, and the requests that wait for an answer
// (RFC 6121 sections 4.2.2 and 3.1.3). roster may lack offline colleagues.
func (f *Feature) greet(c *router.Ctx, roster []rosterstate.Item) {
	setMuted(c.Session, mutedNow(c, c.Session, func() []rosterstate.Item { return f.watched(c) }))
	showMissing(c, f.gather(c, roster))
	for _, item := range rosterstate.Pending(c.State(), c.User()) {
		if c.Router().May(c.User(), router.Route, item.Contact) {
			c.Deliver(c.Session, request(item, c.User()))
		}
	}
}

// gather returns the rows that a session may see, and probes its remote contacts. The user's other clients come from
// the rows too, because they may still be attached to an earlier home.
func (f *Feature) gather(c *router.Ctx, roster []rosterstate.Item) (all []*presencestore.Row) {
	add := func(rows []presencestore.Row) {
		for i := range rows {
			if from := rows[i].User.WithResource(rows[i].Resource); from != c.Session.JID && accepts(c, c.Session, from) {
				all = append(all, &rows[i])
			}
		}
	}
	add(c.Router().PresenceStore().Rows(c.User()))
	for _, item := range roster {
		if c.Router().IsRemote(item.Contact) {
			probeRemote(c, item)
			continue
		}
		if item.Ask {
			f.askAgain(c, item.Contact)
		}
		if item.Sub.HasTo() {
			add(f.visibleRows(item.Contact, c.Session.JID))
		}
	}
	return all
}

// leave makes the session unavailable; p, the client's own word for it, may be nil.
func (f *Feature) leave(c *router.Ctx, p *stanza.Packet) {
	f.partDirected(c, p)
	c.Publish(c.Session, p)
}

// unbound parts from whom the session sent directed presence, unless it may resume; its row is the router's to remove.
func (f *Feature) unbound(c *router.Ctx, _ bool) {
	cancelExpiry(c.Session)
	if !c.MayResume() {
		f.partDirected(c, nil)
	}
}
