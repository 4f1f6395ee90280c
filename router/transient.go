package router

import (
	"fmt"

	"muster/fsm"
	"muster/log"
	"muster/router/stanza"
)

// RecordTransient lets a feature log transient messages: those that are routed directly instead of being stored for
// delivery.
//
// The given function is called for each such message from a client. It returns an entry for the message log, or nil to
// log nothing. The message is routed and acknowledged only after that entry is committed.
func (g *Registry) RecordTransient(entry func(c *Ctx, p *stanza.Packet) *log.Entry) {
	g.recordTransient = entry
}

// sendTransient routes a message that is not stored.
func (a *Actor) sendTransient(c *Ctx, p *stanza.Packet) {
	var e *log.Entry
	if a.r.reg.recordTransient != nil {
		e = a.r.reg.recordTransient(c, p)
	}
	if e == nil {
		a.routeTransient(c, p, a.Route)
		return
	}
	c.Session.alone = a.writeBatch != nil // end the batch here: this message is routed only after the log write, so later messages in the same write would overtake it
	copied, route := a.copies, a.Route
	if to := p.To.Bare(); to.Local != "" && a.r.Resolve(to).Class == LocalJID && !a.r.IsUser(to) {
		route = a.r.toUnknownUser // an account that is created during the write would get this message after later, persisted ones
	}
	c.ProposeMessage(func(c *Ctx, res fsm.Result) {
		if res.Err != nil {
			c.ReplyFault(p, res.Err)
			return
		}
		defer func(was bool) { a.copies = was }(a.copies)
		a.copies = copied
		a.routeTransient(c, p, route)
	}, e)
}

func (a *Actor) routeTransient(c *Ctx, p *stanza.Packet, route func(*stanza.Packet)) {
	if len(a.sessions) > 1 {
		a.routed.add(messageKey(p))
	}

	route(p)
	a.sent(c, p)
}

// RoutedAsTransient reports, once, that a session's message was routed without being stored. The user's other sessions
// then have their copies, although the recipient's home node may store the message.
func (a *Actor) RoutedAsTransient(p *stanza.Packet) bool {
	key := messageKey(p)
	routed := a.routed.has(key)
	a.routed.remove(key)
	return routed
}

// Sent tells the features (OnMessageOut) that a client's message was sent. An OnMessageSend handler that sends the
// message itself must call Sent afterwards.
func (c *Ctx) Sent(p *stanza.Packet) { c.sent(c, p) }

// AdmissionKey returns the ID under which the message filters saw the current message (Submission.Key). Filters use the
// ID to recognize a message that is submitted twice. The result is "" if no filter is active.
func (c *Ctx) AdmissionKey(p *stanza.Packet) string {
	switch {
	case c.Session == nil:
		return c.admittedAs
	case !c.r.Filtering():
		return ""
	}
	return c.submissionKey(p)
}

// SetAdmissionKey sets the key that AdmissionKey returns for a message that was not sent by a client session.
func (a *Actor) SetAdmissionKey(key string) { a.admittedAs = key }

func (c *Ctx) submissionKey(p *stanza.Packet) string {
	at := c.Session
	key := fmt.Sprintf("%x.%d.%x", at.ID, at.claims, at.current)
	if c.copies {
		key += "." + p.To.String()
	}
	return key
}
