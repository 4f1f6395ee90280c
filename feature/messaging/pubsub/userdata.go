package pubsub

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (f *Feature) UserData() []userdata.Kind {
	return []userdata.Kind{
		{Name: "nodes", First: true, Profile: true, Export: exportNodes, Import: map[string]func(*userdata.Import, *stanza.Element){stanza.NSPubSubOwner + " pubsub": userdata.Each(f.importNode)}},
		{Name: "items", Profile: true, Pages: exportItems, Import: map[string]func(*userdata.Import, *stanza.Element){stanza.NSPubSub + " pubsub": userdata.Each(importItems)}},
		{Name: "contributions", Access: f.writeContributions},
		{Name: "subscribers", Last: true, Value: userdata.JSON(getSubscribers, putSubscribers)},
	}
}

// writeContributions writes the items that a user has published on the pubsub service or in other users' nodes. A
// position is the number of items before it.
func (f *Feature) writeContributions(_ context.Context, u *user.User, b *stanza.Builder, after string) (next string, err error) {
	from, _ := strconv.Atoi(after) // 0 for the first page
	all, size := state.Contributions(f.reg.Router().State(), u.Name), 0
	for i := max(from, 0); i < len(all); i++ {
		if size > userdata.PartBytes {
			return strconv.Itoa(i), nil
		}
		holder, node, id := all[i].Holder, all[i].Node, all[i].ID
		if it, ok := state.GetItem(f.reg.Router().State(), jid.MustParse(holder), node, id); ok {
			b.Open("published", userdata.NSAccess, "at", holder, "node", node, "time", it.Time.UTC().Format(time.RFC3339))
			b.Open("item", stanza.NSPubSub, "id", id).Raw(it.XML).Close().Close().Text("\n")
			size += len(it.XML)
		}
	}
	return "", nil
}

// spaceNote, followed by a node's name, is the number of items that fit without displacing any.
const spaceNote = "items "

// movedSubscribers are the explicit subscriptions to a user's PEP nodes.
type movedSubscribers struct{ Subscribers []movedSubscriber }

type movedSubscriber struct {
	Node, JID string
	Pending   bool
}

func getSubscribers(r fsm.Reader, who jid.JID, mapJID userdata.MapJID) (out movedSubscribers, have bool) {
	for _, node := range state.List(r, who) {
		for _, p := range state.Listed(r, who, node.Name) {
			if mapJID(p.JID.String()) == "" {
				continue
			}
			for _, s := range p.Subscriptions {
				out.Subscribers = append(out.Subscribers, movedSubscriber{node.Name, s.JID.String(), s.Pending})
			}
		}
	}
	return out, len(out.Subscribers) > 0
}

func putSubscribers(who jid.JID, in movedSubscribers, _ userdata.MapJID) (entries []*log.Entry) {
	for _, s := range in.Subscribers {
		j, _ := jid.Parse(s.JID) // the entry refuses an empty JID
		entries = append(entries, state.SubscribeEntry(who, s.Node, j, state.Subscription{Pending: s.Pending}.String()))
	}
	return entries
}

func exportNodes(r fsm.Reader, who jid.JID, b *stanza.Builder) {
	b.Open("pubsub", stanza.NSPubSubOwner)
	for _, n := range state.List(r, who) {
		b.Open("configure", "", "node", n.Name).Open("x", stanza.NSData, "type", "form")
		b.Open("field", "", "var", "FORM_TYPE", "type", "hidden").TextElement("value", "", stanza.NSPubSub+"#node_config").Close()
		for _, o := range state.Options() {
			b.Open("field", "", "var", o.Name)
			for _, v := range n.Config.Values(o) {
				b.TextElement("value", "", v)
			}
			b.Close()
		}
		b.Close().Close()
		b.Open("affiliations", "", "node", n.Name)
		for _, p := range state.Listed(r, who, n.Name) {
			if p.Affiliation != "none" {
				b.Leaf("affiliation", "", "jid", p.JID.String(), "affiliation", p.Affiliation)
			}
		}
		b.Close()
	}
	b.Close()
}

// exportItems renders items of all nodes, the first published first, and returns where to go on.
func exportItems(r fsm.Reader, who jid.JID, b *stanza.Builder, from int) (next int) {
	size, place := 0, 0
	b.Open("pubsub", stanza.NSPubSub)
	defer b.Close()
	for _, n := range state.List(r, who) {
		if place+n.Items <= from {
			place += n.Items
			continue
		}
		var all []state.Item
		state.Newest(r, who, n.Name, 0, func(it state.Item) bool { all = append(all, it); return true })
		b.Open("items", "", "node", n.Name)
		for _, a := range slices.Backward(all) {
			if place++; place <= from {
				continue
			}
			if size += len(a.XML); size > userdata.PartBytes && size > len(a.XML) {
				b.Close()
				return place - 1
			}
			b.Open("item", "", "id", a.ID, "publisher", a.Author).Raw(a.XML).Close()
		}
		b.Close()
	}
	return 0
}

