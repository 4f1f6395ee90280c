package remote

import (
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/presence/endtime"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// queue is the outbound state of a remote JID's actor. The stanzas themselves are in the message log, in the JID's offline queue.
type queue struct {
	sent      uint64          // the stanzas up to this number need not be sent again
	flying    map[uint64]bool // sent and unconfirmed, or finished and not yet removed from the log
	breaks    map[uint64]int  // how often a stanza has broken the connection
	failures  atomic.Int32    // consecutive failed attempts
	inFlight  atomic.Int32    // stanzas whose outcome is not yet handled
	stalled   atomic.Bool     // one has failed: nothing is sent until all have an outcome, so that the retry keeps the order
	paused    bool            // until the next attempt
	blocked   bool            // the window is full
	held      []held          // transient stanzas behind a blocked backlog, in order
	began     time.Time       // on this node; another node may have sent what was queued before
	rewritten uint64          // message.Rewritten when sent was last reset
}

type held struct {
	p      *stanza.Packet
	behind uint64 // must not overtake the queued stanzas up to this number
}

type queueKey struct{}

func queueOf(c *router.Ctx) *queue {
	return router.Value(c.Actor, queueKey{}, func() *queue {
		return &queue{flying: map[uint64]bool{}, breaks: map[uint64]int{}, began: time.Now()}
	})
}

const (
	firstPause = time.Second // after a failed attempt; it doubles up to longPause
	longPause  = 5 * time.Minute
	lateAfter  = 10 * time.Second       // age from which a message gets a delay stamp
	homeless   = 2 * time.Second        // minimum time for an actor to fail over
	staleAfter = 500 * time.Millisecond // delay of an approval after which the presence sent with it may have been lost

	maxFinished = 1000   // finished stanzas that flying may hold before it is pruned
	maxHeld     = 1000   // transient stanzas behind one recipient's backlog
	maxBreaks   = 3      // broken connections after which a stanza bounces
	maxQueued   = 20_000 // queue length up to which subscription stanzas are accepted: above any offline.max_messages
)

// enqueue persists a subscription stanza. If the log refuses it, it is sent as a transient stanza, which bounces on failure.
// A stanza with an ID can safely be enqueued again, so a temporary failure is left to the caller.
func (f *Feature) enqueue(c *router.Ctx, p *stanza.Packet, id router.Transfer, done func(*router.Ctx, error)) {
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		switch {
		case user.IsReleased(res.Err):
			f.bounce(p, res.Err)
		case passing(res.Err) && id.Time != 0:
			done(c, res.Err)
			return
		case res.Err != nil:
			c.Route(p)
			f.onSent(p)
		}
		done(c, nil)
	}, f.subscriptionEntry(p, id))
}

func (f *Feature) subscriptionEntry(p *stanza.Packet, id router.Transfer) *log.Entry {
	return message.PutEntry(message.Put{
		From: p.From.Bare().String(), To: p.To.Bare().String(), XML: p.AppendTo(nil), TransferTime: id.Time, TransferID: id.ID,
		SenderID: rand.Uint64(), RecipientID: rand.Uint64(), Limit: maxQueued, ForPeer: f.r.IsPeer(p.To), Check: message.CheckAccounts(f.r.State(), p.To.Bare().String()),
	})
}

// pump sends the recipient's queue, unless it waits for room in the window.
func (f *Feature) pump(c *router.Ctx) {
	if !queueOf(c).blocked {
		f.drain(c, false)
	}
}

// resume is pump for a recipient whose turn in the window has come. The next one in line follows if room is left.
func (f *Feature) resume(c *router.Ctx) {
	f.drain(c, true)
	f.resumeNext(f.destination(c.User()))
}

func (f *Feature) resumeNext(destination string) {
	for {
		if to, ok := f.windows.next(destination); !ok || f.wake(to, f.resume) {
			return
		}
	}
}

