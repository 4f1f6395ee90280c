// Package bookmarks gives all clients of a user the same MUC room bookmarks, whichever format they use: one PEP item
// per room (XEP-0402), or a single legacy element in private XML storage (XEP-0049) or PEP (XEP-0048). The private
// storage and pubsub features call it.
//
// Invariants: the XEP-0402 items are the stored copy; the legacy element is generated from them on each read, so
// concurrent changes to different rooms are not lost. The element's other content (URL bookmarks) stays in private
// storage.
//
// Scenario tests are in feature/clients/bookmarks/testdata and cmd/internal/scenarios/pubsub_test.go.
package bookmarks

import (
	"bytes"
	"slices"

	privatestate "muster/feature/clients/private/state"
	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// The element of older clients, and the node with an item for each room.
const (
	storageNS = "storage:bookmarks"
	node      = state.BookmarksNode
)

// Feature keeps the forms of bookmarks the same.
type Feature struct{}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	reg.Advertise(router.Account, node+"#compat", node+"#compat-pep")
	reg.OnBind(f.takeOver)
	return nil
}

func (f *Feature) takeOver(c *router.Ctx) {
	if entries := f.Convert(c.State(), c.User()); entries != nil {
		c.ProposeSequentially(func(*router.Ctx, fsm.Result) {}, entries...) // else at the next login
	}
}

// Convert returns the entries that make items of what a client stored before there were nodes, to be written in turn;
// nil if there is nothing to convert. Creating the node without them would hide those bookmarks.
func (f *Feature) Convert(r fsm.Reader, owner jid.JID) []*log.Entry {
	stored, ok := privatestate.Get(r, owner, "storage", storageNS)
	if !ok {
		return nil
	}
	if _, done := state.GetNode(r, owner, node); done {
		return nil
	}
	el, err := stanza.ParseElement(stored)
	if err != nil {
		return nil
	}
	return f.Write(r, owner, el)
}

// Element returns the name and the namespace of the element in private storage.
func (*Feature) Element() (local, ns string) { return "storage", storageNS }

// Names returns the node that is a view, and the one that it is made of.
func (*Feature) Names() (view, source string) { return storageNS, node }

// Read returns the element; false if there are no items to make it of.
func (*Feature) Read(r fsm.Reader, owner jid.JID) ([]byte, bool) {
	n, ok := state.GetNode(r, owner, node)
	if !ok {
		return nil, false
	}
	all := &stanza.Element{Space: storageNS, Local: "storage"}
	state.Newest(r, owner, n.Name, 0, func(it state.Item) bool {
		if el, err := stanza.ParseElement(it.XML); err == nil {
			all.Children = append(all.Children, stanza.Node{Elem: conference(it.ID, el)})
		}
		return true
	})
	if stored, ok := privatestate.Get(r, owner, "storage", storageNS); ok {
		if el, err := stanza.ParseElement(stored); err == nil {
			for _, other := range el.Elements() {
				if _, isRoom := room(other); !isRoom {
					all.Children = append(all.Children, stanza.Node{Elem: other})
				}
			}
		}
	}
	return all.Append(nil), true
}

// Write returns the entries that make the items say what the element says. They
// are to be written in turn, so that nothing is taken out of one place before it is in the other. They
// always end with the same three, one for each thing to do: a client's request that is handled again has the same
// entries under the same keys.
func (*Feature) Write(r fsm.Reader, owner jid.JID, storage *stanza.Element) []*log.Entry {
	options := private
	if _, ok := state.GetNode(r, owner, node); ok {
		options = nil // no preconditions
	}
	rest := &stanza.Element{Space: storageNS, Local: "storage"}
	var items []state.Item
	listed := map[string]bool{}
	for _, el := range storage.Elements() {
		id, ok := room(el)
		if !ok {
			rest.Children = append(rest.Children, stanza.Node{Elem: el})
			continue
		}
		if listed[id] {
			continue
		}
		listed[id] = true
		before, _ := state.GetItem(r, owner, node, id)
		if now := item(el, before.XML); now != nil {
			items = append(items, state.Item{ID: id, XML: now})
		}
	}
	var gone []string
	state.Newest(r, owner, node, 0, func(it state.Item) bool {
		if !listed[it.ID] {
			gone = append(gone, it.ID)
		}
		return true
	})
	var others []byte
	if len(rest.Children) > 0 {
		others = rest.Append(nil)
	}
	return append(state.PublishEntries(r, owner, node, options, items...),
		state.RetractEntry(owner, node, true, gone...),
		privatestate.SetEntry(owner, "storage", storageNS, others))
}

