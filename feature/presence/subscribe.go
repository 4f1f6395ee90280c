package presence

import (
	"crypto/rand"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/roster/outbox"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// subscription writes a subscription stanza to the log, whose handler decides what each side is sent (RFC 6121
// section 3). A request that can reach nobody is refused: it would be pending for ever.
func (f *Feature) subscription(c *router.Ctx, p *stanza.Packet, typ rosterstate.Type) *stanza.Error {
	bare := p.Clone()
	bare.From, bare.To = c.User(), p.To.Bare()
	switch class := c.Router().Resolve(bare.To).Class; {
	case bare.From == bare.To:
		return nil // everybody watches themselves
	case typ == rosterstate.Subscribe && class != router.LocalJID && class != router.RemoteJID:
		return stanza.NewError(stanza.RemoteServerNotFound, "federation with "+bare.To.Domain+" is not available")
	case typ == rosterstate.Subscribe && bare.To.Local == "":
		return stanza.NewError(stanza.ServiceUnavailable, "subscriptions to the server's own presence are not supported")
	}

	c.ProposeUntilKnown(func(c *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			c.Reply(p.ErrorReply(stanza.FromFault(res.Err)))
			return
		}
		outbox.Flush(c, res)
		if typ == rosterstate.Unsubscribed {
			withdrawRequest(c, bare.To)
		}
	}, f.entry(c, bare, typ))
	return nil
}

// withdrawRequest removes a denied request from the user's other web chats. RFC 6121 has no roster push for that.
func withdrawRequest(c *router.Ctx, contact jid.JID) {
	for _, at := range c.Sessions() {
		if at != c.Session && at.Available() && isWebChat(at.Presence) {
			c.DeliverUnfiltered(at, stanza.WithInner(stanza.KindPresence, stanza.TypeUnsubscribe, "", contact, at.JID, nil))
		}
	}
}

func (f *Feature) entry(c *router.Ctx, bare *stanza.Packet, typ rosterstate.Type) *log.Entry {
	request := rosterstate.Request{From: bare.From, To: bare.To, Type: typ, Payload: bare.AppendTo(nil), Send: true}
	return rosterstate.SubscriptionEntry(reach.Subscription(c.Router(), request))
}

// request is a kept subscription request as it came, or a plain one if it was too large to keep.
func request(item rosterstate.Item, to jid.JID) *stanza.Packet {
	if p, err := stanza.ParsePacket(item.Request); err == nil && p.Kind == stanza.KindPresence && p.Type == stanza.TypeSubscribe {
		p.From, p.To = item.Contact, to
		return p
	}
	return stanza.WithInner(stanza.KindPresence, stanza.TypeSubscribe, "", item.Contact, to, nil)
}

// bouncedRequest reports whether p is the error for a pending subscription request. It is addressed to the bare JID,
// which was the request's sender (RFC 6121 section 3.1.2).
func bouncedRequest(c *router.Ctx, p *stanza.Packet) bool {
	if !p.IsError() || p.To.Resource != "" {
		return false
	}
	item, _ := rosterstate.Get(c.State(), c.User(), p.From.Bare())
	return item.Ask
}

// askAgain sends a request once more of which the contact knows nothing (RFC 6121 section 3.1.2): when it came there was
// no such account, or too many waited for an answer.
func (f *Feature) askAgain(c *router.Ctx, contact jid.JID) {
	theirs, _ := rosterstate.Get(c.State(), contact, c.User())
	if theirs.PendingIn || !user.Exists(c.State(), contact.String()) || reach.Subscription(c.Router(), rosterstate.Request{From: c.User(), To: contact}).Blocked {
		return
	}
	ask := stanza.WithInner(stanza.KindPresence, stanza.TypeSubscribe, "", c.User(), contact, nil)
	entry := f.entry(c, ask, rosterstate.Subscribe)
	entry.Key = "ask-" + rand.Text() // not one of the client's input, which may be handled again with other proposals
	c.Propose(func(c *router.Ctx, res fsm.Result) {
		if res.Err == nil { // else it is tried again at the next login
			outbox.Flush(c, res)
		}
	}, entry)
}

// A watcher learns of a grant in two ways: by the change of the subject's roster, upon which it is shown the subject's
// presence, and by the stanza "subscribed", which comes first (RFC 6121 section 3.1.6). Whichever is here first waits for the
// other, for grantWait at most: an administrator's grant has no stanza.
type half uint8

const (
	granted half = iota // the roster has changed
	heard               // the stanza was delivered
)

const grantWait = time.Second

// grants are the halves that wait, by subject.
type grants map[jid.JID]half

type grantsKey struct{}

func (f *Feature) grant(c *router.Ctx, subject jid.JID, now half) {
	waiting := *router.Value(c.Actor, grantsKey{}, func() *grants { return &grants{} })
	if before, ok := waiting[subject]; ok && before != now {
		delete(waiting, subject)
		f.review(c, subject, true)
		return
	}
	waiting[subject] = now
	r, watcher := c.Router(), c.User()
	time.AfterFunc(grantWait, func() {
		r.Active(watcher, func(c *router.Ctx) {
			if _, ok := waiting[subject]; ok {
				delete(waiting, subject)
				f.review(c, subject, true)
			}
		})
	})
}
