package transfer

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	pubsub "muster/feature/pubsub/state"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
)

// isMarks reports whether a node is the legacy bookmarks node, which here is a view of the current one.
func (im *imported) isMarks(node string) bool {
	_, ns := im.f.marks.Element()
	return node == ns
}

// node imports a PEP node's configuration or affiliations (XEP-0227 section 4.9.1).
func (im *imported) node(el *stanza.Element) {
	node := el.Attr("node")
	if el.Local != "configure" {
		for _, child := range el.Elements() {
			im.nodeAffiliation(node, child)
		}
		return
	}
	it, ok := im.fresh(migrate.Nodes, "node "+node, nil)
	if !ok {
		return
	}
	if _, have := pubsub.GetNode(im.r, im.who, node); have || im.isMarks(node) {
		im.add(it)
		return
	}
	var given []pubsub.Given
	for _, field := range el.Find(stanza.NSData, "x").All(stanza.NSData, "field") {
		g := pubsub.Given{Name: field.Attr("var")}
		for _, v := range field.All(stanza.NSData, "value") {
			g.Values = append(g.Values, v.Text())
		}
		i := slices.IndexFunc(pubsub.Options(), func(o pubsub.Option) bool { return o.Name == g.Name })
		if i < 0 || len(g.Values) == 0 {
			continue
		}
		choices := pubsub.Choices(im.r, pubsub.Options()[i])
		supported := choices == nil || len(g.Values) == 1 && slices.Contains(choices, g.Values[0])
		if n, err := strconv.ParseInt(g.Values[0], 10, 64); g.Name == pubsub.MaxItems && (err != nil || n < 1 || n > pubsub.MaxItemsPerNode.Get(im.r, 0)) {
			g.Values = []string{"max"}
		} else if g.Name == pubsub.AccessModel && !supported {
			g.Values = []string{"whitelist"} // never wider than it was
		} else if !supported {
			continue
		}
		given = append(given, g)
	}
	im.space[node] = math.MaxInt
	im.add(it, pubsub.CreateEntry(im.who, node, pubsub.Enforce(node, given)))
}

func (im *imported) nodeAffiliation(node string, el *stanza.Element) {
	who, err := jid.Parse(el.Attr("jid"))
	if err == nil && who.Bare() == im.who {
		return // implied
	}
	switch it, ok := im.fresh(migrate.Other, el.Local+" of "+el.Attr("jid")+" to node "+node, el.Append(nil)); {
	case !ok:
	case el.Local != "affiliation":
		im.skip(it, "explicit PEP subscriptions are not imported")
	case err != nil:
		im.skip(it, "invalid JID")
	case el.Attr("affiliation") != "outcast" && im.reassigned(who.Bare()):
		im.skip(it, noAccount)
	case cmp.Or(pubsub.GetPerson(im.r, im.who, node, who).Affiliation, "none") != "none":
		im.add(it)
	default:
		im.add(it, pubsub.AffiliateEntry(im.who, node, who, el.Attr("affiliation")))
	}
}

// published imports the items of a PEP node. It replaces and displaces none that the node has.
func (im *imported) published(el *stanza.Element) {
	node, items := el.Attr("node"), el.All(stanza.NSPubSub, "item")
	var options []pubsub.Given
	if _, seen := im.space[node]; !seen {
		im.space[node] = math.MaxInt
		n, exists := pubsub.GetNode(im.r, im.who, node)
		if !exists && len(items) > 1 { // the export has no configuration, and the default keeps one item
			options = []pubsub.Given{{Name: pubsub.MaxItems, Values: []string{"max"}}}
		}
		if limit, err := strconv.Atoi(n.Config.Get(pubsub.MaxItems)); err == nil && n.Items > 0 {
			im.space[node] = limit - n.Items
		}
	}
	for _, child := range items {
		im.publish(node, options, child)
	}
}

func (im *imported) publish(node string, options []pubsub.Given, el *stanza.Element) {
	payload := el.Elements()
	if im.isMarks(node) && len(payload) > 0 {
		im.private(migrate.Items, payload[0])
		return
	}
	it, ok := im.fresh(migrate.Items, "item of "+node, el.Append(nil))
	if !ok {
		return
	}
	published := pubsub.Item{ID: el.Attr("id")}
	if len(payload) > 0 {
		if published.XML, ok = stored(payload[0]); !ok {
			im.skip(it, invalidStanza)
			return
		}
	}
	var entries []*log.Entry
	if node == vcard4Node && len(payload) > 0 {
		entries, _ = im.cardEntries(legacyCard(payload[0])) // the item itself is imported either way
	}
	author, err := jid.Parse(el.Attr("publisher"))
	switch _, have := pubsub.GetItem(im.r, im.who, node, published.ID); {
	case have:
	case im.space[node] <= 0:
		im.skip(it, "the PEP node is full, and its items are retained")
		return
	case err != nil || author.Bare() == im.who:
		im.space[node]--
		entries = append(entries, pubsub.PublishEntries(im.r, im.who, node, options, published)...)
	case pubsub.OthersPublish(im.r):
		im.space[node]--
		entries = append(entries, pubsub.ContributeEntry(im.who, node, author, nil, []pubsub.Item{published}, false))
	default:
		im.skip(it, "it was published by another user, which requires a newer cluster version")
		return
	}
	im.add(it, entries...)
}
