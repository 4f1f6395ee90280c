// Package private serves private XML storage (XEP-0049): XML elements that clients store on the server and that only
// their owner can access.
//
// Scenario tests are in feature/clients/private/testdata.
package private

import (
	"strings"

	"muster/feature/clients/private/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Shared is an element that is made of what other clients keep elsewhere.
type Shared interface {
	// Element returns the element's name and namespace.
	Element() (local, ns string)
	// Read returns the element; false: it is in private storage like all others.
	Read(r fsm.Reader, owner jid.JID) ([]byte, bool)
	// Write returns the entries that store it; none: it goes into private storage like all others.
	Write(r fsm.Reader, owner jid.JID, el *stanza.Element) []*log.Entry
	// Import is Write for an import, which deletes nothing. present: the user has such data, and it stays as it is.
	Import(r fsm.Reader, owner jid.JID, el *stanza.Element) (entries []*log.Entry, present bool)
}

// Feature serves private storage.
type Feature struct{ shared []Shared }

// New returns the feature.
func New(shared ...Shared) *Feature { return &Feature{shared} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	reg.HandleIQ(router.Account, stanza.NSPrivate, "query", f.handle)
	reg.Advertise(router.Domain, stanza.NSPrivate)
	reg.Advertise(router.Account, stanza.NSPrivate)
	return nil
}

func (f *Feature) handle(c *router.Ctx, iq *stanza.Packet) {
	if !c.Own() {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.Forbidden, "private storage is for its owner only")))
		return
	}
	query, _ := iq.Payload()
	elements := iq.Element(query).Elements()
	if refusal := check(iq.Type, elements); refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	if iq.Type == stanza.TypeGet {
		f.get(c, iq, elements[0])
		return
	}
	f.set(c, iq, elements)
}

// sharedAs returns what else has an element; nil: nothing.
func (f *Feature) sharedAs(el *stanza.Element) Shared {
	for _, s := range f.shared {
		if local, ns := s.Element(); local == el.Local && ns == el.Space {
			return s
		}
	}
	return nil
}

// check wants one element to get, one or more to set, and none of a namespace
// that the protocol gives another meaning (XEP-0049 section 2).
func check(typ string, elements []*stanza.Element) *stanza.Error {
	if len(elements) == 0 || typ == stanza.TypeGet && len(elements) > 1 {
		return stanza.NewError(stanza.BadRequest, "specify the element to retrieve")
	}
	if len(elements) > state.MaxElements {
		return stanza.NewError(stanza.PolicyViolation, "too many elements in one private XML storage request")
	}
	for _, el := range elements {
		if el.Space == "" || strings.HasPrefix(el.Space, "jabber:") || el.Space == stanza.NSVCard {
			return stanza.NewError(stanza.NotAcceptable, "the element's namespace is reserved")
		}
	}
	return nil
}

func (f *Feature) get(c *router.Ctx, iq *stanza.Packet, want *stanza.Element) {
	stored, ok := state.Get(c.State(), c.User(), want.Local, want.Space)
	if s := f.sharedAs(want); s != nil {
		if made, there := s.Read(c.State(), c.User()); there {
			stored, ok = made, true
		}
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSPrivate)
	if ok {
		b.Raw(stored)
	} else {
		b.Leaf(want.Local, want.Space)
	}
	c.Reply(iq.Result(b.Bytes()))
}

// set stores the elements. A namespace other than the query's stands on each
// of them, so that the canonical bytes fit again into an answer.
func (f *Feature) set(c *router.Ctx, iq *stanza.Packet, elements []*stanza.Element) {
	var entries []*log.Entry
	for _, el := range elements {
		if s := f.sharedAs(el); s != nil {
			entries = append(entries, s.Write(c.State(), c.User(), el)...)
			continue
		}
		entries = append(entries, state.SetEntry(c.User(), el.Local, el.Space, el.Append(nil)))
	}
	c.ProposeReply(iq, entries...)
}
