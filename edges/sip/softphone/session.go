package softphone

import (
	"context"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/model/softphone"
)

// The requests within a call's dialog, in both directions.

const (
	allow = "ACK, BYE, CANCEL, INFO, INVITE, NOTIFY, OPTIONS, UPDATE"

	glareWait = time.Second // for another exchange to finish, before an offer gets 491
)

var dialogLost = *softphone.Unavailable.With("The call ended because the phone system stopped responding.")

// adopt makes a dialog the call's. The caller holds c.mu.
func (c *call) adopt(l *leg.Leg) {
	c.leg = l
	l.Serve(func(q *stack.Request) (*sip.Response, func()) { return c.received(l, q) })
}

func (c *call) received(l *leg.Leg, q *stack.Request) (*sip.Response, func()) {
	current, fromTrunk := false, q.Trusted
	c.locked(func() {
		current, fromTrunk = l == c.leg, fromTrunk || q.Peer.Addr().String() == c.peer
		if current && q.Method == sip.BYE {
			c.hungUp()
		}
	})
	switch {
	case q.Method == sip.BYE:
		l.Forget()
	case !current:
		return dialog.Unknown(q.Request), nil
	case q.Method == sip.INVITE, q.Method == sip.UPDATE:
		if !fromTrunk {
			return wire.Respond(q.Request, sip.StatusForbidden, "Not A Trunk"), nil
		}
		return c.modified(l, q)
	case q.Method == sip.NOTIFY && wire.Token(q, "Event") == "refer":
		return c.transferProgressed(q), nil
	case q.Method == sip.NOTIFY:
		return wire.Respond(q.Request, wire.StatusBadEvent, "Bad Event"), nil
	case q.Method != sip.INFO && q.Method != sip.OPTIONS: // also REFER: the trunk may not make a user dial
		return wire.With(wire.Respond(q.Request, sip.StatusMethodNotAllowed, "Method Not Allowed"), "Allow", allow), nil
	}
	return wire.Respond(q.Request, sip.StatusOK, "OK"), nil
}

// hungUp ends the call after the other party's BYE. The caller holds c.mu.
func (c *call) hungUp() {
	c.leg.Forget()
	switch {
	case c.transfer != nil: // some transferees hang up instead of sending the last NOTIFY
		c.endLocked(softphone.Transferred, false)
	case c.info.Stage == softphone.Answered:
		c.endLocked(softphone.Success, false)
	default:
		c.endLocked(softphone.Cancelled, false)
	}
}

// modified handles a re-INVITE or UPDATE: hold, another address or codec, or a session refresh.
func (c *call) modified(l *leg.Leg, q *stack.Request) (*sip.Response, func()) {
	timer, res := leg.NegotiateTimer(q.Request, c.g.Live.Duration(stack.SetMinExpires))
	if res == nil {
		res = leg.UnusableOffer(q)
	}
	if res != nil {
		return res, nil
	}
	release := func() {}
	if q.Method == sip.INVITE || len(q.Body()) > 0 {
		ctx, cancel := context.WithTimeout(c.ctx, glareWait)
		defer cancel()
		if !c.acquire(ctx) {
			return wire.Respond(q.Request, wire.StatusRequestPending, "Request Pending"), nil
		}
		release = c.release
	}
	var answer []byte
	res = dialog.Unknown(q.Request)
	c.locked(func() {
		var err error
		if len(q.Body()) > 0 {
			answer, err = c.audio.AnswerTrunk(q.Body())
		}
		if res = nil; err != nil {
			res = rejection(q, *softphone.Incompatible.With(fault.Public(err)))
			return
		}
		l.Retarget(q)
		c.timer, c.renewed = timer, time.Now()
		c.mediaChanged()
		c.save()
	})
	switch {
	case res != nil:
		return res, release
	case q.Method == sip.UPDATE:
		return success(l, q, timer, answer), release
	}
	return wire.Respond(q.Request, sip.StatusTrying, "Trying"), func() {
		defer release()
		c.confirm(l, q, timer, answer)
	}
}

func success(l *leg.Leg, q *stack.Request, timer leg.SessionTimer, description []byte) *sip.Response {
	res := timer.Confirm(wire.With(l.Response(q, sip.StatusOK, "OK"), "Allow", allow))
	if description != nil {
		wire.With(res, "Content-Type", leg.SDPType).SetBody(description)
	}
	return res
}

// confirm accepts an INVITE and waits for its ACK. Without an answer it makes an offer, which the ACK answers.
func (c *call) confirm(l *leg.Leg, q *stack.Request, timer leg.SessionTimer, answer []byte) {
	description := answer
	if answer == nil {
		description = c.audio.OfferTrunk()
	}
	ack, ok := l.Accept(q, success(l, q, timer, description))
	c.locked(func() {
		if !ok {
			c.endLocked(dialogLost, false)
			return
		}
		if answer == nil {
			if err := c.audio.SetTrunkAnswer(ack, true); err != nil {
				c.incompatible(err)
				return
			}
		}
		c.mediaChanged()
	})
}

// reinvite offers the current media, and reports whether the trunk has accepted. The caller has the turn.
func (c *call) reinvite() (accepted bool) {
	res := c.leg.Reinvite(c.ctx, c.audio.OfferTrunk(), inviteHeaders()...)
	c.locked(func() {
		switch status := leg.Status(res); {
		case leg.DialogLost(status):
			c.endLocked(dialogLost, false)
		case wire.Succeeded(status):
			if err := c.audio.SetTrunkAnswer(res.Body(), true); err != nil {
				c.incompatible(err)
				return
			}
			accepted, c.timer, c.renewed = true, leg.GrantedTimer(res), time.Now()
			c.mediaChanged()
			c.save()
		}
	})
	return accepted
}

// refresh renews the session (RFC 4028).
func (c *call) refresh() {
	if c.acquire(c.ctx) {
		defer c.release()
		c.reinvite()
	}
}

// hold brings the call to the state that the client has last asked for.
func (c *call) hold() *softphone.Reason {
	if !c.acquire(c.ctx) {
		return &softphone.UnknownCall
	}
	defer c.release()
	var on, was bool
	if !c.locked(func() { on, was = c.wantsHold, c.held }) {
		return &softphone.UnknownCall
	}
	if on == was {
		return nil
	}
	if c.audio.Hold(on); !c.reinvite() {
		c.audio.Hold(was)
		return &softphone.HoldFailed
	}
	c.locked(func() { c.held = on })
	return nil
}
