package rooms

import (
	"slices"

	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// owner handles configuration and the end of the room (XEP-0045 section 10).
func (r *room) owner(c *router.Ctx, iq *stanza.Packet, query *stanza.Element) {
	x, end := query.Find(stanza.NSData, "x"), query.Find(stanza.NSMUCOwner, "destroy")
	who := r.person(c, iq.From)
	switch {
	case !r.exists():
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
	case who.Affiliation < state.Owner:
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "only owners of the room may do that"))
	case iq.Type == stanza.TypeGet:
		c.Reply(iq.Result(r.configForm(c, iq.From)))
	case end != nil:
		r.destroy(c, iq, end)
	case x == nil:
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "the form is missing: this request to a MUC room requires a data form (XEP-0004)"))
	case x.Attr("type") == "cancel":
		if r.locked { // XEP-0045 section 10.1.3: then there is to be no room
			r.destroy(c, iq, nil)
			return
		}
		c.Reply(iq.Result(nil))
	default:
		r.configure(c, iq, x)
	}
}

// configure takes a filled-in form. An empty one accepts what is.
func (r *room) configure(c *router.Ctx, iq *stanza.Packet, x *stanza.Element) {
	ch, refusal := r.read(c, stanza.ReadForm(x).Trim(), iq.From)
	if refusal == nil {
		refusal = r.mayConfigure(c, iq.From, ch.Config)
	}
	if refusal != nil {
		r.refuse(c, iq, refusal)
		return
	}
	r.change(c, ch, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		r.locked = false
		c.Reply(iq.Result(nil))
	})
}

func destroyElement(venue, reason, password string) []byte {
	b := stanza.NewBuilder(stanza.NSMUCUser).Open("destroy", "", "jid", venue)
	if password != "" {
		b.TextElement("password", "", password)
	}
	if reason != "" {
		b.TextElement("reason", "", reason)
	}
	return b.Bytes()
}

// destroy ends the room for good (XEP-0045 section 10.9).
func (r *room) destroy(c *router.Ctx, iq *stanza.Packet, d *stanza.Element) {
	venue := d.Attr("jid")
	if j, err := jid.Parse(venue); venue != "" && (err != nil || j.Bare() == r.jid) {
		r.refuse(c, iq, stanza.NewError(stanza.JIDMalformed, "the alternate room's JID is malformed or is this room's own"))
		return
	}
	e := event{extra: destroyElement(venue, d.Find(stanza.NSMUCOwner, "reason").Text(), d.Find(stanza.NSMUCOwner, "password").Text())}
	r.destroyRow(c, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		r.end(c, e)
		c.Reply(iq.Result(nil))
	})
}

// end sends everybody out of a room that is no more.
func (r *room) end(c *router.Ctx, e event) {
	for _, o := range slices.Clone(r.occupants) {
		o.is = state.None
		was := slices.Clone(o.seats)
		for _, s := range was {
			r.revoke(c, s.session, s.version, e)
			r.remove(c, s)
		}
		r.gone(c, o, was, e, false)
		r.recordPresence(c, o, compliance.Leave, e)
	}
	for session, was := range r.dropped {
		r.revoke(c, session, was.version, e)
	}
	r.forget(c, false)
}
