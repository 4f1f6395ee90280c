package pubsub

import (
	"crypto/rand"
	"slices"
	"time"

	rosterstate "muster/feature/contacts/roster/state"
	"muster/feature/messaging/pubsub/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Contacts on other servers are told what they want to know as people here are. Each has a place in the cluster: what it
// sends comes there, and from its presence the place learns which clients there are and what they want.

// remoteClients is what the place of somebody on another server knows of the clients there.
type remoteClients struct {
	clients map[string]*foreigner // by resource
	asked   time.Time             // when their server was last asked who is there
}

// foreigner is a client of another server.
type foreigner struct {
	caps     caps
	nodes    []string             // that it wants to be told of
	question string               // id of the request that asks what it can do
	since    time.Time            // of the question
	seen     time.Time            // when its presence last came
	people   map[jid.JID][]string // who sees its presence here, and the nodes of which it was sent their last items
}

type remoteKey struct{}

func remoteClientsOf(c *router.Ctx) *remoteClients {
	return router.Value(c.Actor, remoteKey{}, func() *remoteClients { return &remoteClients{clients: map[string]*foreigner{}} })
}

// Bounds of what is remembered of somebody, and how often a server is asked who is there: after the place has moved nobody knows.
const (
	maxForeigners = 20
	maxShownTo    = 1000
	askPause      = 10 * time.Minute
)

// FromRemote follows what somebody of another server sends, at its place; true: it was an answer to a question of this feature.
func (f *Feature) FromRemote(c *router.Ctx, p *stanza.Packet) bool {
	a := remoteClientsOf(c)
	client := a.clients[p.From.Resource]
	switch {
	case p.Kind == stanza.KindIQ && client != nil && client.question != "" && client.question == p.ID && !p.IsRequest():
		f.explained(c, client, p)
		return true
	case p.Kind == stanza.KindPresence && p.Type == "":
		f.arrived(c, a, client, p)
	case p.Kind == stanza.KindPresence && p.Type == stanza.TypeUnavailable && client != nil:
		if delete(client.people, p.To.Bare()); len(client.people) == 0 {
			delete(a.clients, p.From.Resource)
			c.Unpin()
		}
	}
	return false
}

// arrived looks at the presence that a client shows somebody here.
func (f *Feature) arrived(c *router.Ctx, a *remoteClients, client *foreigner, p *stanza.Packet) {
	owner, now := p.To.Bare(), capsOf(p)
	if _, known := rosterstate.Get(c.State(), owner, c.User()); !known || client == nil && now.ver == "" {
		return
	}
	if client == nil {
		a.makeRoom(c)
		client = &foreigner{people: map[jid.JID][]string{}}
		a.clients[p.From.Resource] = client
		c.Pin()
	}
	client.seen = time.Now()
	if _, ok := client.people[owner]; !ok && len(client.people) < maxShownTo {
		client.people[owner] = nil
	}
	if client.caps != now {
		client.caps, client.nodes, client.question = now, nil, ""
		if now.ver == "" {
			return
		}
		client.nodes = f.caps.lookup(now.ver)
	}
	if client.nodes == nil && (client.question == "" || time.Since(client.since) > answerTime) {
		client.question, client.since = "caps-"+rand.Text(), time.Now()
		question := stanza.NewBuilder("").Leaf("query", stanza.NSDiscoInfo, "node", now.node+"#"+now.ver).Bytes()
		f.reg.Router().RoutePacket(stanza.WithInner(stanza.KindIQ, stanza.TypeGet, client.question, owner, p.From, question))
	}
	f.greetRemote(c, p.From.Resource, client, owner)
}

// makeRoom forgets the client whose presence is the oldest, if there are too many: its server may have died without a word.
func (a *remoteClients) makeRoom(c *router.Ctx) {
	if len(a.clients) < maxForeigners {
		return
	}
	var oldest string
	for resource, client := range a.clients {
		if o := a.clients[oldest]; o == nil || client.seen.Before(o.seen) {
			oldest = resource
		}
	}
	delete(a.clients, oldest)
	c.Unpin()
}

// explained takes what a client says that it can do.
func (f *Feature) explained(c *router.Ctx, client *foreigner, p *stanza.Packet) {
	client.question, client.nodes = "", []string{}
	if payload, ok := p.Payload(); ok && p.Type == stanza.TypeResult {
		nodes, proven := f.caps.read(p.Element(payload), client.caps)
		client.nodes = append(client.nodes, nodes...)
		if proven {
			f.lookAgain(f.caps.settle(client.caps.ver, client.nodes, true))
		}
	}
	for owner := range client.people {
		f.greetRemote(c, p.From.Resource, client, owner)
	}
}

// greetRemote sends a client the last items of somebody who sees it, of the nodes that it has not wanted before.
func (f *Feature) greetRemote(c *router.Ctx, resource string, client *foreigner, owner jid.JID) {
	r, who := c.State(), c.User().WithResource(resource)
	had, shown := client.people[owner]
	fresh := func(node string) bool { return slices.Contains(client.nodes, node) && !slices.Contains(had, node) }
	if !shown || !slices.ContainsFunc(client.nodes, fresh) || !isContact(r, owner, who) {
		return
	}
	client.people[owner] = client.nodes
	for _, n := range state.List(r, owner) {
		if !fresh(n.Name) || n.Config.Get(state.SendLast) != "on_sub_and_presence" || refusalFor(r, owner, n, c.User()) != nil {
			continue
		}
		if last, ok := lastFor(c, owner, n, who); ok {
			f.sendRemote(who, notification(state.Event{User: owner, Node: n, Item: last}, true))
		}
	}
}

func (f *Feature) sendRemote(to jid.JID, p *stanza.Packet) {
	own := p.Clone()
	own.To = to
	f.reg.Router().RoutePacket(own)
}

// atPlace runs fn at the place of somebody on another server, if that is on this node.
func (f *Feature) atPlace(who jid.JID, fn func(c *router.Ctx)) {
	r := f.reg.Router()
	if !r.IsRemote(who) {
		return
	}
	if node, ok := r.ServiceHome(who); ok && node == r.Node() {
		_ = r.RunInActor(who, fn) // if too much waits there the next change is told
	}
}

// notifyRemote gives a notification to the clients of a watcher on another server.
func (f *Feature) notifyRemote(c *router.Ctx, w watcher, n *news) {
	a, owner := remoteClientsOf(c), n.plain.From
	told := map[jid.JID]bool{}
	for resource, client := range a.clients {
		if who := c.User().WithResource(resource); w.contact && slices.Contains(client.nodes, n.node) && !blocks(c.State(), owner, who) {
			told[who] = true
			if !w.capsTold {
				f.sendRemote(who, n.as(w.subscription(who)))
			}
		}
	}
	for i := range w.subscribed {
		s := &w.subscribed[i]
		if s.Options.Is(state.Deliver) && !told[s.JID] && (s.JID.Resource != "" || len(told) == 0) {
			f.sendRemote(s.JID, n.as(s))
			if state.IsService(owner) {
				f.count.notified.Add(1)
			}
		}
	}
	if item, _ := rosterstate.Get(c.State(), owner, c.User()); len(a.clients) == 0 && w.contact && item.Sub.HasTo() && time.Since(a.asked) > askPause {
		a.asked = time.Now()
		c.After(askPause, func(*router.Ctx) {}) // so that it is remembered
		f.reg.Router().RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", owner, c.User(), nil))
	}
}

// introduceRemote sends the clients of a new contact on another server the last items.
func (f *Feature) introduceRemote(owner, contact jid.JID) {
	f.atPlace(contact, func(c *router.Ctx) {
		for resource, client := range remoteClientsOf(c).clients {
			f.greetRemote(c, resource, client, owner)
		}
	})
}
