package callcontrol

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/sip/csta"
)

// ringing is the state of an incoming call while the line's phone rings.
type ringing struct {
	talk     bool               // the phone answers on a NOTIFY with Event: talk
	restart  context.CancelFunc // cancels the INVITE, to send one that asks for auto-answer; nil once that is done
	accepted bool               // the phone has answered
}

// incomingCall handles a trunk's call to a line: it forwards or rejects it, or rings the line's phone.
func (b *Backend) incomingCall(q *stack.Request) (*sip.Response, func()) {
	if res := leg.UnusableOffer(q); res != nil {
		return res, nil
	}
	hops := uint32(70)
	if h := q.MaxForwards(); h != nil {
		hops = min(h.Val(), hops)
	}
	route, err := b.sw.RouteCall(q.Recipient.String())
	line := route.Line
	caller, _ := csta.ParseNumber("tel:" + q.From().Address.User)
	if hops == 0 {
		return wire.Respond(q.Request, sip.StatusTooManyHops, "Too Many Hops"), nil
	}
	if b.ringsLine(line, caller) {
		return wire.With(wire.Respond(q.Request, sip.StatusLoopDetected, "Loop Detected"), "Warning", `399 muster "the call to the desk phone was routed back; see callcontrol.line_prefix"`), nil
	}
	switch {
	case fault.Is(err, fault.Conflict), err == nil && route.Forward == "" && route.DoNotDisturb:
		return wire.Respond(q.Request, sip.StatusBusyHere, "Busy Here"), nil
	case err != nil:
		return wire.Refuse(q.Request, err), nil
	case route.Forward != "":
		return b.redirect(wire.Respond(q.Request, sip.StatusMovedTemporarily, "Moved Temporarily"), q, line, route.Forward, "unconditional"), nil
	}
	if _, err := stack.FlowOf(q); err != nil {
		return wire.Refuse(q.Request, err), nil
	}
	c, err := b.newCall(csta.Call{ID: route.CallID, User: route.User, Line: line, Peer: caller, Incoming: true})
	if err != nil {
		return wire.Refuse(q.Request, fault.New(fault.Unavailable, "callcontrol", line, fault.Public(err))), nil
	}
	far, _ := b.incomingLeg(c.run, q) // its Contact is valid
	c.adopt(far, &c.far)
	return wire.Respond(q.Request, sip.StatusTrying, "Trying"), func() { c.offer(far, q, hops-1) }
}

// ringsLine reports whether this node is ringing a line's phone for that caller.
func (b *Backend) ringsLine(line, caller string) bool {
	b.mu.Lock()
	calls := make([]*phoneCall, 0, len(b.all))
	for _, c := range b.all {
		calls = append(calls, c)
	}
	b.mu.Unlock()
	for _, c := range calls {
		if now := c.state(); now.Line == line && now.Peer == caller && (now.State == csta.Initiated || now.State == "") {
			return true
		}
	}
	return false
}

// redirect completes a 302 response with a number at the trunk, and the reason (RFC 5806).
func (b *Backend) redirect(res *sip.Response, q *stack.Request, line, number, reason string) *sip.Response {
	trunk := stack.Flow{Transport: q.Transport(), Source: q.Peer.String()}
	if all := b.trunkFlows(context.Background()); len(all) > 0 {
		trunk = all[0]
	}
	var diversions strings.Builder
	diversions.WriteString("<" + b.callerURI(line) + ">;reason=" + reason)
	for _, earlier := range q.GetHeaders("Diversion") {
		diversions.WriteString(", " + earlier.Value())
	}
	return wire.With(wire.With(res, "Contact", "<"+leg.DialURI(number, trunk)+">"), "Diversion", diversions.String())
}

// caller returns the From value that presents an incoming call to the phone: the caller's name, and number or URI.
func (c *phoneCall) caller(q *stack.Request) string {
	from := sip.FromHeader{DisplayName: q.From().DisplayName, Address: q.From().Address}
	if number := c.state().Peer; number != "" {
		from.Address, _ = wire.HeaderURI("<" + c.b.callerURI(number) + ">")
	}
	return from.Value()
}

// callerHeaders returns the names and values of the headers that identify a caller and the call's earlier destinations.
// Privacy goes with them, so that the PBX still withholds a restricted identity (RFC 3325).
func callerHeaders(q *stack.Request) (headers []string) {
	for _, name := range []string{"P-Asserted-Identity", "Remote-Party-ID", "Privacy", "Diversion", "History-Info"} {
		for _, h := range q.GetHeaders(name) {
			headers = append(headers, name, h.Value())
		}
	}
	return headers
}

