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

// This file contains the steps that a persisted message goes through, in order:
//   - The sender's actor writes the message to the message log. The server is now responsible for delivering it.
//   - Every node applies that log.
//   - The recipient's home node passes the message to the recipient's actor, in log order.
//
// docs/ARCHITECTURE.md shows where each step runs. backlog.go tracks which messages each session has been sent.

// MessageStore is the router's interface to the feature that writes and reads the message log. The methods are listed
// in the order in which they are called for a message. All except Arrived, Acknowledged, Archived, StoredAt and Queue run in an actor.
type MessageStore interface {
	// Entry returns the log entry that stores a message, or nil if the message is not to be stored. It is first called
	// at the sender's home node, where c.Own() is true. If that node does not store the message, Entry is called again
	// at the recipient's home node.
	Entry(c *Ctx, p *stanza.Packet) *log.Entry
	// BatchLimit returns how many of a session's messages to one JID may be written in one log record.
	//
	// If the log rejects one message of a batch, the session later restarts from that message. The implementation must
	// therefore make the log reject the rest of the batch too. Attached.BatchIndex gives a message's position in its
	// batch.
	BatchLimit(c *Ctx, to jid.JID) int
	// Written interprets the result of writing a message to the message log. If it returns no error, the server is now
	// responsible for delivery. A Stale fault means that the sending client has resumed its session at another node.
	// The router returns any other error to the sender.
	Written(c *Ctx, p *stanza.Packet, res fsm.Result) (Written, error)
	// Arrived returns the new message that a message log change contains, or nil.
	Arrived(ch fsm.Change) *Arrival
	// Delivered is called with the sessions that were sent a persisted message.
	Delivered(p *stanza.Packet, to []*Attached)
	// Acknowledged is called for messages that can be removed from the offline queue. It must not block.
	Acknowledged(t Acknowledged)

	// Ready sends the offline messages to c.Session, which has just become available with non-negative priority.
	Ready(c *Ctx)
	// Missed sends c.Session the persisted messages after its delivery position (Attached.Offered). It is called when:
	//   - This node has become the user's home node.
	//   - A Raft snapshot has replaced the message log's state.
	//   - The client has acknowledged one batch of a long backlog and needs the next (see BacklogAttr).
	Missed(c *Ctx)
	// Addressed is Missed for all sessions that are not eligible. Each gets the queued messages to its full JID.
	Addressed(c *Ctx)
	// Reroute gives the available sessions the queued messages to a resource that they lack. A nonzero number selects one.
	Reroute(c *Ctx, resource string, number uint64)
	// Archived reports whether a user's archive has a message.
	Archived(user jid.JID, number uint64) bool
	// StoredAt returns the time of a message that the log still has.
	StoredAt(number uint64) (time.Time, bool)
	// Queue returns the numbers of the messages in the user's offline queue, in ascending order.
	Queue(user jid.JID) []uint64
}

// Written describes a message that is committed to the log.
type Written struct {
	Number uint64
	Sent   *stanza.Packet // the message to show to the sender's other clients; nil if the write was a duplicate, because they have already seen it. It has a number if Arrival.Sent returns it too.
}

// persist proposes a message to the message log. It returns false if the message is transient.
func (a *Actor) persist(c *Ctx, p *stanza.Packet) bool {
	if a.r.reg.Parts.MessageStore == nil {
		return false
	}
	e := a.r.reg.Parts.MessageStore.Entry(c, p)
	if e == nil {
		return false
	}
	copied := a.IsCopy()
	c.ProposeMessage(func(c *Ctx, res fsm.Result) { a.written(c, p, res, copied) }, e)
	return true
}

