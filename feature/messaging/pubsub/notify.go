package pubsub

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	rosterstate "muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// notification is the message that tells of a change (XEP-0060 section 7.1.2, XEP-0163 section 4.3). late: it was some time ago.
func notification(e state.Event, late bool) *stanza.Packet { return notificationWith(e, late, "") }

// notificationWith is notification with a body.
func notificationWith(e state.Event, late bool, text string) *stanza.Packet {
	b := stanza.NewBuilder("").Open("event", stanza.NSPubSubEvent)
	switch e.What {
	case state.IsPublished:
		if e.Node.Service && signalsOnly(e.Node.Config) {
			b.Leaf("items", "", "node", e.Node.Name)
			break
		}
		b.Open("items", "", "node", e.Node.Name).Open("item", "", "id", e.Item.ID, "publisher", e.Item.Author)
		if e.Node.Config.Is(state.Payloads) {
			b.Raw(e.Item.XML)
		}
		b.Close().Close()
	case state.IsRetracted:
		b.Open("items", "", "node", e.Node.Name).Leaf("retract", "", "id", e.Gone).Close()
	case state.IsPurged:
		b.Leaf("purge", "", "node", e.Node.Name)
	case state.IsDeleted:
		b.Leaf("delete", "", "node", e.Node.Name)
	case state.IsConfigured:
		b.Leaf("configuration", "", "node", e.Node.Name)
	}
	b.Close()
	if text != "" {
		b.TextElement("body", "", text)
	}
	if late {
		b.Leaf("delay", stanza.NSDelay, "from", e.User.String(), "stamp", e.Item.Time.Format(time.RFC3339))
	}
	return stanza.WithInner(stanza.KindMessage, e.Node.Config.Get(state.MessageType), "", e.User, jid.JID{}, b.Bytes())
}

// changed tells the watchers whose home is this node of a change of a node. Every node of the cluster does the same.
func (f *Feature) changed(ch fsm.Change) {
	r := f.reg.Router()
	f.lastItems.changed(r.State(), ch)
	e, ok := state.DecodeChange(r.State(), ch)
	if !ok {
		return
	}
	if e.Node.Service {
		f.serviceChanged(e)
		return
	}

	f.ownChanges.note(e, f.hasView(e.Node.Name), presencestore.RecentFor+r.LongestAbsence())
	all := watchers(r.State(), e.User, e.Node)
	f.notify(e, all)
	if e.What == state.IsDeleted {
		a := f.audiences.of(e.Index, state.ServiceNode{Service: e.User, Name: e.Node.Name})
		a.deleted, a.watchers = &e, all
		f.notifyDeparted(a)
	}
	f.tellViews(e)
}

// notify sends an event to those of the watchers whose home is this node.
func (f *Feature) notify(e state.Event, all []watcher) {
	if len(all) == 0 {
		return
	}
	r, n, local := f.reg.Router(), newsOf(e), tell
	if e.Node.Service {
		local = f.tellSessions
	}
	walls := barrierOf(r, e.User, e.Node)
	for _, w := range all {
		if walls.stops(w.jid, &e) || hidesKeys(r, e.User, e.Node, w.jid) {
			continue
		}
		if r.IsLocal(w.jid) {
			r.Active(w.jid, func(c *router.Ctx) { local(c, w, n) })
		} else {
			f.atPlace(w.jid, func(c *router.Ctx) { f.notifyRemote(c, w, n) })
		}
	}
}

// tellViews tells the owner's clients of what a change means to views: once for all items of an entry.
func (f *Feature) tellViews(e state.Event) {
	if f.told.User == e.User && f.told.Index == e.Index && f.told.Node.Name == e.Node.Name {
		return
	}
	f.told = e
	for _, v := range f.views {
		if _, source := v.Names(); source != e.Node.Name {
			continue
		}

		f.reg.Router().Active(e.User, func(c *router.Ctx) {
			if all, ok := viewed(c.State(), v, c.User()); ok {
				tell(c, watcher{jid: c.User(), contact: true}, newsOf(all))
			}
		})
	}
}

