package callcontrol

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/sip/csta"
)

// phoneCall is a controlled call: two dialogs that this node joins by exchanging their session descriptions.
type phoneCall struct {
	b        *Backend
	run      leg.Sender
	ctx      context.Context // ends with the call
	cancel   context.CancelFunc
	turn     chan struct{} // held during an offer/answer exchange
	answered chan struct{} // closed when an incoming call is connected

	mu        sync.Mutex
	info      csta.Call
	desk, far *callLeg // to the line's phone and to the other party; nil until they are invited
	parked    bool     // the legs have no audio path: the call is being set up, or held by a command
	referred  string   // the destination of a REFER that is in progress
	ringing   ringing
	ended     bool
	upkeep    *time.Timer
}

func (b *Backend) newCall(info csta.Call) (*phoneCall, error) {
	run := b.host.Sender()
	switch {
	case run == nil || b.host.ListenAddress() == "":
		return nil, errNotListening
	case trunkSetting(b.Live) == "":
		return nil, errNoTrunk
	}
	c := &phoneCall{b: b, run: run, info: info, parked: true, turn: make(chan struct{}, 1), answered: make(chan struct{})}
	c.mu.Lock()
	defer c.mu.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.all) >= maxControlledCalls {
		return nil, fault.New(fault.Overloaded, "callcontrol", "", "this node has reached its limit of calls under remote call control; try again later")
	}
	c.ctx, c.cancel = context.WithCancel(run.Context())
	c.upkeep = time.AfterFunc(csta.ReportInterval, func() { b.host.Guard(c.probe) })
	b.all[info.ID] = c
	return c, nil
}

func (c *phoneCall) state() csta.Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.info
}

func (c *phoneCall) sides() (desk, far *callLeg) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.desk, c.far
}

func (c *phoneCall) legs() []*callLeg {
	desk, far := c.sides()
	return slices.DeleteFunc([]*callLeg{desk, far}, func(l *callLeg) bool { return l == nil })
}

// report changes the call's state, unless it has left the line. The caller holds c.mu, which keeps reports in order.
func (c *phoneCall) report(state csta.State, cause, target string) {
	if !c.info.State.Final() {
		c.info.State, c.info.Cause, c.info.Target = state, cause, target
		c.b.sw.ReportCall(c.info)
	}
}

func (c *phoneCall) advance(state csta.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.info.State != state {
		c.report(state, "", "")
	}
}

// settle records the outcome of an offer/answer exchange.
func (c *phoneCall) settle(state csta.State, parked bool) {
	c.mu.Lock()
	c.parked = parked
	c.mu.Unlock()
	c.advance(state)
}

// end reports the final state and ends both dialogs. It does not block.
func (c *phoneCall) end(state csta.State, cause, target string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(state, cause, target)
}

func (c *phoneCall) endLocked(state csta.State, cause, target string) {
	if c.ended {
		return
	}
	c.ended = true
	c.report(state, cause, target)
	c.upkeep.Stop()
	c.cancel()
	for _, l := range []*callLeg{c.desk, c.far} {
		if l != nil {
			c.b.background(l.HangUp)
		}
	}
	c.b.mu.Lock()
	defer c.b.mu.Unlock()
	delete(c.b.all, c.info.ID)
}

