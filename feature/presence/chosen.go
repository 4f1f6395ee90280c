package presence

import (
	"time"

	"muster/feature/presence/choices"
	"muster/feature/presence/endtime"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// A status that was chosen in the web chat is the account's. The server applies it to each web chat session, because a
// session outlives a closed or frozen tab, which cannot follow a later choice.

// UseChoices connects the feature to the users' chosen status. Call it before the router starts.
func (f *Feature) UseChoices(store choices.Store) { f.choices = store }

func (f *Feature) choiceChanged(user jid.JID) {
	f.reg.Router().Active(user, func(c *router.Ctx) {
		for _, at := range c.Sessions() {
			f.followChoice(&router.Ctx{Actor: c.Actor, Session: at})
		}
	})
}

// followChoice publishes a session's presence again if it differs from the account's status.
func (f *Feature) followChoice(c *router.Ctx) {
	if !c.Session.Available() {
		return
	}

	if h := heldOf(c.Session); h.waiting != nil {
		h.hold(c, f.withChoice(c, h.waiting))
	} else if p := f.withChoice(c, c.Session.Presence); p != c.Session.Presence {
		f.broadcast(c, p, c.Session.Priority)
	}
}

// withChoice returns a presence with the account's status; p itself if it has that, or is not the web chat's.
func (f *Feature) withChoice(c *router.Ctx, p *stanza.Packet) *stanza.Packet {
	if !isWebChat(p) {
		return p
	}
	status := f.choices.StatusOf(c.State(), c.User())
	if status.Show == "" {
		return p
	}
	if !status.Lasts(time.Now()) {
		status = choices.Status{Show: choices.Automatic}
	}
	if shows(p, status) {
		return p
	}

	p = withStatus(p, status)
	for _, by := range f.complete {
		p = by.Complete(c.State(), c.User(), p)
	}
	return p
}

func isWebChat(p *stanza.Packet) bool {
	caps, ok := p.Child(stanza.NSCaps, "c")
	return ok && p.Element(caps).Attr("node") == choices.Namespace
}

func childText(p *stanza.Packet, local string) string {
	if child, ok := p.Child(stanza.NSClient, local); ok {
		return p.Element(child).Text()
	}
	return ""
}

// shows reports whether a presence expresses a status. With the automatic one, an idle client decides whether it is away.
func shows(p *stanza.Packet, status choices.Status) bool {
	show, idle := childText(p, "show"), p.Has(stanza.NSIdle, "idle")

	chosen := show
	if show == "away" && idle {
		chosen = choices.Automatic
	}
	available := show == "" && (status.Show == choices.Automatic || status.Show == choices.Available)

	return (available || chosen == status.Show) && childText(p, "status") == status.Text && endtime.Expiry(p).Equal(status.Until)
}

// withStatus replaces the availability, the status message and their expiry.
func withStatus(p *stanza.Packet, status choices.Status) *stanza.Packet {
	p = p.Without(func(ch *stanza.Child) bool {
		stated := ch.Space == stanza.NSClient && (ch.Local == "show" || ch.Local == "status")
		contradicts := ch.Space == stanza.NSIdle && status.Show == "away" // an idle client's away ranks below available
		return stated || contradicts || endtime.IsTiming(ch)
	})

	show := status.Show
	if show == choices.Automatic && p.Has(stanza.NSIdle, "idle") {
		show = "away"
	}

	b := stanza.NewBuilder("")
	if show == "away" || show == "dnd" {
		b.TextElement("show", "", show)
	}
	if status.Text != "" {
		b.TextElement("status", "", status.Text)
	}
	if !status.Until.IsZero() {
		b.Leaf("expires", choices.Namespace, "at", status.Until.UTC().Format(time.RFC3339Nano))
	}
	return p.With(b.Bytes())
}

// endChosenDND ends the account's Do not disturb when another client than the web chat leaves that state. No other
// change of its presence is certain to be the user's choice.
func (f *Feature) endChosenDND(c *router.Ctx, p *stanza.Packet) {
	before := c.Session.Presence
	available := p.Type == "" && childText(p, "show") == ""
	if !available || before == nil || childText(before, "show") != "dnd" || isWebChat(p) {
		return
	}

	if f.choices.StatusOf(c.State(), c.User()).DoNotDisturb {
		c.Propose(func(*router.Ctx, fsm.Result) {}, f.choices.ClearStatusEntry(c.State(), c.User())) // after a failure, the status visibly stays
	}
}
