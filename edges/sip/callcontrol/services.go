package callcontrol

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/sip/csta"
)

// maxJoinedTime bounds a call between two other parties after a consultative transfer, which no user can end.
const maxJoinedTime = 4 * time.Hour

var errCallState = csta.Error(fault.Conflict, csta.InvalidState, "the call is not in a state for this request")

// exclusively runs a service on a call that is in one of the states, with no other exchange in progress.
func (c *phoneCall) exclusively(ctx context.Context, service func() error, states ...csta.State) error {
	if !c.acquire(ctx) {
		return errCallState
	}
	defer c.release()
	if !slices.Contains(states, c.state().State) {
		return errCallState
	}
	return service()
}

// hold makes both legs inactive (RFC 3264 section 8.4). The PBX may play music on hold.
func (c *phoneCall) hold() error {
	desk, far := c.sides()
	if status := far.reinvite(c.ctx, desk.description().Directed(sdp.Inactive)); !wire.Succeeded(status) {
		return c.refused(status)
	}
	// The other party is on hold even if the phone rejects this.
	if status := desk.reinvite(c.ctx, far.description().Directed(sdp.Inactive)); leg.DialogLost(status) {
		return c.refused(status)
	}
	c.settle(csta.Held, true)
	return nil
}

// bridge gives two established legs an audio path, with a new offer from the first (RFC 3725 section 7).
func (c *phoneCall) bridge(first, second *callLeg) (status int) {
	if status = first.reinvite(c.ctx, nil); !wire.Succeeded(status) {
		return status
	}
	if first.description().Direction == sdp.Inactive {
		return c.reactivate(first, second)
	}
	return c.passOffer(first, second)
}

// reactivate completes bridge for a peer that offers the direction of the hold again. An inactive offer allows only an
// inactive answer (RFC 3264 section 6.1), so a second exchange restores the audio.
func (c *phoneCall) reactivate(first, second *callLeg) (status int) {
	active := first.description().Directed(sdp.SendReceive)
	if status = second.reinvite(c.ctx, active); !wire.Succeeded(status) {
		first.ack(active.BlackHole())
		return status
	}
	first.ack(second.description().Directed(sdp.Inactive))
	status = first.reinvite(c.ctx, second.description())
	if actual := first.description(); !leg.DialogLost(status) && actual.Format(nil) != active.Format(nil) { // another port or codec, or still on hold
		if update := second.reinvite(c.ctx, actual); !wire.Succeeded(update) {
			return update
		}
	}
	return status
}

func (c *phoneCall) retrieve() error {
	desk, far := c.sides()
	if status := c.bridge(desk, far); !wire.Succeeded(status) {
		return c.refused(status)
	}
	if desk.description().OnHold() {
		c.settle(csta.Held, false)
		return csta.Error(fault.Conflict, csta.InvalidState, "the call was put on hold on the phone; resume it there")
	}
	c.settle(csta.Connected, false)
	return nil
}

// refer asks the other party to call a number instead (RFC 3515). The call stays on the line until that succeeds.
func (c *phoneCall) refer(number string) error {
	trunks := c.b.trunkFlows(c.ctx)
	if len(trunks) == 0 {
		return errNoTrunk
	}
	c.mu.Lock()
	c.referred = number
	far, line := c.far, c.info.Line
	c.mu.Unlock()
	status := far.Send(sip.REFER, "", nil, "Refer-To", "<"+leg.DialURI(number, trunks[0])+">", "Referred-By", "<"+c.b.callerURI(line)+">")
	if wire.Succeeded(status) {
		return nil
	}
	c.mu.Lock()
	c.referred = ""
	c.mu.Unlock()
	return c.refused(status)
}

// referProgress takes in a NOTIFY for a REFER.
func (c *phoneCall) referProgress(q *stack.Request) *sip.Response {
	status := leg.ReferStatus(q.Body())
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.referred == "":
		return wire.Respond(q.Request, sip.StatusCallTransactionDoesNotExists, "Subscription Does Not Exist")
	case status < 100:
		return wire.Respond(q.Request, sip.StatusBadRequest, "Bad Status Line")
	case wire.Succeeded(status):
		c.endLocked(csta.Transferred, "", c.referred)
	case status >= 300:
		c.b.Logger.Info("call_transfer_failed", "user", c.info.User, "call", c.info.ID, "status", status)
		c.referred = ""
	}
	return wire.Respond(q.Request, sip.StatusOK, "OK")
}

// join connects the other parties of this held call and of an active one, and releases the line's phone. This call
// then carries their signaling.
func (c *phoneCall) join(active *phoneCall) error {
	desk, far := c.sides()
	_, consulted := active.sides()
	if status := c.bridge(consulted, far); !wire.Succeeded(status) {
		if activeDesk, _ := active.sides(); active.state().State == csta.Connected {
			active.bridge(activeDesk, consulted) // restores the audio if it can
		}
		return fault.New(fault.NotAllowed, "callcontrol", "", "the parties could not be connected: SIP status "+strconv.Itoa(status))
	}
	target := active.state().Peer
	active.mu.Lock()
	active.far = nil
	active.mu.Unlock()
	c.adopt(consulted, &c.desk)
	c.mu.Lock()
	c.parked = false
	c.report(csta.Transferred, "", target)
	ended := c.ended
	c.mu.Unlock()
	active.end(csta.Transferred, "", target)
	c.b.background(desk.HangUp)
	if ended {
		c.b.background(consulted.HangUp)
	}
	limit := time.AfterFunc(maxJoinedTime, func() { c.end(csta.Cleared, csta.CauseCleared, "") })
	context.AfterFunc(c.ctx, func() { limit.Stop() })
	return nil
}