// probe ends a call whose BYE was lost, and renews the report of any other.
func (c *phoneCall) probe() {
	if state := c.state().State; state == csta.Connected || state == csta.Held || state == csta.Transferred {
		for _, l := range c.legs() {
			switch l.Send(sip.OPTIONS, "", nil) {
			case sip.StatusCallTransactionDoesNotExists:
				c.end(csta.Cleared, csta.CauseCleared, "")
			case 0, sip.StatusRequestTimeout: // the audio may be intact, so nobody gets a BYE
				for _, l := range c.legs() {
					l.Forget()
				}
				c.end(csta.Cleared, csta.CauseNetwork, "")
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended {
		c.report(c.info.State, "", "")
		c.upkeep.Reset(csta.ReportInterval)
	}
}

// acquire waits for the turn to exchange session descriptions.
func (c *phoneCall) acquire(ctx context.Context) bool {
	select {
	case c.turn <- struct{}{}:
		return true
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
	return false
}

func (c *phoneCall) release() { <-c.turn }

// autoAnswer are the headers that ask a phone to answer by itself: RFC 5373, and the convention that predates it.
func (c *phoneCall) autoAnswer() []string {
	return []string{"Answer-Mode", "Auto", "Call-Info", "<sip:" + c.b.host.Domain() + ">;answer-after=0"}
}

// ring calls the line's phone or the other party through the first trunk that accepts the INVITE. It returns the final
// status; for success, the leg then has a session description.
func (c *phoneCall) ring(ctx context.Context, desk bool, in outgoingInvite) (*callLeg, int) {
	ctx, cancel := context.WithTimeout(ctx, c.b.Live.Duration(setRingTimeout))
	defer cancel()
	info := c.state()
	from, to, slot := info.Line, info.Peer, &c.far
	if desk {
		from, to, slot = info.Peer, c.b.Live.String(setLinePrefix)+info.Line, &c.desk
	} else {
		in.headers = append(in.headers, "P-Asserted-Identity", "<"+c.b.callerURI(from)+">")
	}
	var l *callLeg
	trunks := c.b.trunkFlows(ctx)
	last := c.b.trunks.Failover(trunks, func(trunk stack.Flow, timeout time.Duration) stack.Attempt {
		l = c.b.newLeg(c.run, dialog.Start(cmp.Or(in.from, "<"+c.b.callerURI(from)+">"), "<"+leg.NumberURI(to, trunk)+">"), trunk)
		l.Trunks = trunks
		c.adopt(l, slot)
		in.timeout = timeout
		res := l.invite(ctx, in)
		if res != nil && !res.IsSuccess() {
			l.Forget()
		}
		return stack.Attempt{Response: res, Stop: ctx.Err() != nil, Progress: l.Progressed()}
	})
	switch res := last.Response; {
	case last.Failed():
		return nil, sip.StatusServiceUnavailable
	case res == nil:
		return l, sip.StatusTemporarilyUnavailable
	case res.IsSuccess() && l.description() == nil:
		return l, sip.StatusNotAcceptableHere
	}
	return l, last.Response.StatusCode
}

// adopt makes a dialog one side of the call.
func (c *phoneCall) adopt(l *callLeg, slot **callLeg) {
	c.mu.Lock()
	*slot = l
	c.mu.Unlock()
	l.Serve(func(q *stack.Request) (*sip.Response, func()) { return c.received(l, q) })
}

// fail ends a call that was not answered.
func (c *phoneCall) fail(status int) {
	cause := csta.CauseUnobtainable
	switch status {
	case sip.StatusBusyHere, sip.StatusGlobalBusyEverywhere, sip.StatusGlobalDecline:
		cause = csta.CauseBusy
	case sip.StatusRequestTimeout, sip.StatusTemporarilyUnavailable, sip.StatusRequestTerminated:
		cause = csta.CauseNoAnswer
	case sip.StatusNotAcceptableHere, sip.StatusGlobalNotAcceptable:
		cause = csta.CauseIncompatible
	case 0, sip.StatusServiceUnavailable:
		cause = csta.CauseNetwork
	}
	if c.ctx.Err() == nil {
		info := c.state()
		c.b.Logger.Info("call_failed", "user", info.User, "call", info.ID, "state", info.State, "status", status)
	}
	c.end(csta.Failed, cause, "")
}

// place sets up an outgoing call by flow III of RFC 3725: the line's phone answers first and waits without audio.
func (c *phoneCall) place(autoAnswer bool) {
	var headers []string
	if autoAnswer {
		headers = c.autoAnswer()
	}
	desk, status := c.ring(c.ctx, true, outgoingInvite{headers: headers})
	if !wire.Succeeded(status) {
		c.fail(status)
		return
	}
	desk.ack(desk.description().BlackHole())
	c.advance(csta.Originated)
	far, status := c.ring(c.ctx, false, outgoingInvite{progress: func(*sip.Response) { c.advance(csta.Alerting) }})
	if !wire.Succeeded(status) || !c.acquire(c.ctx) {
		c.fail(status)
		return
	}
	defer c.release()
	if status = c.passOffer(far, desk); !wire.Succeeded(status) {
		c.fail(status)
		return
	}
	c.settle(csta.Connected, false)
}

// passOffer passes the offer in one leg's 2xx response to another leg, and its answer back in the ACK.
func (c *phoneCall) passOffer(from, to *callLeg) (status int) {
	offer := from.description()
	if status = to.reinvite(c.ctx, offer); wire.Succeeded(status) {
		from.ack(to.description())
	} else {
		from.ack(offer.BlackHole())
	}
	return status
}

// refused returns the error for a request that a phone or the PBX rejected, and ends the call if its dialog is lost.
func (c *phoneCall) refused(status int) error {
	if leg.DialogLost(status) {
		c.end(csta.Cleared, csta.CauseCleared, "")
		return errNoCall
	}
	return fault.New(fault.NotAllowed, "callcontrol", "", "the PBX rejected the request with "+strconv.Itoa(status))
}
