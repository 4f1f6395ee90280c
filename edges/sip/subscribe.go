package sip

import (
	"context"
	"crypto/rand"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/jid"
	"muster/router"
)

// subscribe begins, prolongs or ends a subscription (RFC 6665 section 4.2.1).
func (s *service) subscribe(q *stack.Request) (*sip.Response, func()) {
	r := q.Request
	event := wire.Token(r, "Event")
	pkg, ok := packages[event]
	if !ok {
		return wire.With(wire.Respond(r, wire.StatusBadEvent, "Bad Event"), "Allow-Events", events), nil
	}
	asked := ""
	if h := r.GetHeader("Expires"); h != nil {
		asked = h.Value()
	}
	expires, res := s.expires(r, asked)
	if res != nil {
		return res, nil
	}
	f, err := stack.FlowOf(q)
	if err != nil {
		return wire.Refuse(r, err), nil
	}
	if tag, _ := r.To().Params.Get("tag"); tag != "" {
		return s.resubscribe(q, f, tag, expires)
	}
	opened := dialog.Accept(r, rand.Text())
	f.Routes = opened.Routes
	d := &subscription{Event: r.GetHeader("Event").Value(), CallID: opened.CallID, Local: opened.Local, Remote: opened.Remote, Watcher: q.Sender, Began: time.Now(), Seen: r.CSeq().SeqNo, Flow: s.secure(f)}
	u, res := s.listAsked(q, event, d)
	if res != nil {
		return res, nil
	}
	if !d.isList() {
		u, ok = s.presentity(q, r.Recipient)
		d.Entity = s.entity(q, u)
	}
	if ok = ok && (s.Router.IsUser(u) || !pkg.own && s.Router.IsMeshUser(u)); ok {
		s.presence.Await(context.Background(), d.viewer(), u)
	}
	switch {
	case q.Trusted && !ok:
		return wire.Respond(r, sip.StatusNotFound, "Not Found"), nil
	case !ok || !q.SpeaksFor(u) && (pkg.own || !s.presence.Authorized(u, q.Sender) || !s.Router.May(u, router.Route, q.Sender)): // nobody learns who exists
		return wire.Respond(r, sip.StatusForbidden, "Forbidden"), nil
	case s.watchers(u) >= stack.MaxWatchers || int64(s.Router.Soft().Count()) >= s.Live.Int(setSubscriptions):
		return wire.RetryLater(wire.Respond(r, sip.StatusServiceUnavailable, "Too Many Subscriptions")), nil
	}
	if d.Type, ok = wire.AcceptedType(r, pkg.types); !ok && !d.isList() { // who names the types of lists only takes the usual one
		return wire.With(wire.Respond(r, sip.StatusNotAcceptable, "Not Acceptable"), "Accept", pkg.types), nil
	}
	if h := r.GetHeader("User-Agent"); h != nil {
		d.Old = strings.Contains(h.Value(), "Cisco")
		d.adaptToLinphone(h.Value())
	}
	res = s.subscribed(q, u, d, expires)
	res.To().Params.Add("tag", opened.LocalTag())
	resource, number := dialogID(d.kindOf(event), d.CallID, opened.LocalTag(), opened.RemoteTag())
	k := watchKey{u, resource}
	accepted := s.begin(k)
	if expires == 0 { // the state once, and no subscription
		return res, func() { s.last(k, d, "timeout") }
	}
	if err := s.keep(u, resource, number, d, time.Now().Add(expires)); err != nil {
		s.forget(k, nil)
		return wire.Refuse(r, err), nil
	}
	return res, accepted
}

// entity returns the URI by which a subscriber knows a user, or "" if it is the user's own. A proxy may have rewritten
// the Request-URI, but not To.
func (s *service) entity(q *stack.Request, u jid.JID) string {
	uri := q.Recipient
	if to := q.To().Address; wire.WithoutParams(to) != wire.WithoutParams(uri) {
		if named, ok := s.presentity(q, to); ok && named == u {
			uri = to
		}
	}
	if text := wire.WithoutParams(uri); text != wire.URIOf(u) {
		return text
	}
	return ""
}

func (s *service) subscribed(q *stack.Request, u jid.JID, d *subscription, expires time.Duration) *sip.Response {
	res := wire.With(wire.Respond(q.Request, sip.StatusOK, "OK"), "Expires", strconv.Itoa(int(expires/time.Second)))
	if d.isList() {
		wire.With(res, "Require", wire.ListExtension)
	}
	return wire.With(res, "Contact", s.contact(u, q.Origin(), q.Peer.String()))
}

// resubscribe handles a request within a subscription, whichever node has had it.
func (s *service) resubscribe(q *stack.Request, f stack.Flow, own string, expires time.Duration) (*sip.Response, func()) {
	r := q.Request
	remote, _ := r.From().Params.Get("tag")
	event := wire.Token(r, "Event")
	resource, number := dialogID(event, string(*r.CallID()), own, remote)
	u, _ := s.target(q, r.To().Address)
	row, known := s.Router.Soft().Row(u, resource)
	if !known { // To may be an alias that only a proxy knows; the Request-URI is our Contact
		u, _ = s.target(q, r.Recipient)
		row, known = s.Router.Soft().Row(u, resource)
	}
	if !known { // a list subscription is stored with its subscriber
		u = s.subscriber(q)
		resource, number = dialogID(event+listSuffix, string(*r.CallID()), own, remote)
		row, known = s.Router.Soft().Row(u, resource)
	}
	if !known { // last, because it may wait for peer clusters
		u, _ = s.presentity(q, r.To().Address)
		resource, number = dialogID(event, string(*r.CallID()), own, remote)
		row, known = s.Router.Soft().Row(u, resource)
	}
	d, readable := readDialog(&row)
	if !known || !readable || d.Watcher != q.Sender || d.Trusted != q.Trusted {
		return wire.Respond(r, sip.StatusCallTransactionDoesNotExists, "Subscription Does Not Exist"), nil
	}
	if stored := d.restore(); stored.Receive(r) != dialog.Newest {
		return dialog.OutOfOrder(r), nil
	}
	d.PeerOwners = s.peerOwners(d.List)
	f.Routes = d.Routes
	f = s.secure(f)
	moved := f.Source != d.Source || f.Contact != d.Contact || f.Transport != d.Transport
	if d.Seen, d.Flow = r.CSeq().SeqNo, f; row.Node != s.ID {
		d.Turn++
	}
	s.serve(watchKey{u, resource})
	if err := s.keep(u, resource, number, d, time.Now().Add(max(expires, time.Minute))); err != nil {
		return wire.Refuse(r, err), nil
	}
	res := s.subscribed(q, u, d, expires)
	if expires == 0 { // it was kept so that it is this node's to end
		return res, func() { s.last(watchKey{u, resource}, d, "timeout") }
	}
	return res, func() { s.refreshed(watchKey{u, resource}, moved) }
}

func (s *service) watchers(u jid.JID) int {
	n := 0
	for _, row := range s.Router.Soft().Heads(u) {
		if strings.HasPrefix(row.Resource, subscriptionPrefix) {
			n++
		}
	}
	return n
}

// contentType is that of a subscription's documents.
func (d *subscription) contentType(p eventPackage) string {
	if d.Type != "" {
		return d.Type
	}
	first, _, _ := strings.Cut(p.types, ",")
	return first
}
