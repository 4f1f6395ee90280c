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
	allow = "ACK, BYE, CANCEL, INFO, INVITE, NOTIFY, OPTIONS, PRACK, UPDATE"

	glareWait = time.Second // for another exchange to finish, before an offer gets 491
)

var (
	dialogLost  = *softphone.Unavailable.With("The call ended because the phone system stopped responding.")
	notRecorded = *softphone.Unavailable.With("The call ended because its compliance record could not be written. Call again later.")
)

// adopt makes a dialog the call's. The caller holds c.mu.
func (c *call) adopt(l *leg.Leg) {
	c.leg = l
	c.identified, c.earlyAnswer = 0, nil
	c.forks = map[string][]byte{}
	l.Admits = c.admits
	l.Serve(func(q *stack.Request) (*sip.Response, func()) { return c.received(l, q) })
}

func (c *call) received(l *leg.Leg, q *stack.Request) (*sip.Response, func()) {
	current := false
	c.locked(func() {
		current = l == c.leg
		if current && q.Method == sip.BYE {
			c.hungUp(q.Request)
		}
	})
	switch {
	case q.Method == sip.BYE:
		l.Forget()
	case !current:
		return dialog.Unknown(q.Request), nil
	case q.Method == sip.INVITE, q.Method == sip.UPDATE:
		return c.modified(l, q)
	case q.Method == sip.PRACK:
		return l.ReceivePrack(q)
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
func (c *call) hungUp(bye *sip.Request) {
	c.leg.Forget()
	switch {
	case c.transfer != nil && c.transfer.referred:
		c.endLocked(softphone.TransferUnconfirmed, false)
	case c.info.Stage == softphone.Answered:
		c.endLocked(softphone.Success, false)
	case c.info.Incoming:
		c.endLocked(hangupReason(bye), false)
	default:
		c.endLocked(softphone.Cancelled, false)
	}
}

// modified handles a re-INVITE or UPDATE: hold, another party, address or codec, or a session refresh.
func (c *call) modified(l *leg.Leg, q *stack.Request) (*sip.Response, func()) {
	offer, readable := sdpOf(q.Request)
	var early bool // the initial INVITE has the turn, but its offer is answered (RFC 3311 section 5.1)
	if !c.follow(q.Request, func() { early = !c.confirmed && c.earlyAnswer != nil }) {
		return dialog.Unknown(q.Request), nil
	}

	if !readable {
		res := wire.Respond(q.Request, sip.StatusUnsupportedMediaType, "Unsupported Media Type")
		return wire.With(res, "Accept", leg.SDPType+", multipart/mixed"), nil
	}
	timer, res := leg.NegotiateTimer(q.Request, c.g.Live.Duration(stack.SetMinExpires))
	if res != nil {
		return res, nil
	}

	release := func() {}
	if mayCollide := offer != nil && !early; mayCollide || q.Method == sip.INVITE {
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
		if offer != nil {
			answer, err = c.audio.AnswerTrunk(offer)
		}
		if res = nil; err != nil {
			res = rejection(q, *softphone.Incompatible.With(fault.Public(err)))
			return
		}
		l.Retarget(q)
		if c.confirmed { // until then, the initial INVITE's timer applies
			c.timer, c.renewed = timer, time.Now()
		}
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

// confirm accepts an INVITE and waits for its ACK. Without an answer it makes an offer, which the ACK answers,
// unless a reliable provisional response has made it.
func (c *call) confirm(l *leg.Leg, q *stack.Request, timer leg.SessionTimer, answer []byte) {
	initial := !q.To().Params.Has("tag")
	offered := initial && wire.Requires(q.Request, wire.ReliableExtension)
	offers := answer == nil && !offered
	description := answer
	if offers {
		description = c.audio.OfferTrunk()
	}

	apply := func(sdp []byte) {
		switch {
		case !offers:
		case !initial:
			c.renegotiated(sdp)
		default:
			if err := c.audio.SetTrunkAnswer(sdp, true); err != nil {
				c.incompatible(err)
				return
			}
		}
		c.mediaChanged()
	}

	switch ack, ok := l.Accept(q, success(l, q, timer, description)); {
	case !ok:
		c.end(dialogLost)
	case ack == nil:
		c.locked(func() { apply(nil) })
	default:
		c.read(ack, apply)
	}
}

// renegotiated applies an answer in an established call. An answer cannot be refused, so an unusable one, such as
// multicast music on hold, makes the call silent until the next description. The caller holds c.mu.
func (c *call) renegotiated(answer []byte) {
	if err := c.audio.SetTrunkAnswer(answer, true); err != nil {
		c.g.Logger.Info("softphone_media_incompatible", "user", c.info.User, "error", err)
		c.audio.SuspendTrunk()
	}
}

// reinvite offers the current media, and reports whether the trunk has accepted. The caller has the turn.
func (c *call) reinvite() (accepted bool) {
	res := c.leg.Reinvite(c.ctx, c.audio.OfferTrunk(), "Allow", allow, "Supported", wire.TimerExtension)
	status := leg.Status(res)
	if leg.DialogLost(status) {
		c.end(dialogLost)
	}

	return wire.Succeeded(status) && c.read(res, func(sdp []byte) {
		c.renegotiated(sdp)
		c.timer, c.renewed = leg.GrantedTimer(res), time.Now()
		c.mediaChanged()
		c.save()
	})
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