// drain sends queued stanzas in log order until the window is full.
func (f *Feature) drain(c *router.Ctx, turn bool) {
	q, to := queueOf(c), c.User()
	q.blocked = false
	binding := f.bind(to) // first: the checks below must see every rename and deletion that it reflects
	if home, ok := f.r.ServiceHome(to); q.paused || !ok || home != f.r.Node() || queueChangesOwner(c.State(), to.String()) {
		f.releaseHeld(c, q, math.MaxUint64)
		return
	}
	if user.ReleaseOf(c.State(), to.String()).Lags(c.Messages(), time.Now()) {
		f.pause(c, user.ReleaseLagRetry)
		f.releaseHeld(c, q, math.MaxUint64)
		return
	}
	if f.dormant(to.String()) || restore.Pending(c.State()) {
		f.releaseHeld(c, q, math.MaxUint64)
		return
	}
	if q.inFlight.Load() == 0 {
		q.stalled.Store(false)
		f.stalled.Delete(to)
	}
	if now := message.Rewritten(c.Messages()); now != q.rewritten { // a rename may have added older stanzas
		q.sent, q.rewritten = 0, now
	}
	numbers := message.Queue(c.Messages(), to.String())
	if len(q.flying) > 2*len(numbers)+maxFinished {
		finished := func(n uint64) bool { _, queued := slices.BinarySearch(numbers, n); return !queued }
		maps.DeleteFunc(q.flying, func(n uint64, _ bool) bool { return finished(n) })
		maps.DeleteFunc(q.breaks, func(n uint64, _ int) bool { return finished(n) })
	}
	first, _ := slices.BinarySearch(numbers, q.sent+1)
	destination := f.destination(to)
	for _, n := range numbers[first:] {
		if q.stalled.Load() {
			break
		}
		f.releaseHeld(c, q, n)
		if m, ok := message.ByNumber(c.Messages(), n); ok && !q.flying[n] {
			if !f.windows.acquire(destination, to, len(m.XML), turn) {
				q.blocked = true
				f.resumeNext(destination) // the window may have emptied meanwhile
				return
			}
			f.sendQueued(c, q, destination, &m, binding)
		}
		q.sent = n
	}
	f.releaseHeld(c, q, math.MaxUint64)
}

// sendQueued sends a stanza that has room in the window.
func (f *Feature) sendQueued(c *router.Ctx, q *queue, destination string, m *message.Message, binding router.Binding) {
	to := c.User()
	q.flying[m.Number] = true
	p, err := stanza.ParsePacket(m.XML)
	if err != nil || f.copiedByMove(c.State(), m) || f.endsWithSender(p) && m.FromFormerAccount(c.State(), c.Messages()) {
		f.windows.release(destination, len(m.XML))
		f.r.AcknowledgeMessages(to, m.Number)
		return
	}
	late := time.Since(m.Time) > lateAfter || q.began.Sub(m.Time) > homeless
	if late && p.Kind == stanza.KindMessage {
		p = withDelay(p, m.Time)
	}
	p.Number = m.Number
	q.inFlight.Add(1)
	c.Pin()
	f.transmitQueued(p, m, binding, func(err error) {
		if err != nil {
			q.stalled.Store(true)
			f.stalled.Store(to, nil)
			c.After(0, func(c *router.Ctx) { // unlike Router.Active, never refused
				f.failed(c, p, m, err)
				if q.inFlight.Add(-1) == 0 {
					f.pump(c)
				}
			})
		} else {
			q.failures.Store(0)
			f.delivered(p, m)
			if q.inFlight.Add(-1) == 0 && q.stalled.Load() {
				c.After(0, f.pump)
			}
		}
		c.Unpin()
		f.windows.release(destination, len(m.XML))
		f.resumeNext(destination)
	})
	if !q.stalled.Load() {
		f.onSent(p)
	}
}

func (f *Feature) delivered(p *stanza.Packet, m *message.Message) {
	f.r.AcknowledgeMessages(p.To, m.Number)
	if p.Kind == stanza.KindPresence && p.Type == stanza.TypeSubscribed && time.Since(m.Time) > staleAfter {
		// The contact is owed the current presence (RFC 6121 section 3.1.5), which is the answer to a probe.
		f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", p.To, p.From, nil))
	}
}

// failed bounces a queued stanza that the transport could not deliver, or schedules the next attempt.
func (f *Feature) failed(c *router.Ctx, p *stanza.Packet, m *message.Message, err error) {
	q := queueOf(c)
	if fault.Is(err, fault.Gone) {
		q.breaks[m.Number]++
	}
	if permanent(err) || q.breaks[m.Number] >= maxBreaks || f.expired(m) {
		delete(q.breaks, m.Number)
		f.bounceQueued(p, m, err)
		if e := f.notice(p, m, err); e != nil {
			c.ProposeMessage(func(c *router.Ctx, _ fsm.Result) { f.r.AcknowledgeMessages(c.User(), m.Number) }, e) // the trace has the bounce in any case
		} else {
			f.r.AcknowledgeMessages(c.User(), m.Number)
		}
		return
	}
	delete(q.flying, m.Number)
	q.sent = min(q.sent, m.Number-1)
	if !q.paused {
		f.pause(c, pause.Backoff{First: firstPause, Max: longPause}.Delay(int(q.failures.Add(1))))
	}
}

// pause stops sending a recipient's queue for a while.
func (f *Feature) pause(c *router.Ctx, d time.Duration) {
	q := queueOf(c)
	q.paused = true
	c.After(d, func(c *router.Ctx) {
		q.paused = false
		f.pump(c)
	})
}

