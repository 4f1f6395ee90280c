package pubsub

import (
	"slices"
	"time"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Subscribers of the service are notified as those of PEP are: each cluster node reads the change from the control log
// and notifies the subscribers homed there. The service actor takes no part, so its failover loses no notification.

// audience is what the change feed knows of a node while it handles one log record.
type audience struct {
	watchers []watcher
	loaded   bool

	// Deleting a node deletes its subscriptions in the same entry, so they are collected from the feed, in either order.
	departed []state.Person
	deleted  *state.Event
}

// audiences belongs to the goroutine of the change feed.
type audiences struct {
	index uint64
	nodes map[state.ServiceNode]*audience
}

func (all *audiences) of(index uint64, node state.ServiceNode) *audience {
	if all.index != index || all.nodes == nil {
		all.index, all.nodes = index, map[state.ServiceNode]*audience{}
	}
	if all.nodes[node] == nil {
		all.nodes[node] = &audience{}
	}
	return all.nodes[node]
}

// subscriberOf returns a listed JID as a watcher; false if it is not to be notified.
func (f *Feature) subscriberOf(service jid.JID, n state.Node, p state.Person) (watcher, bool) {
	p.Subscriptions = running(p)
	ok := len(p.Subscriptions) > 0 && n.Config.Is(state.Notifications) && f.admits(p.JID) && refusalOf(f.reg.Router().State(), service, n, p) == nil
	return watcher{jid: p.JID, subscribed: p.Subscriptions}, ok
}

// serviceChanged notifies the subscribers of a service node.
func (f *Feature) serviceChanged(e state.Event) {
	if !f.serves(e.User.Domain) {
		return
	}
	a := f.audiences.of(e.Index, state.ServiceNode{Service: e.User, Name: e.Node.Name})
	if e.What == state.IsDeleted {
		a.deleted = &e
		f.notifyDeparted(a)
		return
	}
	if !a.loaded {
		a.loaded = true
		state.ScanListed(f.reg.Router().State(), e.User, e.Node.Name, "", func(p state.Person) bool {
			if w, ok := f.subscriberOf(e.User, e.Node, p); ok {
				a.watchers = append(a.watchers, w)
			}
			return true
		})
	}
	f.notify(e, a.watchers)
}

// departed follows the deletions from the lists of nodes.
func (f *Feature) departed(ch fsm.Change) {
	if node, p, ok := state.DecodeDeparture(ch); ok {
		a := f.audiences.of(ch.Index, node)
		a.departed = append(a.departed, p)
		f.notifyDeparted(a)
	}
}

func (f *Feature) notifyDeparted(a *audience) {
	if a.deleted == nil {
		return
	}
	for _, p := range a.departed {
		if w, ok := f.formerSubscriber(a, p); ok {
			f.notify(*a.deleted, []watcher{w})
		}
	}
	a.departed = nil
}

// formerSubscriber is subscriberOf for a deleted node. Of a PEP node, a.watchers have been notified as contacts.
func (f *Feature) formerSubscriber(a *audience, p state.Person) (watcher, bool) {
	r, holder, n := f.reg.Router().State(), a.deleted.User, a.deleted.Node
	if n.Service {
		return f.subscriberOf(holder, n, p)
	}
	p.Subscriptions = running(p)
	contact := slices.ContainsFunc(a.watchers, func(w watcher) bool { return w.jid == p.JID })
	ok := len(p.Subscriptions) > 0 && n.Config.Is(state.Notifications) && !blocks(r, holder, p.JID) && (p.JID == holder || refusalOf(r, holder, n, p) == nil)
	return watcher{jid: p.JID, subscribed: p.Subscriptions, contact: contact, capsTold: contact}, ok
}

// subscriptionFor returns the subscription under which a session is notified now; nil if there is none. One of the
// full JID does not require presence.
func (w watcher) subscriptionFor(at *router.Attached) *state.Subscription {
	s := w.subscription(at.JID)
	if s == nil && at.Available() {
		s = w.subscription(at.JID.Bare())
	}
	if s == nil || !heeds(s, at) {
		return nil
	}
	return s
}

// tellSessions is tell for a subscriber of the service.
func (f *Feature) tellSessions(c *router.Ctx, w watcher, n *news) {
	if blocks(c.State(), c.User(), n.plain.From) {
		return
	}
	for _, at := range c.Sessions() {
		if s := w.subscriptionFor(at); s != nil {
			f.count.notified.Add(1)
			deliver(c, at, n.as(s))
			advance(c, at, n.time)
		}
	}
}

// maxReplayed is how many items of one node a session is sent again after its home node has changed.
const maxReplayed = 20

// greetSubscriber sends a session that became available the last item of the subscribed nodes that ask for that. After a
// change of the home node it sends the items published since instead: the session may have missed their notifications.
func (f *Feature) greetSubscriber(c *router.Ctx, at *router.Attached, since time.Time) {
	r := c.State()
	if notified := notifiedUntil(at); !since.IsZero() && notified.After(since) {
		since = notified
	}
	for _, node := range state.ServiceNodesOf(r, c.User()) {
		n, ok := state.GetNode(r, node.Service, node.Name)
		if !ok || !f.serves(node.Service.Domain) || blocks(r, c.User(), node.Service) {
			continue
		}
		w, ok := f.subscriberOf(node.Service, n, state.GetPerson(r, node.Service, n.Name, c.User()))
		s := w.subscriptionFor(at)
		if !ok || s == nil {
			continue
		}
		advanceToLast(c, at, node)
		if since.IsZero() && n.Config.Get(state.SendLast) != "on_sub_and_presence" {
			continue
		}
		var items []state.Item
		walls := barrierOf(c.Router(), node.Service, n)
		state.Newest(r, node.Service, n.Name, 0, func(it state.Item) bool {
			if it.Time.After(since) && !walls.stops(c.User(), &state.Event{Item: it}) {
				items = append(items, it)
			}
			return !since.IsZero() && it.Time.After(since) && len(items) < maxReplayed
		})
		for _, it := range slices.Backward(items) {
			f.count.notified.Add(1)
			deliver(c, at, delayedNotification(node.Service, n, it, s))
		}
	}
}

// delayedNotification is the notification of an item that was published earlier.
func delayedNotification(holder jid.JID, n state.Node, it state.Item, s *state.Subscription) *stanza.Packet {
	text := ""
	if s.Options.Is(state.IncludeBody) {
		text = textOf(it.XML)
	}
	return notificationWith(state.Event{User: holder, Node: n, Item: it}, true, text)
}

// sendLastItem sends a new subscriber the last published item, if the node is configured for that (XEP-0060 section 6.1.7).
func sendLastItem(c *router.Ctx, n state.Node, s *state.Subscription) {
	last, ok := lastFor(c, c.User(), n, s.JID)
	if ok && n.Config.Get(state.SendLast) != "never" && s.Options.Is(state.Deliver) {
		p := delayedNotification(c.User(), n, last, s)
		p.To = s.JID
		c.Route(p)
	}
}
