package router

import (
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router/order"
	"muster/router/stanza"
)

// The way of a kept message, from top to bottom; docs/ARCHITECTURE.md shows where each step runs. A message that must
// last is written to the message log by its sender's actor; that makes it the server's. Every node sees it in that log,
// and the recipient's home hands it to the recipient's actor from there, in the order of the log. What is done with it
// there, and which sessions were offered what, stands in backlog.go.

// Keeper is the feature that knows the message log: what is written there, and how it is read. The router asks it
// along the way of each message, in the order of these methods. All but Arrived, Taken and Pending run in an actor.
type Keeper interface {
	// Entry returns what is written of a message, or nil if it is only of the moment. The sender's home asks first (c.Own());
	// where that one leaves a message to the recipient's home, this one asks again.
	Entry(c *Ctx, p *stanza.Packet) *log.Entry
	// Together returns how many messages to an address may be written in one record. If the log refuses one, it has to refuse
	// those of the record that are behind it (Attached.Behind), too: the session goes on before the refused one.
	Together(c *Ctx, to jid.JID) int
	// Written reads what the log made of the entry. The message is the server's unless there is an error, which its sender
	// gets; Stale says that the session goes on at another node.
	Written(c *Ctx, p *stanza.Packet, res fsm.Result) (Written, error)
	// Arrived reads a change of the message log: a new message for somebody, or nil.
	Arrived(ch fsm.Change) *Arrival
	// Delivered says which sessions were sent a kept message.
	Delivered(p *stanza.Packet, to []*Attached)
	// Taken hears that messages wait no longer. It must not block.
	Taken(t Taken)

	// Ready offers what waits to c's session, which gets messages to the account from now on.
	Ready(c *Ctx)
	// Missed offers c's session what was kept after c.Session.Offered(): its home moved here, the message log was
	// replaced by a snapshot, or the client has confirmed a part of a backlog (BacklogMark).
	Missed(c *Ctx)
	// Pending reports whether the user's offline queue holds a message with a number above after.
	Pending(user jid.JID, after uint64) bool
}

// KeepMessages registers the feature that keeps messages; without one all are only of the moment.
func (g *Registry) KeepMessages(k Keeper) { g.keeper = k }

// Written is a message that stands in the log.
type Written struct {
	Number uint64
	Sent   *stanza.Packet // as the sender's other clients see it; nil: it was written before, and they have it
}

// keep has a message written if it must last; false: it is only of the moment.
func (a *Actor) keep(c *Ctx, p *stanza.Packet) bool {
	if a.r.reg.keeper == nil {
		return false
	}
	e := a.r.reg.keeper.Entry(c, p)
	if e == nil {
		return false
	}
	copied := a.IsCopy()
	c.ProposeMessage(func(c *Ctx, res fsm.Result) { a.written(c, p, res, copied) }, e)
	return true
}

// written tells the sender what came of a message. After it the session's input counts as handled, and its client gets the
// acknowledgement. Nothing that the session sends now overtakes the message.
func (a *Actor) written(c *Ctx, p *stanza.Packet, res fsm.Result, copied bool) {
	w, err := a.r.reg.keeper.Written(c, p, res)
	at := c.Session
	switch {
	case at != nil && fault.Is(err, fault.Stale):
		c.ResumedElsewhere() // its client sends it there, and hears there what comes of it
	case err != nil:
		c.ReplyFault(p, err)
	case at != nil && w.Sent != nil:
		at.stored = max(at.stored, w.Number)
		if !copied { // one copy does not say what became of the others
			at.lasting = max(at.lasting, at.current)
		}
		a.sent(c, w.Sent)
	}
}

// MessageChanges takes in what the message log's record at index changed; node
// calls it from that machine's OnApply. It only queues, as Changes does.
func (r *Router) MessageChanges(index uint64, changes []fsm.Change) {
	r.stored.put(feedItem{index: index, changes: changes})
}

// ReloadMessages notes that the message log's state was replaced by a snapshot:
// what it brought nobody was told of. Sessions that are attached are offered it.
func (r *Router) ReloadMessages() {
	r.stored.put(feedItem{index: r.messages.Index(), call: func() {
		for _, a := range r.actors.all() {
			a.post(event{background: true, call: (*Actor).offerMissed})
		}
	}})
}

