package router

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/process/panics"
	"muster/router/session"
	"muster/router/stanza"
)

// Actor owns the state of one user and handles that user's events one at a time. A service actor does the same for one
// JID of a service, such as a MUC room (see ServiceDomain). An idle actor has no goroutine.
//
// Actor's methods are for code that runs while the actor handles an event, such as feature handlers.
type Actor struct {
	r       *Router
	user    jid.JID
	service *ServiceDomain // the service, such as MUC, that this actor belongs to; nil for a user's actor
	scope   Scope          // selects the IQ handlers and service discovery information of a service actor
	busy    atomic.Int32   // number of sessions, unfinished operations and deferred events; the actor is not evicted while this is nonzero

	sole atomic.Pointer[Attached] // the session, if there is exactly one

	urgentParked atomic.Bool // true if an urgent event is among the parked ones
	urgent       atomic.Bool // true if an urgent event is waiting to be handled; changed only under mu

	mu       sync.Mutex
	queue    []event
	stanzas  int  // number of incoming stanzas that the actor has not handled yet; limited by MaxMailbox
	running  bool // true while a goroutine is handling the queued events
	due      bool // true from when running is set until a goroutine takes the queued events
	live     bool // true if a normal-priority (not background) event is waiting to be handled
	deferred bool // true while the actor waits in the router's low-priority background queue
	inBulk   bool // true while the actor waits in the queue of bulk fan-outs
	dead     bool // true once the actor was evicted or moved to another node; it then rejects new events
	overrun  bool // true if a callback event was dropped because the mailbox was full
	idle     int  // number of periodic checks for idle actors (actors.sweep) since this actor last received an event

	// The remaining fields need no lock. Only the goroutine that is handling the actor's events uses them.
	spare           []event
	handled         int     // number of routed stanzas handled in the current batch of events
	last            bool    // true while the actor handles the last of the events that it took from its mailbox in one batch
	follow          *Actor  // another actor that this one has just woken; it runs next on the same goroutine
	fanout          *Fanout // the worker that is running this actor and buffering its output to clients; nil if output is not buffered
	epoch           uint64  // of its home when it began
	moved           bool
	sessions        []*Attached
	closing         []*Attached // local sessions that the actor has told to close and that have not reported their end yet
	bound           uint64      // counter that numbers the user's sessions in order; holds the latest value given to Attached.number
	recent          recentDeliveries
	delivered       numberRing // numbers of the persisted messages recently delivered to any of the user's sessions
	routed          numberRing // messageKey of the sessions' latest transient messages; see RoutedAsTransient
	bounced         numberRing // persisted messages that a filter has bounced
	pendingReplies  []pendingReply
	waitingMessages []waitingMessage // persisted messages delayed until their sender's earlier stanzas arrive
	unflushed       []*Attached      // sessions for which the actor has unsent updates, or unsent acknowledgements of the client's stanzas
	parked          []event          // events deferred until this node's control log catches up or the user's sessions reattach
	awaited         map[uint64]bool
	wasIsolated     bool      // the actor has served only this node's sessions, and has not awaited the others since
	values          []value   // per-feature state; so few that a slice is faster than a map
	self            Ctx       // context for events that do not come from one of the user's sessions
	from            jid.JID   // sender of the current stanza
	sender          *Attached // the session that sent the stanza being handled, or nil
	copies          bool      // true while the actor sends one client stanza to several recipients (SendCopies)
	admittedAs      string    // ID by which message filters recognize a repeat of the current message (Submission.Key); used only if the sender is not a client session
	transfer        Transfer  // ID that a peer cluster gave the current stanza, for detecting duplicates; zero for stanzas from other sources
	writeBatch      *[]*write // message log entries that WriteBatch is collecting in order to write them together; nil outside WriteBatch
	begun           bool
	inboundCalls    map[*inboundCall]struct{} // RPCs that the actor has not replied to yet
	resuming        []*attachRequest          // clients' requests to resume a session; each waits until the log has recorded the client's new node
	tookOver        time.Time                 // when a session last reattached here from another home node
	pending         int                       // number of log proposals and other asynchronous operations in progress

	writesInFlight int // guarded by writes.mu
}

