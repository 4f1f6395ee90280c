// Package avatar converts between PEP avatars (XEP-0084) and vCard-based avatars (XEP-0153), as specified by XEP-0398,
// so that all clients see the same image. The vCard and presence features call it.
//
// Invariants: the PEP item is the stored copy; its image is added to the vCard for readers who have access to the PEP
// node. A vCard photo that predates PEP support stays in the vCard until the user sets a new one.
//
// Scenario tests are in feature/messaging/avatar/testdata and cmd/internal/scenarios/pubsub_test.go.
package avatar

import (
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"muster/feature/messaging/pubsub"
	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/security/fips"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// The nodes of XEP-0084.
const (
	dataNode     = "urn:xmpp:avatar:data"
	metadataNode = "urn:xmpp:avatar:metadata"
)

// Feature keeps pictures.
type Feature struct {
	reg      *router.Registry
	onChange []func(user jid.JID)
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.reg = reg
	reg.Advertise(router.Account, "urn:xmpp:pep-vcard-conversion:0")
	reg.Watch(state.Items, f.changed)
	return nil
}

// Published implements vcard.Pictures.
func (*Feature) Published(r fsm.Reader, owner jid.JID) bool {
	n, _ := state.GetNode(r, owner, metadataNode)
	return n.Items != 0
}

// picture is what a user shows: the hash of the image, and its type.
type picture struct{ id, kind string }

// current returns the user's picture; false for none. Metadata may name several
// forms of it: the one that counts here is kept on this server (XEP-0398 section 3.1).
func current(r fsm.Reader, owner jid.JID) (picture, bool) {
	if _, ok := state.GetNode(r, owner, metadataNode); !ok {
		return picture{}, false // most people: one look
	}
	last, _ := state.Last(r, owner, metadataNode)
	el, err := stanza.ParseElement(last.XML)
	if err != nil {
		return picture{}, false
	}
	for _, info := range el.All(metadataNode, "info") {
		if info.Attr("url") == "" && info.Attr("id") != "" {
			return picture{info.Attr("id"), info.Attr("type")}, true
		}
	}
	return picture{}, false
}

// Photo implements vcard.Pictures.
func (*Feature) Photo(r fsm.Reader, owner, asker jid.JID) *stanza.Element {
	now, ok := current(r, owner)
	if !ok || !pubsub.MayRead(r, owner, metadataNode, asker) || !pubsub.MayRead(r, owner, dataNode, asker) {
		return nil
	}
	it, _ := state.GetItem(r, owner, dataNode, now.id)
	el, err := stanza.ParseElement(it.XML)
	if err != nil || el.Text() == "" {
		return nil
	}
	return element("PHOTO", nil, element("TYPE", []stanza.Node{{Text: now.kind}}), element("BINVAL", el.Children))
}

func element(name string, content []stanza.Node, children ...*stanza.Element) *stanza.Element {
	e := &stanza.Element{Space: stanza.NSVCard, Local: name, Children: content}
	for _, c := range children {
		e.Children = append(e.Children, stanza.Node{Elem: c})
	}
	return e
}

// Keep implements vcard.Pictures. How many entries there are does not depend
// on whether they are written already, so that a request that is handled again has the same ones under the same keys.
func (*Feature) Keep(r fsm.Reader, owner jid.JID, card *stanza.Element) (*stanza.Element, []*log.Entry) {
	photo := card.Find(stanza.NSVCard, "PHOTO")
	text := strings.Join(strings.Fields(photo.Find(stanza.NSVCard, "BINVAL").Text()), "")
	had, ok := current(r, owner)
	if text == "" {
		if _, there := state.GetNode(r, owner, metadataNode); !there {
			return card, nil
		}
		var none []state.Item
		if ok {
			none = []state.Item{{ID: "current", XML: stanza.NewBuilder("").Leaf("metadata", metadataNode).Bytes()}}
		}
		return card, []*log.Entry{state.PublishEntry(owner, metadataNode, nil, none...)}
	}
	image, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return card, nil // it is the client's own affair
	}
	sum := fips.Identifiers.SHA1(image)
	now := picture{hex.EncodeToString(sum[:]), photo.Find(stanza.NSVCard, "TYPE").Text()}
	if now.kind == "" {
		now.kind = http.DetectContentType(image)
	}
	var data, metadata []state.Item
	if _, kept := state.GetItem(r, owner, dataNode, now.id); !kept || now.id != had.id {
		data = []state.Item{{ID: now.id, XML: stanza.NewBuilder("").TextElement("data", dataNode, text).Bytes()}}
		info := stanza.NewBuilder("").Open("metadata", metadataNode)
		info.Leaf("info", "", "id", now.id, "type", now.kind, "bytes", strconv.Itoa(len(image)))
		metadata = []state.Item{{ID: now.id, XML: info.Bytes()}}
	}
	rest := *card
	rest.Children = slices.DeleteFunc(slices.Clone(card.Children), func(n stanza.Node) bool { return n.Elem == photo && photo != nil })
	return &rest, []*log.Entry{
		state.PublishEntry(owner, dataNode, newNode(r, owner, dataNode), data...),
		state.PublishEntry(owner, metadataNode, newNode(r, owner, metadataNode), metadata...),
	}
}