// importNode imports a PEP node's configuration or affiliations (XEP-0227 section 4.9.1).
func (f *Feature) importNode(im *userdata.Import, el *stanza.Element) {
	node := el.Attr("node")
	if el.Local != "configure" {
		for _, child := range el.Elements() {
			importAffiliation(im, node, child)
		}
		return
	}
	it, ok := im.Fresh(migrate.Nodes, "node "+node, nil)
	if !ok {
		return
	}
	_, have := state.GetNode(im.State, im.User, node)
	if node == state.BookmarksNode {
		have = state.HasOwnBookmarks(im.State, im.User)
	}
	if have || slices.ContainsFunc(f.views, func(v View) bool { name, _ := v.Names(); return name == node }) {
		im.Add(it)
		return
	}
	var given []state.Given
	for _, field := range stanza.ReadForm(el.Find(stanza.NSData, "x")) {
		g := state.Given(field)
		i := slices.IndexFunc(state.Options(), func(o state.Option) bool { return o.Name == g.Name })
		if i < 0 || len(g.Values) == 0 {
			continue
		}
		choices := state.Choices(im.State, state.Options()[i])
		supported := choices == nil || len(g.Values) == 1 && slices.Contains(choices, g.Values[0])
		if n, err := strconv.ParseInt(g.Values[0], 10, 64); g.Name == state.MaxItems && (err != nil || n < 1 || n > state.MaxItemsPerNode.Get(im.State, 0)) {
			g.Values = []string{"max"}
		} else if g.Name == state.AccessModel && !supported {
			g.Values = []string{"whitelist"} // never wider than it was
		} else if !supported {
			continue
		}
		given = append(given, g)
	}
	im.Notes[spaceNote+node] = math.MaxInt
	if node == state.BookmarksNode { // the server may create it at any moment, for the member of an imported room
		im.Add(it, state.PublishEntry(im.User, node, nil), state.ConfigureEntry(im.User, node, state.Enforce(node, given)))
		return
	}
	im.Add(it, state.CreateEntry(im.User, node, state.Enforce(node, given)))
}

func importAffiliation(im *userdata.Import, node string, el *stanza.Element) {
	who, err := jid.Parse(el.Attr("jid"))
	if err == nil && who.Bare() == im.User {
		return // implied
	}
	switch it, ok := im.Fresh(migrate.Other, el.Local+" of "+el.Attr("jid")+" to node "+node, el.Append(nil)); {
	case !ok:
	case el.Local != "affiliation":
		im.Skip(it, "explicit PEP subscriptions are not imported")
	case err != nil:
		im.Skip(it, "invalid JID")
	case el.Attr("affiliation") != "outcast" && im.Reassigned(who.Bare()):
		im.Skip(it, userdata.NoAccount)
	case cmp.Or(state.GetPerson(im.State, im.User, node, who).Affiliation, "none") != "none":
		im.Add(it)
	default:
		im.Add(it, state.AffiliateEntry(im.User, node, who, el.Attr("affiliation")))
	}
}

// importItems imports the items of a PEP node. It replaces and displaces none that the node has.
func importItems(im *userdata.Import, el *stanza.Element) {
	node := el.Attr("node")
	items := im.Children(el, stanza.NSPubSub, "item", migrate.Items, "node "+node)
	var options []state.Given
	if _, seen := im.Notes[spaceNote+node]; !seen {
		im.Notes[spaceNote+node] = math.MaxInt
		n, exists := state.GetNode(im.State, im.User, node)
		if !exists && len(items) > 1 { // the export has no configuration, and the default keeps one item
			options = []state.Given{{Name: state.MaxItems, Values: []string{"max"}}}
		}
		if limit, err := strconv.Atoi(n.Config.Get(state.MaxItems)); err == nil && n.Items > 0 {
			im.Notes[spaceNote+node] = limit - n.Items
		}
	}
	for _, child := range items {
		importItem(im, node, options, child)
	}
}

func importItem(im *userdata.Import, node string, options []state.Given, el *stanza.Element) {
	payload := el.Elements()
	var entries []*log.Entry
	if len(payload) > 0 {
		var taken bool
		if entries, taken = im.Mirror(node, payload[0]); taken {
			return
		}
	}
	it, ok := im.Fresh(migrate.Items, "item of "+node, el.Append(nil))
	if !ok {
		return
	}
	published := state.Item{ID: el.Attr("id")}
	if len(payload) > 0 {
		if published.XML, ok = userdata.Stored(payload[0]); !ok {
			im.Skip(it, userdata.InvalidStanza)
			return
		}
	}
	author, err := jid.Parse(el.Attr("publisher"))
	switch stored, have := state.GetItem(im.State, im.User, node, published.ID); {
	case have && (!state.IsAdded(node, stored) || bytes.Equal(stored.XML, published.XML)):
	case im.Notes[spaceNote+node] <= 0:
		im.Skip(it, "the PEP node is full, and its items are retained")
		return
	case err != nil || author.Bare() == im.User:
		im.Notes[spaceNote+node]--
		entries = append(entries, state.PublishEntries(im.State, im.User, node, options, published)...)
	default:
		im.Notes[spaceNote+node]--
		entries = append(entries, state.ContributeEntry(im.User, node, author, nil, []state.Item{published}, false))
	}
	im.Add(it, entries...)
}