type eventKind uint8

const (
	eventCall   eventKind = iota // run the event's call function in the actor
	eventRouted                  // a stanza for this user
	eventInput                   // a stanza from one of the user's sessions
	eventWake                    // retry the events that were deferred (Actor.parked)
)

// event is an item in an actor's mailbox.
type event struct {
	kind       eventKind
	hops       uint8
	background bool   // start the actor at background priority (scheduler.go)
	urgent     bool   // a connected client waits for this call; see isUrgent
	bulk       bool   // start the actor as bulk work (fanout_bulk.go)
	epoch      uint64 // control log index that this node must apply before it handles the event
	seq        uint64 // for a stanza from the user's client, its sequence number; for an incoming stanza, the number of a persisted message to deliver first
	at         *Attached
	p          *stanza.Packet
	end        *session.Ending // how the session ended; set only if the event reports the end of a session instead of carrying a stanza
	call       func(a *Actor)
}

type postResult uint8

const (
	posted  postResult = iota
	refused            // the mailbox is full
	isDead             // the actor was evicted or moved: look it up again
)

// post queues an event; it never blocks.
func (a *Actor) post(e event) postResult {
	p, start := a.enqueue(e)
	if start {
		a.r.start(a)
	}
	return p
}

// enqueue queues an event without blocking. If start is true, the caller must run the actor.
func (a *Actor) enqueue(e event) (p postResult, start bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.dead:
		return isDead, false
	case e.kind == eventRouted && a.stanzas >= MaxMailbox:
		return refused, false
	case e.kind == eventCall && len(a.queue) >= maxCalls:
		a.overrun = true
		return refused, false
	case e.kind == eventRouted:
		a.stanzas++
	}
	a.idle = 0
	return posted, a.schedule(e)
}

// run handles events until the queue is empty.
func (a *Actor) run() {
	for {
		more, next := a.drain(nil)
		switch {
		case next != nil && more:
			a.r.start(next)
		case next != nil:
			a = next
		case !more:
			return
		}
	}
}

// runHere runs the actor on the caller's goroutine, which saves starting a goroutine per message. It handles the events
// that are already queued. If the last event wakes another actor, that actor runs here too. Events that arrive later
// are left to another goroutine.
//
// The caller must hold no lock. v is the calling Fanout (a worker that buffers writes to clients), or nil.
func (a *Actor) runHere(v *Fanout) {
	for a != nil {
		more, next := a.drain(v)
		if more {
			a.r.start(a)
		}
		a = next
	}
}

// drain handles the events that are currently in the actor's mailbox. The first result is true if new events arrived
// meanwhile. The second result, if not nil, is another actor that was idle until the last event gave it work. The
// caller must run that actor.
func (a *Actor) drain(v *Fanout) (more bool, next *Actor) {
	a.mu.Lock()
	if !a.due { // an urgent start has overtaken this one, or the reverse
		a.mu.Unlock()
		return false, nil
	}
	a.due = false
	a.urgent.Store(false)
	a.fanout = v
	overrun := a.overrun
	a.overrun = false
	batch := a.queue
	a.queue, a.spare = a.spare, nil
	a.mu.Unlock()
	if overrun {
		a.endSessionsOnOverrun()
	}
	for i := range batch {
		a.last = i == len(batch)-1
		a.handle(&batch[i])
		batch[i] = event{}
	}
	a.flushAll()
	if cap(batch) <= maxSpareEvents {
		a.spare = batch[:0]
	}
	next, a.follow, a.last, a.fanout = a.follow, nil, false, nil
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stanzas -= a.handled
	a.handled = 0
	a.running = len(a.queue) > 0 || a.overrun
	a.due = a.running
	a.live = a.live && (a.running || len(a.parked) > 0)
	return a.running, next
}

// runWoken starts an idle actor that was just sent an event. Call it on the actor that sent the event, or on nil if no
// actor did.
//
// If the sender is finishing its batch of events, the woken actor runs next on the sender's goroutine. Otherwise it
// runs on another goroutine.
func (a *Actor) runWoken(woken *Actor) {
	if a != nil && a.last && a.follow == nil {
		a.follow = woken
		return
	}
	woken.r.start(woken)
}

