package rooms

import (
	"slices"

	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// nsPins names a room's only pubsub node (XEP-0060). Its items have no payload; their IDs are the archive IDs of the pinned messages.
const nsPins = "urn:muster:pins:0"

// pins lists, pins or unpins messages.
func (r *room) pins(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	var action *stanza.Element
	if all := el.Elements(); len(all) > 0 {
		action = all[0]
	}
	who, items := r.access(c, iq.From), action.All(stanza.NSPubSub, "item")
	switch {
	case action.Attr("node") != nsPins:
		r.refuse(c, iq, stanza.NewError(stanza.ServiceUnavailable, ""))
	case !r.exists():
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
	case !who.may(ToRead):
		r.refuse(c, iq, who.decide(ToRead))
	case iq.Type == stanza.TypeGet && action.Local == "items":
		r.listPins(c, iq)
	case iq.Type != stanza.TypeSet || action.Local != "publish" && action.Local != "retract" || len(items) != 1 || items[0].Attr("id") == "":
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "publish or retract one item whose ID is the message's stanza ID"))
	case !who.may(ToPin):
		r.refuse(c, iq, who.decide(ToPin))
	case action.Local == "publish":
		r.pin(c, iq, items[0].Attr("id"))
	default:
		r.unpin(c, iq, items[0].Attr("id"))
	}
}

func (r *room) pinned(c *router.Ctx) []string {
	stored, _ := state.Get(c.State(), r.jid)
	return stored.Pins
}

func (r *room) listPins(c *router.Ctx, iq *stanza.Packet) {
	r.f.archive.Existing(c, r.pinned(c), func(c *router.Ctx, existing []string, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		b := stanza.NewBuilder("").Open("pubsub", stanza.NSPubSub).Open("items", "", "node", nsPins)
		for _, id := range existing {
			b.Leaf("item", "", "id", id)
		}
		c.Reply(iq.Result(b.Bytes()))
	})
}

// pin also removes the pins of retracted and expired messages, so that they do not count towards the limit.
func (r *room) pin(c *router.Ctx, iq *stanza.Packet, id string) {
	ids := append(r.pinned(c), id)
	r.f.archive.Existing(c, ids, func(c *router.Ctx, existing []string, err error) {
		r.f.in(c, func(c *router.Ctx, r *room) {
			switch refusal := r.access(c, iq.From).decide(ToPin); { // the room may have been destroyed meanwhile
			case err != nil:
				r.refuse(c, iq, stanza.FromFault(err))
			case refusal != nil:
				r.refuse(c, iq, refusal)
			case !slices.Contains(existing, id):
				r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "the room has no such message"))
			default:
				gone := slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(existing, id) })
				r.changePins(c, iq, state.Change{Pin: id, Unpin: gone}, "item", id)
			}
		})
	})
}

func (r *room) unpin(c *router.Ctx, iq *stanza.Packet, id string) {
	if !slices.Contains(r.pinned(c), id) {
		c.Reply(iq.Result(nil))
		return
	}
	r.changePins(c, iq, state.Change{Unpin: []string{id}}, "retract", id)
}

// changePins commits a change and sends the occupants an event with the named element.
func (r *room) changePins(c *router.Ctx, iq *stanza.Packet, ch state.Change, element, id string) {
	r.change(c, ch, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		c.Reply(iq.Result(nil))
		b := stanza.NewBuilder("").Open("event", stanza.NSPubSub+"#event").Open("items", "", "node", nsPins).Leaf(element, "", "id", id)
		r.spread(c, r.everybody(), stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, "", r.jid, jid.JID{}, b.Bytes()))
	})
}
