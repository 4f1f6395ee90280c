package pubsub

import (
	"slices"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router/stanza"
)

// View is a node that the server makes of another one, for clients that follow
// an earlier specification. It has one item, and only its owner sees it.
type View interface {
	// Names returns the view's name, and that of the node that it is made of.
	Names() (view, source string)
	// Read returns the payload of the view's item; false for none.
	Read(r fsm.Reader, owner jid.JID) ([]byte, bool)
	// Write returns the entries that make the source say what a client publishes
	// in the view; none if there are no such nodes yet.
	Write(r fsm.Reader, owner jid.JID, payload *stanza.Element) []*log.Entry
}

// viewItem is the name of the item in a view.
const viewItem = "current"

// view returns the view that the request is about; nil: it is about a node.
func (q *request) view() View {
	if !q.own() {
		return nil
	}
	for _, v := range q.f.views {
		if name, _ := v.Names(); name == q.node {
			return v
		}
	}
	return nil
}

// write handles a publication in a view; nil removes its item.
func (q *request) write(v View, payload *stanza.Element, answer func([]byte) func(*stanza.Builder)) *stanza.Error {
	if payload == nil {
		payload = &stanza.Element{}
	}
	entries := v.Write(q.c.State(), q.c.User(), payload)
	q.c.ProposeSequentially(q.answer(answer), entries...)
	return nil
}

// readView answers a request for the items of a view.
func (q *request) readView(v View) *stanza.Error {
	xml, ok := v.Read(q.c.State(), q.c.User())
	if !ok {
		return unknown()
	}
	q.result(func(b *stanza.Builder) {
		b.Open("items", "", "node", q.node).Open("item", "", "id", viewItem).Raw(xml).Close().Close()
	})
	return nil
}

// viewed is the notification of a view, as a node that only its owner reads.
func viewed(r fsm.Reader, v View, owner jid.JID) (e state.Event, ok bool) {
	name, _ := v.Names()
	xml, ok := v.Read(r, owner)
	return state.Event{User: owner, Node: state.Node{Name: name}, Item: state.Item{ID: viewItem, XML: xml}}, ok
}

// hasView reports whether a node is the source of a view.
func (f *Feature) hasView(node string) bool {
	return slices.ContainsFunc(f.views, func(v View) bool {
		_, source := v.Names()
		return source == node
	})
}