// written handles the result of writing a message to the message log. Afterwards the client's stanza counts as handled
// and is acknowledged. The session's later stanzas cannot overtake the message.
func (a *Actor) written(c *Ctx, p *stanza.Packet, res fsm.Result, copied bool) {
	w, err := a.r.reg.Parts.MessageStore.Written(c, p, res)
	at := c.Session
	switch {
	case at != nil && fault.Is(err, fault.Stale):
		c.ResumedElsewhere() // the client resends the message at its new node and gets the outcome there
	case err != nil:
		c.ReplyFault(p, err)
	case at != nil && w.Sent != nil:
		at.stored = max(at.stored, w.Number)
		if !copied { // for a stanza with several recipients (SendCopies), storing one recipient's copy does not mean that all are stored
			at.durable = max(at.durable, at.current)
		}
		c.Sent(w.Sent)
	}
}

// MessageChanges queues the changes of the message log record at index, like Changes. Package node calls it from that
// state machine's OnApply.
func (r *Router) MessageChanges(index uint64, changes []fsm.Change) {
	r.messageFeed.put(feedItem{index: index, changes: changes})
}

// ReloadMessages is called after a Raft snapshot has replaced the message log's state. The router gets no change
// notifications for the messages in a snapshot, so ReloadMessages makes every actor send its sessions the messages that
// they missed.
func (r *Router) ReloadMessages() {
	r.messageFeed.put(feedItem{index: r.messages.Index(), call: func() {
		if fn := r.reg.Parts.MessagesReloaded; fn != nil {
			r.guard("reload", fn)
		}
		for _, a := range r.actors.all() {
			a.post(event{background: true, call: (*Actor).offerMissed})
		}
	}})
}

// dispatchMessages processes the message log's change feed until the router stops.
func (r *Router) dispatchMessages() {
	for {
		select {
		case <-r.messageFeed.wake:
		case <-r.ctx.Done():
			return
		}
		for _, it := range r.messageFeed.drain() {
			var woken []*Actor
			if it.call != nil {
				it.call()
			}
			for _, c := range it.changes {
				r.guard("arrived", func() { woken = r.enqueuePersisted(c, woken) })
				r.notifyWatchers(c)
			}
			r.startFanout(woken, false)
			if it.index > r.dispatched.Load() {
				r.dispatched.Store(it.index)
				r.order.MessagesArrived() // release the stanzas that were waiting for these messages, before processing the next log record
			}
		}
	}
}

// Arrival describes a message that was just committed to the message log. It is the same on every node.
type Arrival struct {
	To      jid.JID // bare JID of a user or a service actor
	Follows Token   // marker sent behind the sender's earlier stanzas; the message is not delivered before the marker arrives
	// Packet returns the message as the recipient's clients receive it, or nil if it stays queued offline. It runs in
	// the recipient's actor.
	Packet func(c *Ctx) *stanza.Packet

	From jid.JID // the sender; the resource may be missing
	// Sent returns the message as the sender's other clients get it in a carbon copy, or nil. It runs in the sender's actor.
	Sent func(c *Ctx) *stanza.Packet
}

// enqueuePersisted queues a newly committed message for the actors of its recipient and its sender. If an actor is not on
// this node, it has no session to deliver to.
//
// The slice collects the actors that the caller must start. enqueuePersisted appends those that were idle, and returns
// the slice.
func (r *Router) enqueuePersisted(ch fsm.Change, woken []*Actor) []*Actor {
	if r.reg.Parts.MessageStore == nil {
		return woken
	}
	m := r.reg.Parts.MessageStore.Arrived(ch)
	if m == nil {
		return woken
	}

	if a := r.actors.get(m.To.Bare()); a != nil {
		woken = a.enqueueUrgent(woken, func(c *Ctx) {
			if p := m.Packet(c); p != nil {
				c.receiveInOrder(p, m.Follows)
			}
		})
	}

	if a := r.actors.get(m.From.Bare()); a != nil && a.service == nil && !sameUser(m.From, m.To) && !a.hasOnly(m.From) {
		woken = a.enqueueUrgent(woken, func(c *Ctx) {
			if p := m.Sent(c); p != nil {
				c.receiveInOrder(p, Token{})
			}
		})
	}
	return woken
}

func (a *Actor) enqueueUrgent(woken []*Actor, fn func(c *Ctx)) []*Actor {
	if _, start := a.enqueue(event{urgent: true, call: func(a *Actor) { a.serve(fn) }}); start {
		return append(woken, a)
	}
	return woken
}

