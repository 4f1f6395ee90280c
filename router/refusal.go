package router

import (
	"errors"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/stanza"
)

// This file handles a client's message that cannot be stored. It is either postponed or bounced, and it does not count as
// handled until its session has the error. DESIGN.md, Delivery, has the argument.

const (
	postponeFor = 250 * time.Millisecond
)

// refusal is the part of Attached that this file owns.
type refusal struct {
	messages []event   // those that are being handled
	from     uint64    // sequence number of the first of them that is postponed; 0: none
	since    time.Time // since when messages have lacked a quorum, without one succeeding
	last     time.Time // when one last did
	bounced  bool      // one of them has bounced
	awaited  int       // bounces that the session's node has not confirmed
}

// unwritten is the fault of a proposal that this node could not make, as opposed to an entry that the log rejected.
type unwritten struct{ error }

func (u unwritten) Unwrap() error { return u.error }

// postpone arranges for a resumable session's message to be handled again, and reports whether it did. Without a quorum
// a bounce cannot be recorded, so after a resumption the client would send the bounced message again.
func (a *Actor) postpone(p *stanza.Packet, err error) bool {
	at := a.sender
	_, local := errors.AsType[unwritten](err)
	if !local && !fault.Is(err, fault.NoQuorum) || at == nil || at.state() != active || !at.isHandling(p) || !p.Has(stanza.NSClient, "body") {
		return false
	}
	r := &at.refusal
	now, grace := time.Now(), a.r.live.Duration(settingGrace)
	if r.since.IsZero() || now.Sub(r.last) > grace {
		r.since = now
	}
	r.last = now
	soon := a.r.recovering.Load() && now.Sub(r.since) < grace
	if rec := a.r.reg.Parts.Recorder; rec == nil || !rec.Has(at.ID) || !soon && a.r.live.Bool(settingBounce) {
		return false
	}
	if r.from == 0 || at.current < r.from {
		r.from = at.current
	}
	a.holdInput(at)
	time.AfterFunc(postponeFor, func() { at.proceed(func(a *Actor) { a.release(at) }) })
	return true
}

// isHandling reports whether p is a message from the client that is being handled, and not one copy of a multicast.
func (at *Attached) isHandling(p *stanza.Packet) bool {
	return p.Kind == stanza.KindMessage && at.isSendingTo(p.To)
}

// isSendingTo reports whether the client stanza that is being handled is a message to that address.
func (at *Attached) isSendingTo(to jid.JID) bool {
	in := at.input
	return in != nil && in.Kind == stanza.KindMessage && (to == in.To || in.To.IsZero() && to == at.JID.Bare())
}

// holdInput makes the session's later stanzas wait for Actor.release.
func (a *Actor) holdInput(at *Attached) {
	at.held++
	at.alone = at.alone || a.writeBatch != nil
}

// endMessages is called when no operation for the session's current messages is left. It queues the postponed ones again.
func (at *Attached) endMessages() {
	r := &at.refusal
	if i := slices.IndexFunc(r.messages, func(e event) bool { return e.seq == r.from }); i >= 0 {
		at.pending, at.current = slices.Concat(r.messages[i:], at.pending), r.from-1
	} else if len(r.messages) > 0 && !r.bounced {
		r.since = time.Time{}
	}
	clear(r.messages)
	r.messages, r.from, r.bounced = r.messages[:0], 0, false
}

// bouncedBy reports whether p is an error reply to the client message that is being handled. An error for just one
// recipient of a multicast message (SendCopies) does not count.
func (at *Attached) bouncedBy(p *stanza.Packet) bool {
	return p.IsBounce() && at.isSendingTo(p.From)
}

// bounceInput sends a session the error for its current message. If the session is on another node, its later stanzas
// wait until the error has arrived: once a later message is stored, the log takes a replay of this one for a duplicate.
func (a *Actor) bounceInput(at *Attached, p *stanza.Packet) {
	it := frame.Item{Op: frame.OpBounce, N: at.current, Packet: p}
	if at.session == nil {
		it.M = 1
		at.refusal.awaited++
		a.holdInput(at)
	}
	at.refusal.bounced = true
	for i := range at.refusal.messages {
		if e := &at.refusal.messages[i]; e.seq == at.current {
			e.p = nil // if an earlier message of the batch is postponed, this one is only counted
		}
	}
	a.update(at, it)
}

// releaseBounces ends the wait for at most n of the session's errors.
func (a *Actor) releaseBounces(at *Attached, n int) {
	for range min(n, at.refusal.awaited) {
		at.refusal.awaited--
		a.release(at)
	}
}

// Bounced implements session.Home.
func (h *localHome) Bounced() {
	at := (*Attached)(h)
	at.proceed(func(a *Actor) { a.releaseBounces(at, 1) })
}
