package sip

import (
	"context"
	"slices"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/im"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/process/pause"
	"muster/router"
	"muster/router/stanza"
)

// A phone receives one MESSAGE at a time (RFC 3428 section 8), in order. No outcome ends its registration:
//
//   - A message that the phone rejects permanently, or that its transport cannot carry, is reported as undeliverable.
//   - After a temporary failure the message is retried with backoff. It stays in the offline queue meanwhile.
//   - If it keeps failing, a later message is tried as well. When the phone accepts that one and still fails the first,
//     the message is at fault and not the phone, and it is reported as undeliverable.

// Messages is the feature that persists messages.
type Messages interface {
	// Undeliverable passes a message that the session's client cannot accept to the user's other clients, or bounces it.
	Undeliverable(ctx context.Context, s *router.Session, p *stanza.Packet, why *stanza.Error) error
}

const (
	maxTransient  = 200      // queued messages beyond which transient ones are dropped; offline.max_messages bounds the others
	maxQueueBytes = 16 << 20 // of one phone's queue, as c2s.queue_bytes by default
	maxDeferred   = 15_000   // the largest offline queue: offline.max_messages plus the allowance for online users
	firstRetry    = 500 * time.Millisecond
	longestRetry  = 30 * time.Second
	probeAfter    = 3 // failures of one message before a later one is tried
)

// statusNoMessaging is the internal status of a message for a phone that supports neither page mode nor sessions.
const statusNoMessaging = -1

// outbound is a phone's message queue. The client's mu guards it.
type outbound struct {
	queue    []*stanza.Packet
	bytes    int
	deferred []*stanza.Packet // left to the user's next client
	busy     bool             // a worker is sending, or retry is running
	failures int              // consecutive, of the first message
	retry    *time.Timer
}

// enqueue adds a message for the phone. The caller holds mu.
func (c *client) enqueue(p *stanza.Packet) {
	o := &c.out
	if o.bytes > maxQueueBytes || p.Number == 0 && len(o.queue) >= maxTransient {
		if p.Has(stanza.NSClient, "body") {
			why := stanza.NewError(stanza.ResourceConstraint, "too many messages are queued for the recipient's SIP device; try again later")
			c.s.jobs.Enqueue(c.s.guard, func() { c.undeliverable(p, why) })
			return
		}
		if p.Number == 0 {
			return // a chat state or an event, which would be out of date
		}
	}
	o.queue, o.bytes = append(o.queue, p), o.bytes+p.Size()
	if !o.busy {
		o.busy = true
		c.s.jobs.Enqueue(c.s.guard, c.forward)
	}
}

// drain empties the queue and returns what the phone has not accepted. The client's mu is held.
func (o *outbound) drain() []*stanza.Packet {
	if o.retry != nil {
		o.retry.Stop()
	}
	rest := append(o.deferred, o.queue...)
	*o = outbound{}
	return rest
}

// forward sends the queue until it is empty or the phone fails.
func (c *client) forward() {
	for {
		c.mu.Lock()
		if len(c.out.queue) == 0 {
			c.out.busy = false
			session := c.session
			c.mu.Unlock()
			session.RequestBacklog()
			return
		}
		p := c.out.queue[0]
		c.mu.Unlock()
		a := c.attempt(p)
		if temporary(a.status) && c.acceptsOthers() {
			if a = c.attempt(p); temporary(a.status) {
				a.status = sip.StatusNotAcceptable
			}
		}
		if temporary(a.status) {
			c.retryLater(a.again)
			return
		}
		c.conclude(p, a.status)
	}
}

// attempt sends one message and waits for the phone's response.
func (c *client) attempt(p *stanza.Packet) answer {
	body, ok := p.Child(stanza.NSClient, "body")
	if !ok { // a chat state, or something that only XMPP clients understand
		c.tellTyping(p)
		return answer{status: sip.StatusOK}
	}
	c.told(p.From.Bare(), im.TypingIdle) // the text says so
	return c.say(p.From.Bare(), im.Content{Text: p.Element(body).Text()})
}

