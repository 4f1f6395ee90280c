package router

import (
	"time"

	"muster/router/stanza"
)

// This file resends persisted messages after the link to a client's node was full.
//
// The actor remembers the number of the last message sent to each session, and normally never goes back. If one message
// failed and a later one succeeded, the client would never get the first. The actor therefore pauses delivery to the
// session after a failure. It later rereads the log, starting at the failed message.

// redeliverAfter is how long an actor waits before resending a persisted message when the link to the client's node was
// full.
const redeliverAfter = 250 * time.Millisecond

// redeliverLater records that the persisted message p did not reach the session's node.
func (a *Actor) redeliverLater(at *Attached, p *stanza.Packet) {
	delete(at.deliveredEarly, p.Number)
	at.given.remove(p.Number)
	if at.resendFrom != 0 {
		at.resendFrom = min(at.resendFrom, p.Number)
		return
	}
	at.resendFrom = p.Number
	time.AfterFunc(redeliverAfter, func() { at.proceed(func(a *Actor) { a.resumeDelivery(at) }) })
}

func (a *Actor) resumeDelivery(at *Attached) {
	at.rewind(at.resendFrom)
	at.resendFrom = 0
	if a.r.ctx.Err() == nil && !a.moved && !at.Gone() {
		a.catchUp(at)
	}
}

// rewind makes a session's positions precede a message.
func (at *Attached) rewind(number uint64) {
	at.offered, at.followed = min(at.offered, number-1), min(at.followed, number-1)
	at.hadEarly = min(at.hadEarly, number-1)
}
