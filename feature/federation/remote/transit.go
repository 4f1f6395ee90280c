package remote

import (
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/router"
	"muster/router/stanza"
)

// A stanza is in transit if its sender and its recipient are both remote: one is a peer cluster's user, the other a
// federated JID or an external component. It passes this cluster's filters and compliance record, then joins the
// recipient's outbound queue. Rosters, blocklists and archives are left to the user's home cluster.

func (f *Feature) inTransit(p *stanza.Packet) bool { return f.r.IsRemote(p.To) && f.r.IsRemote(p.From) }

// forwardSubscription queues a subscription stanza in transit. The sender's later presence does not overtake it.
func (f *Feature) forwardSubscription(c *router.Ctx, p *stanza.Packet, done func(c *router.Ctx, err error)) {
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		number, _ := message.PutResult(res.Value)
		senderOf(c).last = max(senderOf(c).last, number)
		done(c, res.Err)
	}, f.subscriptionEntry(p, router.Transfer{}))
}

// markRepeat adds a delay stamp to a message in transit that may have been forwarded before. Only the home cluster
// has the archive to recognize a duplicate, and it checks stamped messages.
func (f *Feature) markRepeat(at arrival) *stanza.Packet {
	if p := at.p; at.again && at.id.Time == 0 && p.Kind == stanza.KindMessage && f.r.IsPeer(p.To) && f.inTransit(p) {
		return withDelay(p, time.Now())
	}
	return at.p
}

// withDelay adds a delay stamp (XEP-0203) unless the message has one.
func withDelay(p *stanza.Packet, sent time.Time) *stanza.Packet {
	if p.Has(stanza.NSDelay, "delay") {
		return p
	}
	return p.With(stanza.NewBuilder("").Leaf("delay", stanza.NSDelay, "from", p.From.Domain, "stamp", sent.UTC().Format("2006-01-02T15:04:05Z")).Bytes())
}
