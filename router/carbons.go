package router

import (
	"strconv"
	"time"

	"muster/router/stanza"
)

// A session gets each persisted message of its account as the original or as a carbon copy (XEP-0280), in log order. The
// copies therefore come from the log too: from its change feed, or from the archive while the session catches up.

// Copier makes carbon copies.
type Copier interface {
	// Wants reports whether a session has enabled carbon copies.
	Wants(at *Attached) bool
	// Copies reports whether a message that the user has sent, or else received, is eligible for copies.
	Copies(p *stanza.Packet, sent bool) bool
	// Wrap returns the copy of an eligible message for a session.
	Wrap(at *Attached, p *stanza.Packet, sent bool) *stanza.Packet

	// Begin notes in a session that wants copies that it is available, and misses no message after that number.
	Begin(c *Ctx, at *Attached, number uint64)
	// Since returns that number; false if it is unknown.
	Since(at *Attached) (number uint64, known bool)
}

// WantsCopies reports whether a session has enabled carbon copies.
func (a *Actor) WantsCopies(at *Attached) bool {
	return a.r.reg.Parts.Copier != nil && a.r.reg.Parts.Copier.Wants(at)
}

// WouldCopy reports whether a session gets the copy of a message that another of the user's resources receives.
func (a *Actor) WouldCopy(at *Attached, p *stanza.Packet) bool {
	return p.From != at.JID && a.WantsCopies(at) && a.r.reg.Parts.Copier.Copies(p, false)
}

// BeginCopies says that a session may lack the copies of the messages that are stored so far.
func (a *Actor) BeginCopies(at *Attached) {
	if a.WantsCopies(at) && a.r.messages != nil {
		a.r.reg.Parts.Copier.Begin(&a.self, at, a.r.lastStored())
	}
}

// Copy gives a session the carbon copy of a persisted message, if it wants one and lacks the message. stored is the
// message's time, or zero if it has just been stored.
func (a *Actor) Copy(at *Attached, p *stanza.Packet, sent bool, stored time.Time) {
	if !a.WantsCopies(at) || at.JID == p.From || !a.r.reg.Parts.Copier.Copies(p, sent) || at.wasGiven(p.Number) {
		return
	}
	if sent && at.copies != nil && p.Number <= at.copies.Sent {
		return
	}

	wrapped := a.r.reg.Parts.Copier.Wrap(at, p, sent)
	if !a.accepts(at, wrapped) {
		a.BeginCopies(at)
		return
	}
	if !stored.IsZero() {
		wrapped = wrapped.IfLate(a.user.Domain, stored)
	}

	if !sent && at.eligible() && at.offered >= p.Number && a.r.reg.Parts.MessageStore.Archived(a.user, p.Number) {
		wrapped.Number = p.Number // its acknowledgement then counts as the original's
	}

	at.given.add(p.Number)
	a.DeliverUnfiltered(at, wrapped)
}

// Has reports whether a session was sent a persisted message to its user, as the original or as a copy.
func (a *Actor) Has(at *Attached, p *stanza.Packet) bool {
	return at.wasGiven(p.Number) || at.deliveredEarly[p.Number] || a.copiedInOrder(at, p)
}

func (at *Attached) wasGiven(number uint64) bool {
	return at.given.has(number) || at.copies != nil && at.copies.Has(number)
}

// copiedInOrder reports whether a session was sent a message to another resource before any later one. That holds for
// those that it has passed since it has had copies.
func (a *Actor) copiedInOrder(at *Attached, p *stanza.Packet) bool {
	toOther := p.To.Resource != "" && p.To.Resource != at.JID.Resource
	if !toOther || p.Number > at.followed || !a.WouldCopy(at, p) {
		return false
	}

	since, known := a.r.reg.Parts.Copier.Since(at)
	return known && p.Number > since
}

// firstFollowed returns the number after which an attaching session may lack messages in either form. Its client got
// them in log order, so the latest one that it has covers the earlier ones.
func (a *Actor) firstFollowed(at *Attached) uint64 {
	switch {
	case a.r.messages == nil:
		return 0
	case !at.reattached || !at.eligible():
		return a.r.lastStored()
	}

	followed, _ := strconv.ParseUint(at.Attr(BaselineAttr), 16, 64)
	followed = max(followed, at.offered)
	if a.WantsCopies(at) {
		since, _ := a.r.reg.Parts.Copier.Since(at)
		followed = max(followed, since)
	}
	if has := at.copies; has != nil {
		followed = max(followed, has.Floor, has.Received) // the copy of a sent message that is not archived can overtake others
	}
	return followed
}
