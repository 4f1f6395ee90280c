package router

import (
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/order"
	"muster/router/stanza"
)

// RoutePacket routes a stanza from the server itself; errors come back to p.From.
func (r *Router) RoutePacket(p *stanza.Packet) { r.route(p, 0) }

// forward reroutes a stanza that reached this node although it is not, or no longer, the recipient's home node. The
// stored argument is the number of a persisted message that the stanza must not overtake, or 0.
func (r *Router) forward(p *stanza.Packet, hops uint8, stored uint64) {
	if hops >= maxHops {
		r.bounce(p, stanza.NewError(stanza.RecipientUnavailable, ""))
		return
	}
	r.count.forwarded.Add(1)
	if !r.hasActor(p.To) {
		r.route(p, hops+1)
		return
	}
	r.toActor(p, hops+1, order.Dependency{Stored: stored}, nil)
}

// route sends a stanza to the actor of its recipient.
func (r *Router) route(p *stanza.Packet, hops uint8) { r.routeAfter(p, hops, order.Dependency{}, nil) }

// routeAfter routes a stanza that must not overtake an earlier message, presence change or control log change. The
// Dependency names these, and the recipient's node waits for them before delivering the stanza. The via argument is the
// calling actor, or nil.
func (r *Router) routeAfter(p *stanza.Packet, hops uint8, after order.Dependency, via *Actor) {
	r.count.routed[p.Kind&3].Add(1)
	switch class := r.Resolve(p.To).Class; {
	case p.To.IsZero():
		r.count.ignored.Add(1)
	case class == UnknownJID:
		r.refuse(p, stanza.RemoteServerNotFound)
	case class == ServiceJID:
		r.toActor(p, hops, after, via)
	case class == RemoteJID:
		r.routeToUser(p, hops, after, via)
	case p.To.Local == "" && p.Kind == stanza.KindIQ && !p.IsRequest():
		if fn := r.reg.Parts.DomainReply; fn != nil {
			fn(p)
		}
	case p.To.Local == "":
		r.refuse(p, stanza.ServiceUnavailable) // the server itself is addressed; any IQ request that it supports would have been answered before routing
	default:
		r.routeToUser(p, hops, after, via)
	}
}

// refuse returns an error with the given condition to the sender of an unroutable stanza. No error is sent if the
// sender and the recipient are the same user. Presence gets an error only if its domain is unknown and it is available
// presence or a subscription request.
func (r *Router) refuse(p *stanza.Packet, condition stanza.Condition) {
	if p.Kind == stanza.KindPresence && p.Type != "" && p.Type != stanza.TypeSubscribe || sameUser(p.From, p.To) {
		r.count.ignored.Add(1)
		return
	}
	if p.Kind == stanza.KindPresence && condition == stanza.ServiceUnavailable {
		r.count.ignored.Add(1)
		return
	}
	r.bounce(p, stanza.NewError(condition, ""))
}

func (r *Router) routeToUser(p *stanza.Packet, hops uint8, after order.Dependency, via *Actor) {
	if after.Stored != 0 && !r.order.CanPass(after) && r.waitInOrder(p, hops, after) {
		return
	}
	r.toActor(p, hops, after, via)
}

// dependencyMet reports whether a stanza can be delivered without overtaking its sender's last persisted message or
// last presence change. Both must have reached this node.
func (r *Router) dependencyMet(d order.Dependency) bool {
	return (d.Stored == 0 || d.Stored < (r.dispatched.Load()+1)<<fsm.OrdinalBits) && (d.Node == 0 || r.presenceStore.Reached(d.Node, d.Row))
}

// waitInOrder delays a stanza until its sender's last persisted message has reached this node. The stanza also stays
// behind stanzas that were delayed earlier. If this node is not the recipient's home, waitInOrder does nothing and
// returns false.
func (r *Router) waitInOrder(p *stanza.Packet, hops uint8, after order.Dependency) bool {
	if _, where := r.locate(p.To.Bare()); where != here {
		return false
	}
	r.order.RunAfter(after, func() { r.toActor(p, hops, after, nil) })
	return true
}

// toActor passes a stanza to the recipient's actor, locally or over a node link.
func (r *Router) toActor(p *stanza.Packet, hops uint8, after order.Dependency, via *Actor) {
	user := p.To.Bare()
	if home, ok := r.isolatedReplyHome(p); ok {
		_ = r.links.Send(home, frame.KindRoute, frame.Route{Hops: hops, After: after, Packet: p}.Encode(), true) // dropped if the link is congested: a reply cannot be bounced
		return
	}
	if a := r.actors.get(user); a != nil && r.postStanza(a, p, hops, after.Change, after.Stored, via) {
		return
	}
	home, where := r.locate(user)
	switch where {
	case here:
		r.arrive(user, p, hops, after.Change, after.Stored, via)
	case elsewhere:
		if via != nil && via.sender != nil {
			via.sender.recordLinkUse(home.Node)
		}
		err := r.sendFrame(home.Node, frame.KindRoute, frame.Route{Epoch: max(home.Epoch, after.Change), Hops: hops, After: after, Packet: p}.Encode(), p.Kind == stanza.KindIQ && !p.IsRequest())
		if err != nil {
			r.congested(p, err)
		}
	case nowhere:
		r.unreachable(p)
	case unknownUser:
		r.toUnknownUser(p)
	}
}