// acceptsOthers counts a failure of the first message. From probeAfter failures on it sends a later message, another
// one each time, and reports whether the phone accepted it.
func (c *client) acceptsOthers() bool {
	c.mu.Lock()
	c.out.failures++
	var later []*stanza.Packet
	if c.out.failures >= probeAfter && len(c.out.queue) > 1 {
		later = slices.DeleteFunc(slices.Clone(c.out.queue[1:]), func(p *stanza.Packet) bool { return !p.Has(stanza.NSClient, "body") })
	}
	round := c.out.failures - probeAfter
	c.mu.Unlock()
	if len(later) == 0 {
		return false
	}
	p := later[round%len(later)]
	a := c.attempt(p)
	if !temporary(a.status) {
		c.conclude(p, a.status)
	}
	return wire.Succeeded(a.status)
}

// retryLater schedules the next attempt, no sooner than the phone's Retry-After.
func (c *client) retryLater(retryAfter time.Duration) {
	c.mu.Lock()
	if c.ended {
		c.mu.Unlock()
		return
	}
	if c.callID == "" { // no registration: the phone was reachable only through its dialogs
		c.mu.Unlock()
		c.end(false)
		return
	}
	defer c.mu.Unlock()
	backoff := pause.Backoff{First: firstRetry, Max: longestRetry}.Delay(c.out.failures)
	c.out.retry = time.AfterFunc(max(backoff, retryAfter), func() { c.s.jobs.Enqueue(c.s.guard, c.forward) })
}

// retryNow cuts the backoff short, because the phone has registered again. It also forgets that the phone once asked
// for sessions, so that a failed INVITE does not outlast a restart of the phone.
func (c *client) retryNow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.retry != nil && c.out.retry.Stop() {
		c.sessions = false
		c.s.jobs.Enqueue(c.s.guard, c.forward)
	}
}

// conclude removes a message with a final status from the queue.
func (c *client) conclude(p *stanza.Packet, status int) {
	c.mu.Lock()
	i := slices.Index(c.out.queue, p)
	if i < 0 { // the session has ended and returned it
		c.mu.Unlock()
		return
	}
	if i == 0 {
		c.out.queue[0], c.out.queue, c.out.failures = nil, c.out.queue[1:], 0
	} else {
		c.out.queue = slices.Delete(c.out.queue, i, i+1)
	}
	c.out.bytes -= p.Size()
	session := c.session
	c.mu.Unlock()
	switch {
	case wire.Succeeded(status):
		session.AcknowledgedPaced([]*stanza.Packet{p})
	case status == statusNoMessaging:
		c.leaveToOthers(p)
	case status == sip.StatusRequestEntityTooLarge || status == sip.StatusMessageTooLarge:
		c.undeliverable(p, stanza.NewError(stanza.PolicyViolation, "the message is too long for the recipient's SIP device; send it in shorter parts"))
	default:
		c.undeliverable(p, stanza.NewError(stanza.NotAcceptable, "the recipient's SIP device did not accept this message"))
	}
}

// undeliverable has a message bounced, unless another client of the user receives it.
func (c *client) undeliverable(p *stanza.Packet, why *stanza.Error) {
	c.s.count.undeliverable.Add(1)
	ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
	defer cancel()
	if err := c.s.messages.Undeliverable(ctx, c.session, p, why); err != nil {
		c.s.Logger.Debug("sip_bounce_failed", "user", c.user, "error", err)
		c.leaveToOthers(p)
	}
}

// leaveToOthers keeps a message until the session ends. A persisted one stays in the offline queue in any case.
func (c *client) leaveToOthers(p *stanza.Packet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended && len(c.out.deferred) < maxDeferred {
		c.out.deferred = append(c.out.deferred, p)
	}
}

// temporary reports whether a failure is the phone's or the network's.
func temporary(status int) bool {
	return !wire.Succeeded(status) && !wire.Rejected(status) && status != statusNoMessaging
}

// fitsTransport reports whether a request can be sent. The library refuses datagrams within 200 bytes of its limit.
func fitsTransport(r *sip.Request) bool {
	return r.Transport() != "UDP" || len(r.String()) <= sip.UDPMTUSize-200
}