// newNode returns the options of a node that a vCard makes: everybody may read vCards.
func newNode(r fsm.Reader, owner jid.JID, node string) []state.Given {
	if _, ok := state.GetNode(r, owner, node); ok {
		return nil
	}
	return []state.Given{{Name: state.AccessModel, Values: []string{"open"}}}
}

// Complete implements presence.Completer: it puts the picture's hash into
// presence (XEP-0398 section 4), except where the client says that it shows none.
func (*Feature) Complete(r fsm.Reader, user jid.JID, p *stanza.Packet) *stanza.Packet {
	now, ok := current(r, user)
	if !ok {
		return p
	}
	if x, has := p.Child(stanza.NSVCardUpdate, "x"); has {
		photo := p.Element(x).Find(stanza.NSVCardUpdate, "photo")
		if photo != nil && (photo.Text() == "" || photo.Text() == now.id) {
			return p
		}
	}
	return p.Without(isUpdate).With(stanza.NewBuilder("").Open("x", stanza.NSVCardUpdate).TextElement("photo", "", now.id).Bytes())
}

// OnChange implements rooms.Avatars. Call it before Setup.
func (f *Feature) OnChange(fn func(user jid.JID)) { f.onChange = append(f.onChange, fn) }

// changed has the presence of the user's clients say it when there is another picture.
func (f *Feature) changed(ch fsm.Change) {
	owner, node, _ := state.DecodeKey(ch)
	if node != metadataNode || ch.After == nil {
		return
	}
	for _, fn := range f.onChange {
		fn(owner)
	}
	f.reg.Router().Active(owner, func(c *router.Ctx) {
		for _, at := range c.Sessions() {
			if !at.Available() {
				continue
			}
			if p := f.renewed(c, at); p != at.Presence {
				c.Publish(at, p)
			}
		}
	})
}

// clearedKey marks a session whose presence says that there is no picture because the server has written that.
type clearedKey struct{}

// renewed returns a client's presence as it is to be after a change of the picture.
func (f *Feature) renewed(c *router.Ctx, at *router.Attached) *stanza.Packet {
	p := at.Presence
	if at.Data(clearedKey{}) != nil {
		at.SetData(clearedKey{}, nil)
		p = p.Without(isUpdate)
	}
	if _, ok := current(c.State(), c.User()); ok {
		return f.Complete(c.State(), c.User(), p)
	}
	x, has := p.Child(stanza.NSVCardUpdate, "x")
	if !has || p.Element(x).Find(stanza.NSVCardUpdate, "photo").Text() == "" {
		return at.Presence
	}
	at.SetData(clearedKey{}, true)
	return p.Without(isUpdate).With(stanza.NewBuilder("").Open("x", stanza.NSVCardUpdate).Leaf("photo", "").Bytes())
}

func isUpdate(c *stanza.Child) bool { return c.Space == stanza.NSVCardUpdate }