// isolatedReplyHome returns the home node of a reply's recipient while this node is isolated from the cluster.
// Router.locate cannot be used then, because it reports every user as local. The second result is true only if this
// node is isolated and the stanza is a reply to a client on another node.
//
// An isolated node may still owe replies: the request arrived before the isolation, or only the Raft leader is
// unreachable. The link keeps the reply until the other node acknowledges it.
func (r *Router) isolatedReplyHome(p *stanza.Packet) (home uint32, ok bool) {
	if !r.isolated.Load() || p.Type != stanza.TypeError && (p.Kind != stanza.KindIQ || p.IsRequest()) {
		return 0, false
	}
	for _, s := range r.sessions.Of(p.To.Bare()) {
		if s.Resource() == p.To.Resource {
			return 0, false
		}
	}
	a, known := r.homes.Assignment(p.To.Bare())
	if !known {
		return 0, false
	}
	at, up := r.homes.Resolve(a)
	return at.Node, up && at.Node != r.node
}

// arrive queues a stanza for the user's actor on this node, creating the actor if necessary. The actor forwards the
// stanza if this node turns out not to be the user's home.
func (r *Router) arrive(user jid.JID, p *stanza.Packet, hops uint8, epoch, stored uint64, via *Actor) {
	for !r.postStanza(r.actors.need(r, user, epoch), p, hops, epoch, stored, via) {
	}
}

// postStanza queues a stanza for an actor, or bounces it if the mailbox is full. It returns false if the actor is dead
// and must be looked up again.
func (r *Router) postStanza(a *Actor, p *stanza.Packet, hops uint8, epoch, stored uint64, via *Actor) bool {
	done, start := a.enqueue(event{kind: eventRouted, p: p, hops: hops, epoch: epoch, seq: stored})
	if start {
		via.runWoken(a)
	}
	switch done {
	case isDead:
		r.actors.remove(a)
		return false
	case refused:
		r.count.overloaded.Add(1)
		r.bounce(p, stanza.FromFault(fault.New(fault.Overloaded, "actor.post", a.user.String(), "the recipient's inbound queue is full; try again later")))
	}
	return true
}

// receiveRouted handles a stanza that another node routed here.
func (r *Router) receiveRouted(p *stanza.Packet, hops uint8, epoch, stored uint64) {
	if !r.hasActor(p.To) {
		r.forward(p, hops, stored)
		return
	}
	if epoch <= r.applied.Load() {
		if _, where := r.locate(p.To.Bare()); where != here {
			r.count.stale.Add(1)
			r.forward(p, hops, stored)
			return
		}
	}
	r.arrive(p.To.Bare(), p, hops, epoch, stored, nil)
}

// returnUndelivered handles a stanza that was sent to a session that no longer exists. It passes the stanza back to the
// user's actor, which tries other sessions or sends the sender an error.
func (r *Router) returnUndelivered(user jid.JID, p *stanza.Packet) {
	home, where := r.locate(user)
	switch where {
	case here:
		for {
			a := r.actors.need(r, user, 0)
			if a.post(event{call: func(a *Actor) { a.undelivered(p) }}) == posted {
				return
			}
			if r.actors.get(user) == a {
				break // do not retry: the actor still exists, so its mailbox has overflowed and it is closing its sessions
			}
		}
	case elsewhere:
		if r.sendFrame(home.Node, frame.KindReturn, frame.Return{User: user, Packet: p}.Encode(), true) == nil {
			return
		}
	}
	r.unreachable(p)
}

// congested sends the sender an error because the link to the recipient's node could not accept the stanza.
func (r *Router) congested(p *stanza.Packet, err error) {
	r.count.overloaded.Add(1)
	r.logger.Debug("stanza_refused", "to", p.To, "error", err)
	r.bounce(p, stanza.FromFault(err))
}

// unreachable bounces a stanza whose recipient's nodes are down. Presence is dropped.
func (r *Router) unreachable(p *stanza.Packet) {
	if p.Kind == stanza.KindPresence {
		r.count.ignored.Add(1)
		return
	}
	r.bounce(p, stanza.NewError(stanza.RecipientUnavailable, ""))
}

// bounce replies to a stanza with an error, if one may be sent.
func (r *Router) bounce(p *stanza.Packet, err *stanza.Error) {
	if p.From.IsZero() || p.From.Local == "" && !r.IsRemote(p.From) || p.Number != 0 {
		return // no error is needed: the server itself sent the stanza, or it is persisted and will be delivered later
	}
	reply := p.ErrorReply(err)
	if reply == nil {
		return
	}
	r.count.bounced.Add(1)
	r.route(reply, 0)
}

// Active runs fn in the user's actor if there is one on this node, and otherwise does nothing. It never blocks. If the
// mailbox is full, the actor's sessions are ended, because their state would be stale.
func (r *Router) Active(user jid.JID, fn func(c *Ctx)) {
	if a := r.actors.get(user.Bare()); a != nil {
		a.post(event{call: func(a *Actor) { a.serve(fn) }})
	}
}

// RunInActor runs fn in the user's actor, creating the actor if necessary. Faults: Gone if this node is not the user's
// home, NotFound for an unknown user, Overloaded.
func (r *Router) RunInActor(user jid.JID, fn func(c *Ctx)) error {
	user = user.Bare()
	for {
		switch _, where := r.locate(user); where {
		case unknownUser:
			return fault.New(fault.NotFound, "actor.summon", user.String(), "there is no such user")
		case nowhere, elsewhere:
			return fault.New(fault.Gone, "actor.summon", user.String(), "this node is not the user's home node")
		}
		a := r.actors.need(r, user, 0)
		switch a.post(event{call: func(a *Actor) { a.serve(fn) }}) {
		case posted:
			return nil
		case refused:
			return fault.New(fault.Overloaded, "actor.summon", user.String(), "this user's queue is full: too many stanzas and requests await processing; try again later")
		}
		r.actors.remove(a)
	}
}

func (a *Actor) serve(fn func(c *Ctx)) {
	if !a.moved {
		a.from = jid.JID{}
		fn(&a.self)
	}
}
