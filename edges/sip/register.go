package sip

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/stanza"
)

// maxRegistration is the longest time for which a phone is registered. Its
// session is on one node: if that dies, the phone is reached again when it registers next.
const maxRegistration = 10 * time.Minute

// maxContacts bounds the addresses in one registration.
const maxContacts = 5

// register notes where a user's phone is reached (RFC 3261 section 10.3).
func (s *service) register(q *stack.Request) (*sip.Response, func()) {
	r := q.Request
	u, ok := s.target(q, r.To().Address)
	switch {
	case !ok || !s.Router.IsUser(u):
		return wire.Respond(r, sip.StatusNotFound, "Not Found"), nil
	case !q.SpeaksFor(u) || !s.mayLogIn(u):
		return wire.Respond(r, sip.StatusForbidden, "Forbidden"), nil
	}
	contacts := r.GetHeaders("Contact")
	if len(contacts) > maxContacts {
		return wire.Respond(r, sip.StatusBadRequest, "Too Many Contacts"), nil
	}
	var path []string
	for _, h := range r.GetHeaders("Path") {
		if _, ok := wire.HeaderURI(h.Value()); !ok {
			return wire.Respond(r, sip.StatusBadRequest, "Bad Path"), nil
		}
		path = append(path, h.Value())
	}
	var begun []*client
	here := unbind{User: u, CallID: string(*r.CallID()), CSeq: r.CSeq().SeqNo}
	elsewhere := here // a binding that is refreshed here ends there
	nodes := s.presence.PhoneNodes(u)
	for _, h := range contacts {
		c, ok := h.(*sip.ContactHeader)
		if !ok {
			return wire.Respond(r, sip.StatusBadRequest, "Bad Contact"), nil
		}
		asked, given := c.Params.Get("expires")
		if e := r.GetHeader("Expires"); !given && e != nil {
			asked = e.Value()
		}
		expires, res := s.expires(r, asked)
		if res != nil {
			return res, nil
		}
		if c.Address.Wildcard {
			if expires != 0 || len(contacts) > 1 {
				return wire.Respond(r, sip.StatusBadRequest, "* Is For The End Of All"), nil
			}
			here.All, elsewhere.All = true, true
			break
		}
		names := []string{bindingKey(c), c.Address.String()}
		if expires == 0 {
			here.Contacts, elsewhere.Contacts = append(here.Contacts, names...), append(elsewhere.Contacts, names...)
			continue
		}
		if res := s.DrainRefusal(r); res != nil {
			return res, nil
		}
		elsewhere.Contacts = append(elsewhere.Contacts, names[0])
		one, err := s.enrol(q, u, c, path, min(expires, maxRegistration))
		if fault.Is(err, fault.Conflict) { // session.conflict is reject, and another node has the binding
			s.unbindElsewhere(nodes, elsewhere)
			err = fault.New(fault.Unavailable, "sip.register", u.String(), "the SIP registration is moving here from another node; try again")
		}
		if err != nil {
			return wire.Refuse(r, err), nil
		}
		if one != nil {
			begun = append(begun, one)
		}
	}
	if here.All || len(here.Contacts) > 0 { // a very recent binding may not be known here yet
		nodes = nil
		for _, n := range cluster.Nodes(s.State) {
			nodes = append(nodes, n.ID)
		}
	}
	res := wire.Respond(r, sip.StatusOK, "OK")
	for _, b := range append(s.unbind(here), s.unbindElsewhere(nodes, elsewhere)...) {
		wire.With(res, "Contact", fmt.Sprintf("<%s>;expires=%d", b.Contact, b.Expires))
	}
	for _, hop := range path {
		wire.With(res, "Path", hop)
	}
	return res, func() {
		for _, c := range s.registered(u) {
			c.retryNow()
		}
		for _, c := range begun {
			c.appear()
		}
	}
}

// registered returns a user's phones on this node.
func (s *service) registered(u jid.JID) (all []*client) {
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	for k, c := range s.clients.all {
		if k.user == u && k.contact != "" {
			all = append(all, c)
		}
	}
	return all
}

// bindingKey identifies a binding: by instance ID, which survives a restart of the phone (RFC 5626 section 4.1), or by URI.
func bindingKey(contact *sip.ContactHeader) string {
	if instance, _ := contact.Params.Get("+sip.instance"); instance != "" {
		return instance
	}
	return contact.Address.String()
}

// enrol adds or refreshes one binding; it returns a client that is new.
func (s *service) enrol(q *stack.Request, u jid.JID, contact *sip.ContactHeader, path []string, expires time.Duration) (begun *client, err error) {
	f := q.Origin()
	f.Contact, f.Routes = contact.Address.String(), path
	f = s.secure(f)
	k := clientKey{u, bindingKey(contact)}
	s.clients.mu.Lock()
	c := s.clients.all[k]
	s.clients.mu.Unlock()
	if c == nil {
		ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
		defer cancel()
		if c, err = s.client(ctx, k, s.presence.PhoneResource(k.contact)); err != nil {
			return nil, err
		}
		begun = c
	}
	c.mu.Lock()
	if id := string(*q.CallID()); id == c.callID && q.CSeq().SeqNo <= c.cseq {
		c.mu.Unlock()
		return nil, fault.New(fault.BadRequest, "sip.register", u.String(), "a newer REGISTER request has already been processed")
	}
	oldSource, talks := c.flow.Source, slices.Clone(c.talks)
	c.callID, c.cseq, c.flow, c.until = string(*q.CallID()), q.CSeq().SeqNo, f, time.Now().Add(expires)
	c.mu.Unlock()
	for _, t := range talks { // after a NAT rebinding, message sessions follow the registration
		t.mu.Lock()
		if t.flow.Source == oldSource {
			t.flow.Transport, t.flow.Source = f.Transport, f.Source
		}
		t.mu.Unlock()
	}
	return begun, nil
}

// appear makes a phone one that gets messages.
func (c *client) appear() {
	ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
	defer cancel()
	if _, err := c.submit(ctx, &stanza.Packet{Kind: stanza.KindPresence}); err != nil {
		c.end(false)
	}
}
