package pubsub

import (
	"crypto/rand"
	"slices"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Who subscribes to a node whose access model is authorize waits until its owner has decided. The owner's clients are shown
// a form for each request, when it comes and when a client becomes available (XEP-0060 section 8.6).

const authorization = stanza.NSPubSub + "#subscribe_authorization"

// maxRequests is how many requests a client is shown when it comes.
const maxRequests = 20

// requestForm is the form in which the owner decides.
func requestForm(owner, who jid.JID, node string) *stanza.Packet {
	b := stanza.NewBuilder("").Open("x", stanza.NSData, "type", "form").TextElement("title", "", "Subscription request")
	b.TextElement("instructions", "", who.String()+" requests a subscription to your node "+node+".")
	for _, f := range [][]string{{"hidden", "FORM_TYPE", "", authorization}, {"text-single", "pubsub#node", "Node", node},
		{"jid-single", "pubsub#subscriber_jid", "Subscriber JID", who.String()}, {"boolean", "pubsub#allow", "Allow the subscription", "false"}} {
		b.Open("field", "", "type", f[0], "var", f[1], "label", f[2]).TextElement("value", "", f[3]).Close()
	}
	return stanza.WithInner(stanza.KindMessage, "", "", owner, jid.JID{}, b.Bytes())
}

// askOwners sends the owners of a node the form for a subscription request. That of a service is queued for an offline owner.
func askOwners(c *router.Ctx, n state.Node, who jid.JID) {
	form := requestForm(c.User(), who, n.Name)
	for _, at := range c.Sessions() {
		if at.Available() {
			deliver(c, at, form)
		}
	}
	if !n.Service {
		return
	}
	for _, owner := range state.Owners(c.State(), c.User(), n.Name) {
		p := form.With(stanza.NewBuilder("").Leaf("no-permanent-store", stanza.NSHints).Bytes())
		p.To, p.ID = owner, rand.Text()
		c.Route(p)
	}
}

// showRequests shows a client of the owner who waits.
func showRequests(c *router.Ctx, at *router.Attached) {
	shown := 0
	for _, n := range state.List(c.State(), c.User()) {
		if n.Config.Get(state.AccessModel) != "authorize" {
			continue
		}
		for _, p := range state.Listed(c.State(), c.User(), n.Name) {
			for _, s := range p.Subscriptions {
				if s.Pending && shown < maxRequests && !blocks(c.State(), c.User(), p.JID) {
					shown++
					deliver(c, at, requestForm(c.User(), s.JID, n.Name))
				}
			}
		}
	}
}

// decided takes a form that the owner has filled in out of what a client sends.
func (f *Feature) decided(c *router.Ctx, p *stanza.Packet) bool {
	return (p.To.IsZero() || p.To == c.User()) && f.decide(c, p)
}

// decide handles a message with such a form for the actor's account or service; false if it has none.
func (f *Feature) decide(c *router.Ctx, p *stanza.Packet) bool {
	ch, ok := p.Child(stanza.NSData, "x")
	if !ok {
		return false
	}
	x := p.Element(ch)
	form := stanza.ReadForm(x)
	if form.Value("FORM_TYPE") != authorization {
		return false
	}
	if x.Attr("type") != "submit" {
		return true // it waits on
	}
	node, decision := form.Value("pubsub#node"), "none"
	if stanza.IsTrue(form.Value("pubsub#allow")) {
		decision = "subscribed"
	}
	if !owns(c, node, p.From) || !f.admits(p.From) {
		c.Reply(p.ErrorReply(stanza.NewError(stanza.Forbidden, "only the node's owner may do this")))
		return true
	}
	who, err := jid.Parse(form.Value("pubsub#subscriber_jid"))
	if err != nil || !slices.ContainsFunc(state.GetPerson(c.State(), c.User(), node, who).Subscriptions, func(s state.Subscription) bool { return s.JID == who && s.Pending }) {
		c.Reply(p.ErrorReply(stanza.NewError(stanza.ItemNotFound, "no pending subscription request from this JID")))
		return true
	}
	c.Propose(func(c *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			c.ReplyFault(p, res.Err)
			return
		}
		tellSubscriber(c, node, who, decision)
	}, state.SubscribeEntry(c.User(), node, who, decision))
	return true
}

// tellSubscriber tells somebody what the owner made of their subscription (XEP-0060 section 13.14).
func tellSubscriber(c *router.Ctx, node string, who jid.JID, subscription string) {
	n, ok := state.GetNode(c.State(), c.User(), node)
	if ok && barrierOf(c.Router(), c.User(), n).closes(who) {
		return
	}
	c.Route(ofSubscription(c.User(), node, who, subscription))
	if ok && n.Service && refusalFor(c.State(), c.User(), n, who.Bare()) == nil {
		if s := (watcher{subscribed: running(state.GetPerson(c.State(), c.User(), node, who))}).subscription(who); s != nil {
			sendLastItem(c, n, s)
		}
	}
}

func ofSubscription(owner jid.JID, node string, who jid.JID, subscription string) *stanza.Packet {
	b := stanza.NewBuilder("").Open("event", stanza.NSPubSubEvent).Leaf("subscription", "", "node", node, "jid", who.String(), "subscription", subscription)
	return stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", owner, who, b.Bytes())
}
