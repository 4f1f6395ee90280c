package pubsub

import (
	"strconv"
	"strings"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/router"
	"muster/router/stanza"
)

// maxAnswer bounds the bytes of the items in one answer; the others are asked for page by page (XEP-0059).
const maxAnswer = 400 << 10

// page selects items: those with the given IDs, or else a page. Its Max includes max_items.
type page struct {
	stanza.Page
	ids []string
}

// items handles XEP-0060 section 6.5. The latest come first.
func (q *request) items() *stanza.Error {
	if v := q.view(); v != nil {
		return q.readView(v)
	}
	if q.completed() {
		return q.readCompleted()
	}
	n, refusal := q.readable()
	if refusal != nil {
		return refusal
	}
	want, refusal := readPage(q.whole, q.action)
	if refusal != nil {
		return refusal
	}
	found, index, refusal := q.find(n, want)
	if refusal != nil {
		return refusal
	}
	q.result(func(b *stanza.Builder) {
		b.Open("items", "", "node", n.Name)
		for _, it := range found {
			b.Open("item", "", "id", it.ID, "publisher", it.Author).Raw(it.XML).Close()
		}
		b.Close()
		if want.ids == nil && (want.Requested || want.Max < 0 && len(found) < n.Items) {
			set := stanza.ResultSet{Index: index, Count: n.Items}
			if len(found) > 0 {
				set.First, set.Last = found[0].ID, found[len(found)-1].ID
			}
			b.ResultSet(set)
		}
	})
	return nil
}

func readPage(whole, items *stanza.Element) (page, *stanza.Error) {
	want := page{Page: stanza.ReadPage(whole)}
	for _, el := range items.All(stanza.NSPubSub, "item") {
		want.ids = append(want.ids, el.Attr("id"))
	}
	if limit := items.Attr("max_items"); limit != "" && want.Max == stanza.Absent {
		n, err := strconv.Atoi(limit)
		if err != nil || n < 0 {
			return want, stanza.NewError(stanza.BadRequest, "max_items must be an integer")
		}
		want.Max = n
	}
	return want, nil
}

// find returns the items of a page, and how many come before it.
func (q *request) find(n state.Node, want page) (found []state.Item, index int, refusal *stanza.Error) {
	r, owner := q.c.State(), q.c.User()
	walls := barrierOf(q.c.Router(), owner, n)
	if want.ids != nil {
		size := 0
		for _, id := range want.ids {
			it, ok := state.GetItem(r, owner, n.Name, id)
			if size += len(it.XML); size > maxAnswer && len(found) > 0 {
				return nil, 0, stanza.NewError(stanza.ResourceConstraint, "the result is too large; request fewer items")
			}
			if ok && !walls.hides(q.asker, it) {
				found = append(found, it)
			}
		}
		return found, 0, nil
	}
	cursor := func(id string) (state.Item, bool) {
		if it, ok := state.GetItem(r, owner, n.Name, id); ok {
			return it, true
		}
		return state.GetItem(r, owner, n.Name, strings.TrimSpace(id))
	}
	before, skip := uint64(0), 0
	switch {
	case want.After != "":
		it, ok := cursor(want.After)
		if !ok {
			return nil, 0, unknown()
		}
		before, skip = it.Number, q.newer(n, it.Number)+1
	case want.Backward:
		end := n.Items
		if want.Before != "" {
			it, ok := cursor(want.Before)
			if !ok {
				return nil, 0, unknown()
			}
			end = q.newer(n, it.Number)
		}
		if want.Max < 0 || want.Max > end {
			want.Max = end
		}
		skip = end - want.Max
		before = q.at(n, skip)
	}
	size := 0
	state.Newest(r, owner, n.Name, before, func(it state.Item) bool {
		if want.Max >= 0 && len(found) >= want.Max {
			return false
		}
		if walls.hides(q.asker, it) {
			if want.Backward { // the page ends at a fixed item
				want.Max--
			}
			return true
		}
		if size += len(it.XML) + len(it.ID); size > maxAnswer && len(found) > 0 {
			return false
		}
		found = append(found, it)
		return true
	})
	return found, skip, nil
}

// newer counts the items that were published after the one with a number.
func (q *request) newer(n state.Node, number uint64) (count int) {
	state.Numbers(q.c.State(), q.c.User(), n.Name, func(other uint64) bool {
		if other > number {
			count++
		}
		return other > number
	})
	return count
}

// at returns the number before which a page begins that leaves out the latest items; 0 for none.
func (q *request) at(n state.Node, skip int) (number uint64) {
	if skip == 0 {
		return 0
	}
	state.Numbers(q.c.State(), q.c.User(), n.Name, func(other uint64) bool {
		number = other
		skip--
		return skip > 0
	})
	return number
}

// nodeItems lists the account's nodes that the asker may read, for service discovery.
func nodeItems(c *router.Ctx) []router.Item {
	asker := c.From().Bare()
	var all []router.Item
	for _, n := range state.List(c.State(), c.User()) {
		if refusalFor(c.State(), c.User(), n, asker) == nil {
			all = append(all, router.Item{JID: c.User(), Node: n.Name, Name: n.Config.Get(state.Title)})
		}
	}
	return all
}

// Info implements disco.Tree for the account's nodes.
func (*Feature) Info(c *router.Ctx, node string) (router.Disco, bool) {
	n, ok := state.GetNode(c.State(), c.User(), node)
	if !ok || refusalFor(c.State(), c.User(), n, c.From().Bare()) != nil {
		return router.Disco{}, false
	}
	return describe(c.State(), n), true
}

// describe returns a node's identity and metadata (XEP-0060 section 5.4).
func describe(r fsm.Reader, n state.Node) router.Disco {
	b := stanza.NewBuilder("")
	writeForm(b, r, "result", stanza.NSPubSub+"#meta-data", n.Config)
	return router.Disco{
		Identities: []router.Identity{{Category: "pubsub", Type: "leaf"}},
		Features:   []string{stanza.NSPubSub},
		Forms:      [][]byte{b.Bytes()},
	}
}

// Items implements disco.Tree for the account's nodes.
func (*Feature) Items(c *router.Ctx, node string) ([]router.Item, bool) {
	n, ok := state.GetNode(c.State(), c.User(), node)
	walls := barrierOf(c.Router(), c.User(), n)
	if !ok || walls.closes(c.From()) || refusalFor(c.State(), c.User(), n, c.From().Bare()) != nil {
		return nil, false
	}
	var all []router.Item
	size := 0
	state.Newest(c.State(), c.User(), node, 0, func(it state.Item) bool {
		if walls.hides(c.From(), it) {
			return true
		}
		all = append(all, router.Item{JID: c.User(), Name: it.ID})
		size += len(it.ID)
		return len(all) < maxListed && size < maxAnswer
	})
	return all, true
}

// maxListed bounds the items in an answer of service discovery.
const maxListed = 1000