// handle runs one event. A panic ends the session that caused it; the actor goes on.
func (a *Actor) handle(e *event) {
	defer a.recovered(e)
	if a.wasIsolated && !a.ReadOnly() {
		a.wasIsolated = false
		a.awaitSessions()
	}

	if early := e.epoch > a.r.applied.Load(); !a.moved && (early || a.mustWait(e)) {
		a.park(*e, early)
		return
	}
	switch e.kind {
	case eventCall:
		e.call(a)
	case eventInput:
		a.input(e)
	case eventWake:
		a.wake()
	case eventRouted:
		if a.waitsForMessage(e) {
			return
		}
		a.handled++
		if a.moved {
			a.r.forward(e.p, e.hops, e.seq)
			return
		}
		a.from = e.p.From
		if a.service != nil {
			a.receiveAtService(e.p)
			return
		}
		a.receive(e.p)
	}
}

func (a *Actor) recovered(e *event) {
	v := recover()
	if v == nil {
		return
	}
	_ = panics.Report(a.r.logger, "actor_panicked", v, "user", a.user)
	switch {
	case e.at != nil:
		a.end(e.at, stanza.StreamInternalServerError, "internal error")
	case e.p != nil:
		a.r.bounce(e.p, stanza.NewError(stanza.InternalServerError, ""))
	}
}

// mustWait reports whether an event must be deferred, because the user's existing sessions have not attached to this
// actor yet or earlier events are already deferred.
func (a *Actor) mustWait(e *event) bool {
	return e.kind == eventRouted && a.awaited != nil ||
		len(a.parked) > 0 && (e.kind == eventRouted || e.kind == eventCall && !a.begun)
}

// park sets an event aside until Actor.wake is called. Pass early=true if the event is waiting for this node's control
// log to catch up. The router then wakes the actor when the log advances.
func (a *Actor) park(e event, early bool) {
	first := len(a.parked) == 0
	a.parked = append(a.parked, e)
	if e.isUrgent() {
		a.urgentParked.Store(true)
	}
	if first {
		a.busy.Add(1)
	}
	if early {
		a.r.park(a, e.epoch)
	}
}

// begin initializes the actor and runs as its first event.
func (a *Actor) begin() {
	a.begun = true
	if a.service != nil {
		a.beginService()
		return
	}
	a.recheckHome()
	a.awaitSessions()
}

// awaitSessions runs when this node starts to act as the user's home, also after an isolation. The other sessions in the
// presence store are about to attach. Incoming stanzas are deferred until they do, for at most attachWaitTimeout.
func (a *Actor) awaitSessions() {
	if a.moved || a.ReadOnly() || a.service != nil {
		return
	}

	for _, row := range a.r.presenceStore.Heads(a.user) {
		if a.attachmentOf(row.Session) != nil {
			continue
		}
		if n, ok := a.r.homes.Node(row.Node); ok && n.Up && n.Incarnation == row.Incarnation && row.Session != 0 {
			if a.awaited == nil {
				a.awaited = map[uint64]bool{}
			}
			a.awaited[row.Session] = true
		}
	}
	if a.awaited != nil {
		a.busy.Add(1)
		time.AfterFunc(attachWaitTimeout, func() {
			a.post(event{background: true, urgent: a.urgentParked.Load(), call: func(a *Actor) { a.busy.Add(-1); a.stopAwaitingSessions() }})
		})
	}
}

// attachedOrGone stops waiting for one session, which has either attached to this actor or ended.
//
// A new actor delays incoming stanzas until the user's existing sessions have attached. If this was the last such
// session, the actor now handles the delayed stanzas.
func (a *Actor) attachedOrGone(session uint64) {
	if a.awaited == nil {
		return
	}
	if delete(a.awaited, session); len(a.awaited) == 0 {
		a.stopAwaitingSessions()
	}
}

func (a *Actor) stopAwaitingSessions() {
	if a.awaited != nil {
		a.awaited = nil
		a.wake()
	}
}

