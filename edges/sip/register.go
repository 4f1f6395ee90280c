package sip

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/emiago/sipgo/sip"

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
func (s *service) register(q *request) (*sip.Response, func()) {
	r := q.Request
	u, ok := s.account(r.To().Address)
	switch {
	case !ok || !s.Router.IsUser(u):
		return respond(r, sip.StatusNotFound, "Not Found"), nil
	case !q.may(u) || !s.mayLogIn(u):
		return respond(r, sip.StatusForbidden, "Forbidden"), nil
	}
	contacts := r.GetHeaders("Contact")
	if len(contacts) > maxContacts {
		return respond(r, sip.StatusBadRequest, "Too Many Contacts"), nil
	}
	var begun []*client
	for _, h := range contacts {
		c, ok := h.(*sip.ContactHeader)
		if !ok {
			return respond(r, sip.StatusBadRequest, "Bad Contact"), nil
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
				return respond(r, sip.StatusBadRequest, "* Is For The End Of All"), nil
			}
			for _, old := range s.registered(u) {
				old.end(true)
			}
			break
		}
		one, err := s.enrol(q, u, c, min(expires, maxRegistration))
		if err != nil {
			return s.refuse(r, err), nil
		}
		if one != nil {
			begun = append(begun, one)
		}
	}
	res := respond(r, sip.StatusOK, "OK")
	for _, c := range s.registered(u) {
		c.mu.Lock()
		with(res, "Contact", fmt.Sprintf("<%s>;expires=%d", c.flow.Contact, max(0, int(time.Until(c.until).Round(time.Second)/time.Second))))
		c.mu.Unlock()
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

// enrol begins, prolongs or ends one registration; it returns a client that is new.
func (s *service) enrol(q *request, u jid.JID, contact *sip.ContactHeader, expires time.Duration) (begun *client, err error) {
	f := flow{Transport: q.Transport(), Source: q.source.String(), Contact: contact.Address.String(), Trusted: q.trusted, Grant: q.grant}
	k := clientKey{u, f.Contact}
	if instance, ok := contact.Params.Get("+sip.instance"); ok { // the same phone after a restart (RFC 5626 section 4.1)
		k.contact = instance
	}
	s.clients.mu.Lock()
	c := s.clients.all[k]
	s.clients.mu.Unlock()
	if expires == 0 {
		if c != nil {
			c.end(true)
		}
		return nil, nil
	}
	if c == nil {
		ctx, cancel := context.WithTimeout(context.Background(), answerTime)
		defer cancel()
		sum := sha256.Sum256([]byte(k.contact))
		if c, err = s.client(ctx, k, "phone-"+hex.EncodeToString(sum[:3])); err != nil {
			return nil, err
		}
		begun = c
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if id := string(*q.CallID()); id == c.callID && q.CSeq().SeqNo <= c.cseq {
		return nil, fault.New(fault.BadRequest, "sip.register", u.String(), "a later registration came before this one")
	}
	c.callID, c.cseq, c.flow, c.until = string(*q.CallID()), q.CSeq().SeqNo, f, time.Now().Add(expires)
	return begun, nil
}

// appear makes a phone one that gets messages.
func (c *client) appear() {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	if _, err := c.submit(ctx, &stanza.Packet{Kind: stanza.KindPresence}); err != nil {
		c.end(false)
	}
}