// dispatchStored hands the message log's changes on until the router stops.
func (r *Router) dispatchStored() {
	for {
		select {
		case <-r.stored.wake:
		case <-r.ctx.Done():
			return
		}
		for _, it := range r.stored.drain() {
			var woken []*Actor
			if it.call != nil {
				it.call()
			}
			for _, c := range it.changes {
				r.guard("arrived", func() { woken = r.arriveKept(c, woken) })
				r.tellWatchers(c)
			}
			r.startTogether(woken, false)
			if it.index > r.handed.Load() {
				r.handed.Store(it.index)
				r.order.MessagesArrived() // before the next message: what followed this one goes first
			}
		}
	}
}

// Arrival is a new message in the log, as every node sees it.
type Arrival struct {
	To      jid.JID // a user's or a place's bare address
	Follows Token   // must be here before the message is handed over
	// Packet returns the message as the recipient's clients get it, nil if it waits for one. It runs in the recipient's actor.
	Packet func(c *Ctx) *stanza.Packet
}

// arriveKept hands a new message to its recipient's actor, if this node has one. Without one there is no client here to
// offer it to. An actor that the caller must start is appended to woken.
func (r *Router) arriveKept(ch fsm.Change, woken []*Actor) []*Actor {
	if r.reg.keeper == nil {
		return woken
	}
	m := r.reg.keeper.Arrived(ch)
	if m == nil {
		return woken
	}
	a := r.actors.get(m.To.Bare())
	if a == nil {
		return woken
	}
	receive := func(c *Ctx) {
		if p := m.Packet(c); p != nil {
			c.receiveInTurn(p, m.Follows)
		}
	}
	if _, start := a.enqueue(event{call: func(a *Actor) { a.serve(receive) }}); start {
		woken = append(woken, a)
	}
	return woken
}

// receiveInTurn takes a kept message once its token is here.
func (c *Ctx) receiveInTurn(p *stanza.Packet, follows Token) {
	a := c.Actor
	if a.host != nil {
		if a.host.Stored != nil && !a.moved {
			a.host.Stored(&a.self, p)
		}
		return
	}
	if len(a.waitingMessages) == 0 && a.r.tokens.Arrived(follows, a) {
		a.receiveStored(p)
		return
	}
	a.waitingMessages = append(a.waitingMessages, waitingMessage{p: p, token: follows, until: time.Now().Add(order.Timeout)})
	if len(a.waitingMessages) == 1 {
		a.scheduleWaiting()
	}
}

// receiveStored hands a kept message to the sessions that it is for, by RFC 6121 section 8.5. One that is for none waits in the log.
func (a *Actor) receiveStored(p *stanza.Packet) {
	c := &a.self
	a.from = p.From
	if !c.Wants(p) {
		return
	}
	var to []*Attached
	switch decide(p.Kind, p.MessageType(), a.target(p), a.presence()) {
	case doDeliver:
		if at := a.SessionByResource(p.To.Resource); !at.able() {
			to = a.giveEarly(at, p)
		} else if at.due(p.Number) {
			to = []*Attached{at}
		} else if at.single.has(p.Number) {
			a.copyOffered(at, p)
		}
	case doAll:
		for _, at := range a.sessions {
			if at.due(p.Number) {
				to = append(to, at)
			}
		}
	}
	for _, at := range a.sessions {
		if at.due(p.Number) {
			at.offered = p.Number
		}
	}
	if len(to) > 0 {
		a.handed.add(p.Number)
		a.deliver(&a.self, p, to)
	}
}

// Wants asks the screens about a kept message once more: the sender's home may
// have been behind the log. One that is not wanted waits no longer, and its sender is told.
func (c *Ctx) Wants(p *stanza.Packet) bool {
	a := c.Actor
	if sameUser(p.From, a.user) {
		return true
	}
	for _, screen := range a.r.reg.screenIn {
		v := screen(c, p)
		if !v.drop {
			continue
		}
		a.r.count.screened.Add(1)
		a.r.taken(Taken{User: a.user, Numbers: []uint64{p.Number}})
		if v.err != nil {
			told := p.Clone()
			told.Number = 0
			a.r.bounce(told, v.err)
		}
		return false
	}
	return true
}

// taken tells the keeper that messages wait no longer.
func (r *Router) taken(t Taken) {
	if r.reg.keeper != nil {
		r.reg.keeper.Taken(t)
	}
}