func (f *Feature) expired(m *message.Message) bool {
	return f.queuedFor(m) > f.r.Live().Duration(patience)
}

// queuedFor returns a stanza's age. One wrong clock does not increase it.
func (f *Feature) queuedFor(m *message.Message) time.Duration {
	return f.r.Messages().Clock().Capped(time.Now()).Sub(m.Time)
}

// permanent reports whether a transport's error rules out another attempt.
func permanent(err error) bool {
	return fault.Is(err, fault.NotFound) || fault.Is(err, fault.TooLarge) || fault.Is(err, fault.NotAcceptable)
}

// bounceQueued is bounce for a queued stanza. The next holder of the sender's JID is not told.
func (f *Feature) bounceQueued(p *stanza.Packet, m *message.Message, err error) {
	if f.onBounce != nil && p.Kind == stanza.KindMessage {
		f.onBounce(p, fault.Public(err))
	}
	if m.FromFormerAccount(f.r.State(), f.r.Messages()) {
		return
	}
	if original, invalid := jid.Parse(user.OriginalJID(m.To)); invalid == nil && user.IsStandIn(m.To) { // clients match an error by its sender
		p = p.Clone()
		p.To = original.WithResource(p.To.Resource)
	}
	f.bounce(p, err)
}

// bounce tells the sender why a stanza was not delivered. Presence bounces only if the sender awaits an answer.
func (f *Feature) bounce(p *stanza.Packet, err error) {
	if p.Kind == stanza.KindPresence && (p.Type == "" && !p.Has(stanza.NSMUC, "x") || p.Type == stanza.TypeUnavailable || p.Type == stanza.TypeProbe) {
		return
	}
	e := stanza.NewError(stanza.RemoteServerTimeout, fault.Public(err))
	switch fault.CodeOf(err) {
	case fault.NotFound:
		e = stanza.NewError(stanza.RemoteServerNotFound, fault.Public(err))
	case fault.Gone:
		e = stanza.NewError(stanza.NotAcceptable, fault.Public(err))
	case fault.TooLarge, fault.NotAcceptable, fault.Overloaded:
		e = stanza.FromFault(err)
	}
	if given, ok := errors.AsType[*stanza.Error](err); ok { // the transport has mapped the peer's own error
		e = given
	}
	if reply := p.ErrorReply(e); reply != nil {
		if !f.r.May(p.From, router.Route, p.To) && f.r.IsLocal(p.From) { // the wall would drop an error from the remote JID
			reply.From = jid.JID{Domain: p.From.Domain}
		}
		f.r.RoutePacket(reply)
	}
}

// Send sends a transient stanza to the JID of c's actor, ahead of whatever is in that actor's mailbox.
func (f *Feature) Send(c *router.Ctx, p *stanza.Packet) { f.sendTransient(c, p) }

// sendTransient sends a stanza that is not persisted, behind the backlog if the window is full.
func (f *Feature) sendTransient(c *router.Ctx, p *stanza.Packet) {
	switch q := queueOf(c); {
	case !q.blocked:
		f.sendNow(p)
	case len(q.held) >= maxHeld:
		f.bounce(p, fault.New(fault.Overloaded, "remote.send", p.To.Domain, "the outbound queue for "+p.To.Domain+" is full; try again later"))
	default:
		c.Pin()
		q.held = append(q.held, held{p, message.Last(c.Messages())})
	}
}

// releaseHeld sends the transient stanzas that precede the queued stanza of that number.
func (f *Feature) releaseHeld(c *router.Ctx, q *queue, number uint64) {
	for len(q.held) > 0 && q.held[0].behind < number {
		f.sendNow(q.held[0].p)
		q.held = q.held[1:]
		c.Unpin()
	}
}

// leave sends the held stanzas when the actor moves: the next node does not know them.
func (f *Feature) leave(c *router.Ctx) {
	f.releaseHeld(c, queueOf(c), math.MaxUint64)
	f.stalled.Delete(c.User())
}

func (f *Feature) sendNow(p *stanza.Packet) {
	if p.Kind == stanza.KindPresence && !f.r.IsPeer(p.To) {
		p = endtime.Withhold(p)
	}

	number := f.r.ServiceMessageNumber(p)
	if number != 0 && f.inTransit(p) {
		number = 0 // a remote room's
	}
	if number != 0 && !f.told.due(p, number) {
		return
	}
	f.transmit(p, router.Transfer{}, func(err error) {
		switch {
		case err != nil:
			f.bounce(p, err)
		case number != 0:
			f.r.AcknowledgeRemote(p, number)
		}
	})
}
