package temporary

import (
	"slices"
	"strconv"

	peers "muster/feature/identity/peers/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

const nsChat = "urn:muster:chat"

// watch replaces a session's subscriptions. Unlike directed presence, it does not reveal the watcher to each search result.
func (f *Feature) watch(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	items := iq.Element(payload).All(nsChat, "item")
	switch {
	case !c.Own():
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		return
	case iq.Type != stanza.TypeSet || len(items) > MaxSubjects:
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "send an IQ of type set with at most 200 items")))
		return
	}
	var all []subscription
	for _, item := range items {
		if subject, err := jid.Parse(item.Attr("jid")); err == nil && f.eligible(c, subject) {
			all = append(without(all, subject), subscriptionTo(c, subject))
		}
	}
	if err := f.store(c, all); err != nil {
		c.ReplyFault(iq, err)
		return
	}
	c.Reply(iq.Result(nil))
}

func (f *Feature) eligible(c *router.Ctx, subject jid.JID) bool {
	return subject.IsBare() && subject != c.User() && f.r.IsMeshUser(subject)
}

func subscriptionTo(c *router.Ctx, subject jid.JID) subscription {
	return subscription{subject, peers.HolderIdentity(c.State(), subject.String())}
}

func without(all []subscription, subject jid.JID) []subscription {
	return slices.DeleteFunc(all, func(s subscription) bool { return s.subject == subject })
}

func (f *Feature) store(c *router.Ctx, all []subscription) error {
	var list []byte
	for _, s := range all {
		list = append(strconv.AppendUint(append(s.subject.Append(list), '/'), s.identity, 10), ' ')
	}
	if string(list) == c.Session.Attr(attribute) {
		return nil
	}
	if err := c.SetAttr(c.Session, attribute, string(list)); err != nil {
		return err
	}
	f.follow(c, all)
	return nil
}

type pendingKey struct{}

// pendingOf returns a session's directed presence whose capabilities are not known yet.
func pendingOf(at *router.Attached) []*stanza.Packet {
	pending, _ := at.Data(pendingKey{}).([]*stanza.Packet)
	return pending
}

// Follows implements presence.TemporarySubscriptions.
func (*Feature) Follows(at *router.Attached, subject jid.JID) bool {
	_, subscribed := sentTo(at)[subject]
	return subscribed || slices.ContainsFunc(pendingOf(at), func(p *stanza.Packet) bool { return p.To == subject })
}

// directed subscribes if directed presence advertises the node with +notify, and unsubscribes otherwise.
func (f *Feature) directed(c *router.Ctx, p *stanza.Packet) (handled bool) {
	switch {
	case p.To.IsZero():
		if p.Type == stanza.TypeUnavailable {
			c.Session.SetData(pendingKey{}, nil)
			_ = f.store(c, nil) // removing an attribute cannot fail
		}
	case (p.Type == "" || p.Type == stanza.TypeUnavailable) && f.eligible(c, p.To):
		f.evaluate(c, p)
	}
	return false
}

func (f *Feature) evaluate(c *router.Ctx, p *stanza.Packet) {
	wants, known := f.caps.WantsNode(c, p, node, f.evaluatePending)
	pending := slices.DeleteFunc(pendingOf(c.Session), func(earlier *stanza.Packet) bool { return earlier.To == p.To })
	if !known {
		c.Session.SetData(pendingKey{}, newest(append(pending, p.Without(func(ch *stanza.Child) bool { return ch.Space != stanza.NSCaps }).Clone())))
		return
	}
	c.Session.SetData(pendingKey{}, pending)
	s := subscriptionTo(c, p.To)
	if last, subscribed := sentTo(c.Session)[p.To]; subscribed == wants && (!wants || last.identity == s.identity) {
		return
	}
	all := without(subscriptionsOf(c.Session), p.To)
	if wants {
		all = newest(append(all, s))
	}
	if err := f.store(c, all); err != nil {
		c.ReplyFault(p, err)
	}
}

func (f *Feature) evaluatePending(c *router.Ctx) {
	for _, p := range slices.Clone(pendingOf(c.Session)) {
		f.evaluate(c, p)
	}
}

func newest[T any](all []T) []T { return all[max(0, len(all)-MaxSubjects):] }