// wake retries the events that Actor.park set aside. An event that still cannot be handled is set aside again.
func (a *Actor) wake() {
	events := a.parked
	a.parked = nil
	a.urgentParked.Store(false)
	if len(events) > 0 {
		a.busy.Add(-1)
	}
	for i := range events {
		a.handle(&events[i])
	}
}

// endSessionsOnOverrun ends all sessions after the mailbox has dropped events, since the clients' state would be stale.
func (a *Actor) endSessionsOnOverrun() {
	a.r.count.overruns.Add(1)
	a.r.logger.Error("actor_overrun", "user", a.user, "limit", maxCalls)
	for _, at := range a.Sessions() {
		a.end(at, stanza.StreamResourceConstraint, "too many events are queued for this account; reconnect in a moment")
	}
}

// recheckHome stops the actor if this node is no longer the user's home node.
func (a *Actor) recheckHome() {
	if a.moved || !a.begun {
		return
	}
	home, where := a.r.locate(a.user)
	if host, _ := a.r.serviceOf(a.user); where == here && host == a.service { // the service must match too: a JID that changed from local to remote, or back, needs a different kind of actor
		if a.epoch == 0 {
			a.epoch = home.Epoch
		}
		if a.ReadOnly() {
			a.wasIsolated = true
			a.dropRemote()
		}
		return
	}
	a.leave()
}

// leave stops the actor because the user's home node has changed. The sessions stay open and attach to the actor on the
// new home node.
func (a *Actor) leave() {
	a.mu.Lock()
	a.dead = true
	a.mu.Unlock()
	if a.service != nil && a.service.Leave != nil {
		a.service.Leave(&a.self)
	}
	a.moved = true
	a.r.actors.remove(a)
	a.redirectCalls()
	a.redirectResumptions()
	a.values = nil
	for _, at := range slices.Concat(a.sessions, a.closing) {
		a.detach(at)
	}
	a.awaited, a.closing = nil, nil
	a.forwardPendingReplies()
	a.dropWaiting()
	a.wake()
}

// dropRemote detaches the sessions whose clients are connected to other nodes. It is called when this node is isolated
// from the cluster and therefore serves only its own clients.
//
// The other nodes might not notice the isolation by themselves: the links may still work, and the cluster may never
// declare this node down. Once notified, they keep trying to attach their sessions until this node is declared down or
// rejoins.
func (a *Actor) dropRemote() {
	for _, at := range a.Sessions() {
		if at.session == nil {
			a.detach(at)
		}
	}
}

// User returns the actor's bare JID.
func (a *Actor) User() jid.JID { return a.user }

// From returns the full or bare JID of the current stanza's sender, or the zero JID if there is none.
func (a *Actor) From() jid.JID { return a.from }

// Router returns the router.
func (a *Actor) Router() *Router { return a.r }

// State returns the replicated state.
func (a *Actor) State() fsm.Reader { return a.r.state }

// Messages returns the message log's state, or nil if there is no message log.
func (a *Actor) Messages() fsm.Reader { return a.r.messages }

// Sessions returns a copy of the list of attached sessions, in order of binding.
func (a *Actor) Sessions() []*Attached { return append([]*Attached(nil), a.sessions...) }

// SessionByResource returns the attached session of that resource, or nil.
func (a *Actor) SessionByResource(resource string) *Attached {
	for _, at := range a.sessions {
		if at.JID.Resource == resource {
			return at
		}
	}
	return nil
}

// ReadOnly reports whether this node is isolated from the cluster. Handlers must then refuse state changes and outgoing
// stanzas with a NoQuorum fault.
func (a *Actor) ReadOnly() bool { return a.r.isolated.Load() }

// Value returns a feature's per-actor state, creating it on first use. It is discarded with the actor.
func Value[T any](a *Actor, key any, make func() *T) *T {
	for i := range a.values {
		if a.values[i].key == key {
			return a.values[i].v.(*T)
		}
	}
	v := make()
	a.values = append(a.values, value{key, v})
	return v
}

type value struct{ key, v any }