// news is a change as watchers are told of it.
type news struct {
	node  string
	time  time.Time // of the item; zero for other events
	plain *stanza.Packet
	read  func() *stanza.Packet // with a body if there is a text; it is made for the first who asked for one
}

func newsOf(e state.Event) *news {
	plain := notification(e, false)
	return &news{node: e.Node.Name, time: e.Item.Time, plain: plain, read: sync.OnceValue(func() *stanza.Packet {
		if text := textOf(e.Item.XML); text != "" && e.What == state.IsPublished {
			return notificationWith(e, false, text)
		}
		return plain
	})}
}

// as returns the notification for a subscription; nil: for a client that asked by its capabilities.
func (n *news) as(s *state.Subscription) *stanza.Packet {
	if s != nil && s.Options.Is(state.IncludeBody) {
		return n.read()
	}
	return n.plain
}

// tell gives a notification to the clients of a watcher that want it.
func tell(c *router.Ctx, w watcher, n *news) {
	from := n.plain.From
	if blocks(c.State(), c.User(), from) {
		return
	}
	told, whole := false, w.subscription(c.User())
	var others []*router.Attached
	for _, at := range c.Sessions() {
		if !at.Available() || blocks(c.State(), from, at.JID) {
			continue
		}
		s := w.subscription(at.JID)
		if w.capsTold && wants(at, n.node) {
			told = true
		} else if w.contact && wants(at, n.node) || s != nil && heeds(s, at) {
			told = true
			deliver(c, at, n.as(cmp.Or(s, whole)))
		} else if s == nil {
			others = append(others, at)
		}
	}
	if told || whole == nil {
		return
	}
	for _, at := range others { // no client says what it wants, and the user has asked for it
		if heeds(whole, at) {
			deliver(c, at, n.as(whole))
		}
	}
}

// subscription returns the watcher's subscription of an address; nil: none.
func (w watcher) subscription(of jid.JID) *state.Subscription {
	for i := range w.subscribed {
		if w.subscribed[i].JID == of {
			return &w.subscribed[i]
		}
	}
	return nil
}

// heeds reports whether a subscription wants a client to be told now.
func heeds(s *state.Subscription, at *router.Attached) bool {
	if !s.Options.Is(state.Deliver) {
		return false
	}
	chosen, some := s.Options[state.ShowValues]
	return !some || at.Available() && slices.Contains(chosen, showOf(at.Presence))
}

// showOf is how a client says that its user is.
func showOf(presence *stanza.Packet) string {
	if ch, ok := presence.Child(stanza.NSClient, "show"); ok {
		return strings.TrimSpace(presence.Element(ch).Text())
	}
	return "online"
}

func deliver(c *router.Ctx, at *router.Attached, p *stanza.Packet) {
	own := p.Clone()
	own.To = at.JID
	c.Deliver(at, own)
}

// rowChanged looks what a client of this node's users wants when it becomes available, or says something new of itself.
func (f *Feature) rowChanged(ch presencestore.Change) {
	f.reg.Router().ActiveBackground(ch.User, func(c *router.Ctx) {
		if at := c.SessionByResource(ch.Resource); at != nil {
			f.look(c, at, time.Time{})
		}
	})
}

// bound looks at a session whose home moved here: what was published meanwhile nobody may have told it.
func (f *Feature) bound(c *router.Ctx) {
	if c.Session.Reattached() && c.Session.Available() {
		f.look(c, c.Session, time.Now().Add(-presencestore.RecentFor))
	}
}

// missedSince moves the start of a reattached session's gap back if it has lost its outbound queue. A later home
// node does so too, because it cannot know whether the previous one finished.
func missedSince(c *router.Ctx, at *router.Attached, since time.Time) time.Time {
	lostQueue := at.Claims() != 0 && at.QueueClaim() == at.Claims()
	if since.IsZero() || !lostQueue {
		return since
	}
	return since.Add(-c.Router().LongestAbsence())
}

