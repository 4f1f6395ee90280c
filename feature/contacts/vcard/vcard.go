// Package vcard serves vCards (XEP-0054), which anyone may read and only the owner may write.
//
// Invariants: a non-contact cannot distinguish "no vCard" from "no such user". Contacts see the directory's display
// name for a user who has set no name. LDAP attributes are shown only to cluster users who are contacts or may use user
// search. The owner receives only the data that they published, so that clients do not republish directory data.
//
// Scenario tests are in feature/contacts/vcard/testdata.
package vcard

import (
	"context"
	"slices"

	"muster/feature/contacts/vcard/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Pictures are kept apart from the cards that people send them with.
type Pictures interface {
	// Photo returns the user's picture as an element of a card, if asker may see it; nil for none.
	Photo(r fsm.Reader, owner, asker jid.JID) *stanza.Element
	// Keep returns the card as it is to be stored, and the entries that keep its picture, or remove the one there is.
	Keep(r fsm.Reader, owner jid.JID, card *stanza.Element) (rest *stanza.Element, entries []*log.Entry)
	// Published reports whether the user has published avatar metadata, which may also say that there is no avatar.
	Published(r fsm.Reader, owner jid.JID) bool
}

// Feature serves vCards.
type Feature struct {
	pictures  Pictures
	r         *router.Router
	directory Directory
}

// New returns the feature.
func New(pictures Pictures) *Feature {
	return &Feature{pictures: pictures}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.directory = router.Part[Directory](reg.Env())
	f.r = reg.Router()
	reg.HandleIQ(router.Account, stanza.NSVCard, "vCard", f.handle)
	reg.Advertise(router.Domain, stanza.NSVCard)
	reg.Advertise(router.Account, stanza.NSVCard)
	reg.Advertise(router.Account, "urn:ietf:params:xml:ns:vcard-4.0") // in a node (XEP-0292)
	return nil
}

func (f *Feature) handle(c *router.Ctx, iq *stanza.Packet) {
	switch {
	case iq.Type == stanza.TypeGet:
		f.get(c, iq)
	case !c.Own():
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "this is another user's vCard; you can change only your own")))
	default:
		f.set(c, iq)
	}
}

func (f *Feature) get(c *router.Ctx, iq *stanza.Packet) {
	if c.Own() { // as it is stored: a client that adds a picture sends all of it back
		card, _ := state.Get(c.State(), c.User())
		if card = f.illustrated(c, card, c.User()); card != nil {
			c.Reply(iq.Result(card))
			return
		}
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "you have no vCard yet")))
		return
	}
	asker := iq.From.Bare()
	card := f.illustrated(c, cardFor(c, asker), asker)
	if !f.Completes(c.User(), asker) {
		answer(c, iq, card)
		return
	}
	owner := c.User()
	c.Async(func(ctx context.Context) error {
		card = f.complete(ctx, owner, card, &older)
		return nil
	}, func(c *router.Ctx, _ error) { answer(c, iq, card) }) // if there is too much to do, the card as it was
}

func answer(c *router.Ctx, iq *stanza.Packet, card []byte) {
	if card == nil {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, ""))) // as the router answers for a user who does not exist
		return
	}
	c.Reply(iq.Result(card))
}

func (f *Feature) set(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	rest, entries := f.pictures.Keep(c.State(), c.User(), iq.Element(payload))
	card := iq.ChildBytes(payload)
	if len(entries) > 0 {
		card = rest.Append(nil)
	}
	c.ProposeReply(iq, append(entries, state.SetEntry(c.User(), card))...) // first the picture: if that is refused, the card stays as it was
}

// illustrated returns a card with the user's picture; card may be nil.
func (f *Feature) illustrated(c *router.Ctx, card []byte, asker jid.JID) []byte {
	photo := f.pictures.Photo(c.State(), c.User(), asker)
	if photo == nil {
		return card
	}
	el, err := stanza.ParseElement(card)
	if err != nil {
		el = &stanza.Element{Space: stanza.NSVCard, Local: "vCard"}
	}
	el.Children = slices.DeleteFunc(el.Children, func(n stanza.Node) bool { return n.Elem != nil && n.Elem.Local == "PHOTO" })
	el.Children = append(el.Children, stanza.Node{Elem: photo})
	return el.Append(nil)
}
