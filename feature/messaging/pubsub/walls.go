package pubsub

import (
	"slices"
	"strings"

	"muster/feature/messaging/pubsub/state"
	"muster/feature/records/e2ee"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// barrier applies the ethical walls to one node.
type barrier struct {
	r       *router.Router
	service bool
	profile bool
	creator jid.JID // of a PEP node, its account; zero: deleted
	owners  []jid.JID
}

func barrierOf(r *router.Router, holder jid.JID, n state.Node) barrier {
	b := barrier{r: r, service: n.Service, profile: isProfile(n.Name), creator: holder}
	if r.Walls() != nil && n.Service {
		b.creator, b.owners = n.Creator, state.Owners(r.State(), holder, n.Name)
	}
	return b
}

// isProfile reports whether a PEP node says who its owner is, as the vCard does. Such a node moves with her, because
// clients publish it once: her new side would have no avatar of her, and could not encrypt for her.
func isProfile(node string) bool {
	return node == stanza.NSNick || node == "urn:xmpp:vcard4" || strings.HasPrefix(node, "urn:xmpp:avatar:") || e2ee.IsKeyNode(node)
}

// closes reports whether a wall separates a JID from the node's creator or, unless it is an owner itself, from an owner.
func (b barrier) closes(who jid.JID) bool {
	if !b.r.BehindWall(who) {
		return false
	}
	across := func(other jid.JID) bool {
		return !other.IsZero() && !b.r.May(who, router.ShareRoom, other)
	}
	return across(b.creator) || !slices.Contains(b.owners, who.Bare()) && slices.ContainsFunc(b.owners, across)
}

// hides reports whether a wall separates a JID from an item's publisher. A deleted publisher may have been on either side.
func (b barrier) hides(who jid.JID, it state.Item) bool {
	if !b.r.BehindWall(who) {
		return false
	}

	if it.Author == "" && !b.service && !b.profile {
		it.Author = b.creator.String()
	}
	author, err := jid.Parse(it.Author)
	if err != nil {
		return b.service
	}
	return !b.r.MayRead(who, router.Author{JID: author, Account: it.Author, Written: it.Time})
}

// stops reports whether a JID may not be notified of an event.
func (b barrier) stops(who jid.JID, e *state.Event) bool {
	return b.closes(who) || e.What == state.IsPublished && b.hides(who, e.Item)
}

// lastFor returns a node's last item, unless a wall keeps it from a JID.
func lastFor(c *router.Ctx, holder jid.JID, n state.Node, who jid.JID) (state.Item, bool) {
	last, ok := state.Last(c.State(), holder, n.Name)
	return last, ok && !hidesKeys(c.Router(), holder, n, who) && !barrierOf(c.Router(), holder, n).stops(who, &state.Event{Item: last})
}

// walled refuses a request for a service node on the other side of a wall. Requests to accounts pass the stanza filters.
func (q *request) walled() *stanza.Error {
	if !q.c.Router().BehindWall(q.asker) || !q.service() || q.action.Local == "unsubscribe" {
		return nil
	}
	if n, ok := state.GetNode(q.c.State(), q.c.User(), q.node); !ok || !barrierOf(q.c.Router(), q.c.User(), n).closes(q.asker) {
		return nil
	}
	q.c.Stopped(q.iq, router.ByWall)
	return stanza.NewError(stanza.Forbidden, router.WallText)
}
