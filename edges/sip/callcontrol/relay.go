package callcontrol

import (
	"context"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/sip/csta"
)

// glareWait is how long a re-INVITE waits for another exchange of its call to finish before it gets 491.
const glareWait = time.Second

// other returns the opposite leg of l, which may be nil. member is false if l has left the call.
func (c *phoneCall) other(l *callLeg) (other *callLeg, member bool) {
	desk, far := c.sides()
	if l == desk {
		return far, true
	}
	return desk, l == far
}

// received handles a request within one of the call's dialogs.
func (c *phoneCall) received(l *callLeg, q *stack.Request) (*sip.Response, func()) {
	other, member := c.other(l)
	switch {
	case q.Method == sip.BYE:
		l.Forget()
		if member {
			c.hungUp(l)
		}
		return wire.Respond(q.Request, sip.StatusOK, "OK"), nil
	case q.Method == sip.NOTIFY && wire.Token(q, "Event") == "refer":
		return c.referProgress(q), nil
	case !member || c.ctx.Err() != nil:
		return noDialog(q)
	case q.Method == sip.INVITE:
		if res := leg.UnusableOffer(q); res != nil {
			return res, nil
		}
		return wire.Respond(q.Request, sip.StatusTrying, "Trying"), func() { c.reinvited(l, q) }
	case q.Method == sip.INFO && other != nil && c.state().State == csta.Connected: // such as DTMF
		status := other.Send(sip.INFO, wire.Header(q, "Content-Type"), q.Body())
		if !wire.Succeeded(status) {
			return wire.Respond(q.Request, sip.StatusNotImplemented, "Not Relayed"), nil
		}
		fallthrough
	case q.Method == sip.INFO, q.Method == sip.OPTIONS:
		return wire.Respond(q.Request, sip.StatusOK, "OK"), nil
	case q.Method == sip.NOTIFY:
		return wire.Respond(q.Request, wire.StatusBadEvent, "Bad Event"), nil
	}
	return wire.With(wire.Respond(q.Request, sip.StatusMethodNotAllowed, "Method Not Allowed"), "Allow", legAllow), nil
}

func (c *phoneCall) hungUp(l *callLeg) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l == c.far && c.referred != "" { // some transferees hang up instead of sending the last NOTIFY
		c.endLocked(csta.Transferred, "", c.referred)
	} else {
		c.endLocked(csta.Cleared, csta.CauseCleared, "")
	}
}

// reinvited passes a re-INVITE to the other leg, or answers it without audio while the call is parked.
func (c *phoneCall) reinvited(l *callLeg, q *stack.Request) {
	ctx, cancel := context.WithTimeout(c.ctx, glareWait)
	defer cancel()
	if !c.acquire(ctx) {
		_ = q.Tx.Respond(wire.Respond(q.Request, wire.StatusRequestPending, "Request Pending")) // the peer retransmits or gives up
		return
	}
	defer c.release()
	l.Retarget(q)
	c.mu.Lock()
	parked, fromDesk := c.parked, l == c.desk
	c.mu.Unlock()
	other, _ := c.other(l)
	offer := sdp.ParseAudio(q.Body())
	if parked || other == nil {
		if l.described(q.Body()); l.description() == nil {
			_ = q.Tx.Respond(wire.Respond(q.Request, wire.StatusRequestPending, "Request Pending")) // its first INVITE is not answered yet
		} else {
			c.acceptWith(l, q, l.description().BlackHole())
		}
		return
	}
	status := other.reinvite(c.ctx, offer)
	if !wire.Succeeded(status) {
		_ = q.Tx.Respond(wire.Respond(q.Request, sip.StatusNotAcceptableHere, "Not Acceptable Here"))
		_ = c.refused(status)
		return
	}
	l.described(q.Body())
	if !c.acceptWith(l, q, other.description()) {
		return
	}
	other.ack(l.description())
	if fromDesk && offer != nil {
		state := csta.Connected
		if offer.OnHold() {
			state = csta.Held
		}
		c.advance(state)
	}
}

// acceptWith accepts an INVITE with a session description, and ends the call if that is not acknowledged.
func (c *phoneCall) acceptWith(l *callLeg, q *stack.Request, d *sdp.Audio) bool {
	res := wire.With(wire.With(l.Response(q, sip.StatusOK, "OK"), "Allow", legAllow), "Content-Type", leg.SDPType)
	res.SetBody(l.render(d))
	ack, ok := l.Accept(q, res)
	if ack != nil {
		l.described(ack.Body())
	}
	if !ok || l.description() == nil {
		c.end(csta.Cleared, csta.CauseCleared, "")
		return false
	}
	return true
}