// rosterChanged sends a contact who may see the owner's presence from now on the last items.
func (f *Feature) rosterChanged(ch fsm.Change) {
	owner, before, after, _ := rosterstate.DecodeChange(ch)
	if after == nil || !after.Sub.HasFrom() || before != nil && before.Sub.HasFrom() {
		return
	}
	f.introduceRemote(owner, after.Contact)
	f.reg.Router().Active(after.Contact, func(c *router.Ctx) {
		if company.Shared(c.State(), owner, c.User()) == nil { // colleagues have it already
			introduce(c, owner)
		}
	})
}

// groupChanged does the same for who joined one of the company's groups, and for who was there.
func (f *Feature) groupChanged(ch fsm.Change) {
	group, ok := company.DecodeChange(ch)
	if !ok {
		return
	}
	group.Each(func(watcher jid.JID, contacts []jid.JID) {
		f.reg.Router().Active(watcher, func(c *router.Ctx) {
			var gained []jid.JID
			for _, owner := range contacts {
				if yes, _ := rosterstate.Gained(c.State(), &group, watcher, owner); yes {
					gained = append(gained, owner)
				}
			}
			introduce(c, gained...)
		})
	})
}

// introduce sends the user's clients the last items of new contacts.
func introduce(c *router.Ctx, owners ...jid.JID) {
	for _, at := range c.Sessions() {
		if i := interestOf(at); at.Available() && i != nil {
			inBatches(c, at, owners, func(c *router.Ctx, owner jid.JID) { sendLast(c, at, owner, i.nodes, time.Time{}) })
		}
	}
}

// A client that has just come is sent the last items of so many contacts at once, and then waits a moment: its queue is bounded.
const (
	contactsAtOnce = 50
	contactsPause  = 100 * time.Millisecond
)

// greet sends a client the last items of the nodes that it wants: of its user's
// own and of those of contacts (XEP-0163 section 4.3.4). since: only later ones.
func (f *Feature) greet(c *router.Ctx, at *router.Attached, nodes []string, since time.Time) {
	if len(nodes) == 0 {
		return
	}

	f.greetOwner(c, at, nodes, since)

	publishes := func(owner jid.JID) bool { return f.lastItems.hasAny(c.State(), owner, nodes, since) }
	var contacts []jid.JID
	for _, item := range rosterstate.ItemsWith(c.State(), c.User(), publishes) {
		if item.Sub.HasTo() && publishes(item.Contact) {
			contacts = append(contacts, item.Contact)
		}
	}
	inBatches(c, at, contacts, func(c *router.Ctx, owner jid.JID) { sendLast(c, at, owner, nodes, since) })
}

// inBatches calls send for each item, with pauses, because the client's queue is bounded.
func inBatches[T any](c *router.Ctx, at *router.Attached, items []T, send func(*router.Ctx, T)) {
	n := min(len(items), contactsAtOnce)
	for _, item := range items[:n] {
		send(c, item)
	}

	if n < len(items) {
		c.After(contactsPause, func(c *router.Ctx) {
			if !at.Gone() && at.Available() {
				inBatches(c, at, items[n:], send)
			}
		})
	}
}

// sendLast sends a client the last items of some nodes of one user, if it may have them.
func sendLast(c *router.Ctx, at *router.Attached, owner jid.JID, nodes []string, since time.Time) {
	r := c.State()
	wanted := slices.DeleteFunc(state.List(r, owner), func(n state.Node) bool {
		return !slices.Contains(nodes, n.Name) || !sendsLastOnPresence(n)
	})
	if len(wanted) == 0 || owner != c.User() && (!isContact(r, owner, c.User()) || blocks(r, owner, at.JID) || blocks(r, c.User(), owner)) {
		return
	}
	for _, n := range wanted {
		if refusalFor(r, owner, n, c.User()) != nil {
			continue
		}
		if last, ok := lastFor(c, owner, n, c.User()); ok && last.Time.After(since) {
			deliver(c, at, notification(state.Event{User: owner, Node: n, Item: last}, true))
		}
	}
}