// hasOnly reports whether a full JID is the actor's only session. Any goroutine may call it.
func (a *Actor) hasOnly(client jid.JID) bool {
	sole := a.sole.Load()
	return sole != nil && sole.JID == client
}

// receiveInOrder delivers a persisted message after its sender's earlier stanzas. It waits for the ordering token, a
// marker that the sender's node sends behind those stanzas.
func (c *Ctx) receiveInOrder(p *stanza.Packet, follows Token) {
	a := c.Actor
	if a.service != nil {
		if a.service.Stored != nil && !a.moved {
			a.service.Stored(&a.self, p)
		}
		return
	}
	if len(a.waitingMessages) == 0 && a.r.tokens.Arrived(follows, a) {
		a.receivePersisted(p)
		return
	}
	a.waitingMessages = append(a.waitingMessages, waitingMessage{p: p, token: follows, until: time.Now().Add(order.Timeout)})
	if len(a.waitingMessages) == 1 {
		a.scheduleWaiting()
	}
}

// receivePersisted delivers a persisted message to the sessions that RFC 6121 section 8.5 selects, and copies of it to
// the others. If there are none, it stays in the offline queue.
func (a *Actor) receivePersisted(p *stanza.Packet) {
	if sameUser(p.From, a.user) && !sameUser(p.To, a.user) {
		a.copySent(p)
		return
	}

	c := &a.self
	a.from = p.From
	if !c.Accepts(p) {
		return
	}

	do := decide(p.Kind, p.MessageType(), a.target(p), a.presence())
	var to []*Attached
	for _, at := range a.sessions {
		switch {
		case !at.selected(do, p):
		case !at.eligible():
			if a.RecordEarly(at, p.Number) {
				a.deliver(c, p, []*Attached{at})
			}
		case at.due(p.Number):
			to = append(to, at)
		}
		if at.due(p.Number) {
			at.offered = p.Number
		}
	}
	if len(to) > 0 {
		a.delivered.add(p.Number)
		a.deliver(c, p, to)
	}

	for _, at := range a.sessions {
		if at.follow(p.Number) && !at.selected(do, p) && do != doStore {
			a.Copy(at, p, false, time.Time{})
		}
	}
}

// selected reports whether the session gets the original of a message.
func (at *Attached) selected(do action, p *stanza.Packet) bool {
	return do == doAll && at.eligible() || do == doDeliver && at.JID.Resource == p.To.Resource
}

// copySent gives the user's other sessions a message that one has sent.
func (a *Actor) copySent(p *stanza.Packet) {
	for _, at := range a.sessions {
		if at.follow(p.Number) {
			a.Copy(at, p, true, time.Time{})
		}
	}
}

// Accepts reports whether the recipient's stages of the Pipeline allow a persisted message. The sender's home node
// has already checked the message, but may have used outdated state.
//
// A rejected message is removed from the recipient's queue. Its sender gets the filter's error, if there is one.
func (c *Ctx) Accepts(p *stanza.Packet) bool {
	a := c.Actor
	if sameUser(p.From, a.user) {
		return true
	}
	v := c.filterInbound(p)
	if !v.drop {
		return true
	}

	if !a.bounced.has(p.Number) {
		a.r.noteRejected(p, v, RejectedInbound)
	}
	a.r.acknowledge(Acknowledged{User: a.user, Numbers: []uint64{p.Number}})
	if v.err != nil && (p.Number == 0 || !a.bounced.has(p.Number)) { // another session may read it before its removal commits
		a.bounced.add(p.Number)
		told := p.Clone()
		told.Number = 0
		a.r.bounce(told, v.err)
	}
	return false
}

// acknowledge tells the message store to remove messages from the recipient's queue of unacknowledged messages.
func (r *Router) acknowledge(t Acknowledged) {
	if r.reg.Parts.MessageStore != nil {
		r.reg.Parts.MessageStore.Acknowledged(t)
	}
}