// Import returns the entries that import the element. Bookmarks that the server has added do not count as present:
// the element's replace them, and the others stay.
func (f *Feature) Import(r fsm.Reader, owner jid.JID, storage *stanza.Element) (entries []*log.Entry, present bool) {
	_, converted := state.GetNode(r, owner, node)
	if _, others := privatestate.Get(r, owner, "storage", storageNS); converted && (others || state.HasOwnBookmarks(r, owner)) {
		return nil, true
	}
	return slices.DeleteFunc(f.Write(r, owner, storage), func(e *log.Entry) bool { return e.Kind == log.PubSubRetract }), false
}

// private is the configuration of the node (XEP-0402 section 3.3), besides the enforced options.
var private = []state.Given{
	{Name: state.SendLast, Values: []string{"never"}},
}

// room returns the address of the room that an element of the storage is about.
func room(el *stanza.Element) (id string, ok bool) {
	if el.Local != "conference" || el.Space != storageNS {
		return "", false
	}
	j, err := jid.Parse(el.Attr("jid"))
	return j.String(), err == nil
}

// conference is an item as older clients have it.
func conference(id string, el *stanza.Element) *stanza.Element {
	out := &stanza.Element{Space: storageNS, Local: "conference", Attrs: []stanza.Attr{{Local: "jid", Value: id}}}
	if name := el.Attr("name"); name != "" {
		out.Attrs = append(out.Attrs, stanza.Attr{Local: "name", Value: name})
	}
	if stanza.IsTrue(el.Attr("autojoin")) {
		out.Attrs = append(out.Attrs, stanza.Attr{Local: "autojoin", Value: "true"})
	}
	for _, name := range []string{"nick", "password"} {
		if child := el.Find(el.Space, name); child != nil {
			out.Children = append(out.Children, stanza.Node{Elem: &stanza.Element{Space: storageNS, Local: name, Children: child.Children}})
		}
	}
	if ext := el.Find(node, "extensions"); ext != nil {
		out.Children = append(out.Children, ext.Children...)
	}
	for _, child := range el.Elements() {
		if el.Space == storageNS && child.Space != storageNS {
			out.Children = append(out.Children, stanza.Node{Elem: child})
		}
	}
	return out
}

// item makes an item of a room in the storage; nil if the item there says the
// same. Older clients drop what they do not know, so that is taken from the item there.
func item(el *stanza.Element, before []byte) []byte {
	id, _ := room(el)
	extensions := &stanza.Element{Space: node, Local: "extensions"}
	for _, child := range el.Elements() {
		if child.Space != storageNS {
			extensions.Children = append(extensions.Children, stanza.Node{Elem: child})
		}
	}
	old, err := stanza.ParseElement(before)
	if err == nil {
		if bytes.Equal(conference(id, old).Append(nil), conference(id, el).Append(nil)) {
			return nil
		}
		if had := old.Find(node, "extensions"); had != nil && len(extensions.Children) == 0 {
			extensions = had
		}
	}
	out := conference(id, el)
	out.Space, out.Attrs, out.Children = node, out.Attrs[1:], nil // the address is the item's name
	for _, name := range []string{"nick", "password"} {
		if child := el.Find(storageNS, name); child != nil {
			out.Children = append(out.Children, stanza.Node{Elem: &stanza.Element{Space: node, Local: name, Children: child.Children}})
		}
	}
	if len(extensions.Children) > 0 {
		out.Children = append(out.Children, stanza.Node{Elem: extensions})
	}
	return out.Append(nil)
}
