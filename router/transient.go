package router

import (
	"muster/fsm"
	"muster/log"
	"muster/router/stanza"
)

// sendTransient routes a message that is not stored, once its record e, if any, is committed.
func (a *Actor) sendTransient(c *Ctx, p *stanza.Packet, e *log.Entry) {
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
	c.Sent(p)
}

// RoutedAsTransient reports, once, that a session's message was routed without being stored. The user's other sessions
// then have their copies, although the recipient's home node may store the message.
func (a *Actor) RoutedAsTransient(p *stanza.Packet) bool {
	key := messageKey(p)
	routed := a.routed.has(key)
	a.routed.remove(key)
	return routed
}