// offer rings the line's phone for an incoming call, and sends the caller the final response.
func (c *phoneCall) offer(far *callLeg, q *stack.Request, hops uint32) {
	cancelled := func(*sip.Request) { c.b.background(func() { c.end(csta.Cleared, csta.CauseCancelled, "") }) }
	if !q.Tx.OnCancel(cancelled) {
		cancelled(nil)
	}
	offer := far.described(q.Body())
	ctx, restart := context.WithCancel(c.ctx)
	defer restart()
	in := outgoingInvite{offer: offer, from: c.caller(q), headers: append(callerHeaders(q), "Max-Forwards", strconv.Itoa(int(hops))), progress: func(res *sip.Response) {
		c.mu.Lock()
		c.ringing.talk = wire.Lists(res, "Allow-Events", "talk")
		c.mu.Unlock()
		c.advance(csta.Alerting)
		_ = q.Tx.Respond(far.Response(q, sip.StatusRinging, "Ringing")) // the final response follows
	}}
	c.mu.Lock()
	c.ringing.restart = restart
	c.mu.Unlock()
	desk, status := c.ring(ctx, true, in)
	if !wire.Succeeded(status) && desk != nil && ctx.Err() != nil && c.ctx.Err() == nil {
		select { // a phone with one call appearance is busy until the first INVITE has ended
		case <-desk.Gone:
		case <-time.After(stack.TrunkTimeout):
		}
		in.headers = append(in.headers, c.autoAnswer()...)
		desk, status = c.ring(c.ctx, true, in)
	}
	c.mu.Lock()
	accepted := wire.Succeeded(status) && !c.ended
	c.ringing = ringing{accepted: accepted}
	c.mu.Unlock()
	if !accepted || !c.acquire(c.ctx) {
		c.reject(far, q, status)
		return
	}
	defer c.release()
	if offer != nil {
		desk.ack(nil)
	}
	if c.acceptWith(far, q, desk.description()) {
		desk.ack(far.description())
		c.settle(csta.Connected, false)
		close(c.answered)
	}
	if c.ctx.Err() != nil { // it ended before the caller's dialog was confirmed
		far.Drop()
	}
}

// reject sends the final response to an incoming call that was not answered. status is the phone's.
func (c *phoneCall) reject(far *callLeg, q *stack.Request, status int) {
	defer far.Forget()
	c.fail(status)
	res := far.Response(q, sip.StatusTemporarilyUnavailable, "Temporarily Unavailable")
	switch now := c.state(); {
	case now.State == csta.Diverted:
		res = c.b.redirect(far.Response(q, sip.StatusMovedTemporarily, "Moved Temporarily"), q, now.Line, now.Target, "deflection")
	case now.Cause == csta.CauseBusy, now.Cause == csta.CauseCleared:
		res = far.Response(q, sip.StatusBusyHere, "Busy Here")
	}
	_ = q.Tx.Respond(res) // fails if the caller has cancelled
}

// alerting reports whether an incoming call is ringing. The caller holds c.mu.
func (c *phoneCall) alerting() bool {
	return c.info.Incoming && c.info.State == csta.Alerting && !c.ringing.accepted
}

// autoAnswerTimeout is how long AnswerCall waits for the phone. The call continues to ring afterwards.
const autoAnswerTimeout = 10 * time.Second

var errNotAnswered = fault.New(fault.NotAllowed, "callcontrol", "", "the phone did not answer automatically and is still ringing; answer the call on the phone")

// answer asks the ringing phone to answer. It succeeds only when the call is connected.
func (c *phoneCall) answer(ctx context.Context) error {
	c.mu.Lock()
	alerting, r, desk := c.alerting(), c.ringing, c.desk
	c.ringing.restart = nil
	c.mu.Unlock()
	switch {
	case !alerting:
		return errCallState
	case r.talk && wire.Succeeded(desk.Send(sip.NOTIFY, "", nil, "Event", "talk", "Subscription-State", "active")):
	case r.restart != nil:
		r.restart()
	default:
		return errNotAnswered
	}
	select {
	case <-c.answered:
	case <-c.ctx.Done():
	case <-ctx.Done():
	case <-time.After(autoAnswerTimeout):
	}
	select {
	case <-c.answered:
		return nil
	default:
	}
	if c.ctx.Err() != nil {
		return errNoCall
	}
	return errNotAnswered
}

// deflect redirects a ringing call.
func (c *phoneCall) deflect(number string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.alerting() {
		return errCallState
	}
	c.endLocked(csta.Diverted, "", number)
	return nil
}
