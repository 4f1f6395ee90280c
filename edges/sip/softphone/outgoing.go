package softphone

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/model/softphone"
	"muster/internal/sip/csta"
)

const maxRedirects = 5

// Start implements softphone.Gateway. The number is dialed when the client has described its media.
func (g *Gateway) Start(info softphone.Call, renegotiates bool) *softphone.Reason {
	if trunkSetting(g.Live) == "" {
		return softphone.Unavailable.With("No SIP trunk is configured. Ask your administrator.")
	}
	c, refusal := g.newCall(info, "", setupTimeout)
	if refusal != nil {
		return refusal
	}
	defer c.mu.Unlock()
	defer c.release()
	c.renegotiates = renegotiates
	g.sw.Signal(info, softphone.Proceed, nil)
	return nil
}

// initiated takes the client's session-initiate, which it may repeat. The caller holds c.mu.
func (c *call) initiated(jingle []byte) {
	if c.info.Stage == softphone.Proposed {
		c.info.Stage, c.deadline = softphone.Initiated, time.Now().Add(outgoingRing)
		c.g.background(func() { c.dial(jingle) })
	}
}

// trunkFlows returns the trunks that a call tries. Its media keys are for either TLS or no encryption, not both.
func (g *Gateway) trunkFlows(ctx context.Context) []stack.Flow { return g.flowsOf(ctx, &g.trunks) }

// flowsOf orders the trunks by the failures that t has seen.
func (g *Gateway) flowsOf(ctx context.Context, t *stack.Trunks) []stack.Flow {
	all := t.Flows(ctx, trunkSetting(g.Live), g.Live.Bool(stack.SetGatewayTLS))
	return withoutDowngrade(all)
}

func withoutDowngrade(all []stack.Flow) []stack.Flow {
	if secure := slices.DeleteFunc(slices.Clone(all), func(f stack.Flow) bool { return f.Transport != "TLS" }); len(secure) > 0 {
		return secure
	}
	return all
}

// dial opens the media and calls the number, following redirects that the policy allows.
func (c *call) dial(jingle []byte) {
	if !c.acquire(c.ctx) {
		return
	}
	defer c.release()
	trunks := c.g.trunkFlows(c.ctx)
	if len(trunks) == 0 || !c.prepareAudio(trunks[0], jingle) {
		c.end(softphone.Unavailable)
		return
	}
	for range maxRedirects + 1 {
		res := c.ring(trunks)
		switch {
		case res != nil && res.IsSuccess():
			c.answered(res)
			return
		case res == nil || !res.IsRedirection():
			c.g.Logger.Debug("softphone_call_unanswered", "user", c.state().User, "status", leg.Status(res))
			c.end(reasonOf(leg.Status(res)))
			return
		case !c.redirected(res):
			return
		}
	}
	c.end(reasonOf(sip.StatusLoopDetected))
}

func (c *call) prepareAudio(trunk stack.Flow, jingle []byte) bool {
	audio, err := c.g.openAudio(c.ctx, trunk, c.end)
	if err != nil {
		return false
	}
	if !c.locked(func() {
		if c.audio = audio; !c.renegotiates {
			audio.FixCodec()
		}
		if err := audio.SetClient(jingle); err != nil {
			c.incompatible(err)
		}
	}) {
		audio.Close()
	}
	return c.ctx.Err() == nil
}

// ring sends the INVITE to the first trunk that accepts it, and returns its final response; nil if there is none.
func (c *call) ring(trunks []stack.Flow) *sip.Response {
	info := c.state()
	from := nameAddress(info.Name, c.g.lineURI(c.g.callingNumber(info)))
	last := c.g.trunks.Failover(trunks, func(trunk stack.Flow, timeout time.Duration) stack.Attempt {
		in := leg.Invite{Headers: append(inviteHeaders(), "P-Asserted-Identity", from), Timeout: timeout, Progress: c.progressed}
		if info.Emergency { // that caller must soon be told to use a phone
			in.Timeout = stack.TrunkTimeout
		}
		l := c.g.legs.New(c.run, dialog.Start(from, "<"+leg.NumberURI(info.Number, trunk)+">"), trunk)
		l.Trunks = trunks
		in.Sending = func(r *sip.Request) { c.locked(func() { c.invite = r.Via().Value(); c.save() }) }
		if !c.locked(func() { c.adopt(l); in.Offer = c.audio.OfferTrunk() }) {
			return stack.Attempt{Stop: true}
		}
		res := l.Invite(c.ctx, in)
		c.g.noteRouting(trunk, info.Number, leg.Status(res), l.Progressed())
		if res != nil && !res.IsSuccess() {
			l.Forget()
		}
		return stack.Attempt{Response: res, Stop: c.ctx.Err() != nil, Progress: l.Progressed()}
	})
	if last.Failed() {
		return nil
	}
	return last.Response
}

func (g *Gateway) lineURI(line string) string {
	return "sip:" + csta.EscapeNumber(line) + "@" + g.host.Domain()
}

var quoting = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func nameAddress(name, uri string) string {
	if name = cleanName(name); name == "" {
		return "<" + uri + ">"
	}
	return `"` + quoting.Replace(name) + `" <` + uri + ">"
}

// progressed passes on ringing and early media (RFC 3960).
func (c *call) progressed(res *sip.Response) {
	c.read(res, func(sdp []byte) {
		c.peer = wire.Source(res).Addr()
		if res.StatusCode == sip.StatusRinging {
			c.ringback = true
			c.g.sw.Signal(c.info, softphone.Ringing, nil)
		}
		if sdp != nil && c.audio.SetTrunkAnswer(c.unlessRepeated(sdp), false) == nil { // the final answer may be usable
			c.earlyAnswer = sdp
			if len(c.forks) < leg.MaxForks {
				c.forks[wire.Tag(wire.Header(res, "To"))] = sdp
			}
			c.playEarlyMedia()
			c.mediaChanged()
		}
	})
}

// playEarlyMedia makes the client play the trunk's audio instead of a ringback tone. The caller holds c.mu.
func (c *call) playEarlyMedia() {
	if c.hasContent && c.ringback {
		c.g.sw.Signal(c.info, softphone.ResumeEarly, nil)
	}
	c.ringback = false
	c.describe(softphone.AcceptEarly)
}

// unlessRepeated returns nil for a copy of the early answer, which must not undo an UPDATE. The caller holds c.mu.
func (c *call) unlessRepeated(answer []byte) []byte {
	if bytes.Equal(answer, c.earlyAnswer) {
		return nil
	}
	return answer
}

// describe sends our media description unless the client has it. The caller holds c.mu.
func (c *call) describe(a softphone.Action) {
	if !c.hasContent {
		c.hasContent = true
		c.g.sw.Signal(c.info, a, c.audio.ClientContent())
	}
}

func (c *call) answered(res *sip.Response) {
	c.mu.Lock()
	l := c.leg
	c.confirmed, c.timer, c.renewed = true, leg.GrantedTimer(res), time.Now()
	c.peer = wire.Source(res).Addr()
	c.mu.Unlock()
	l.Ack(nil)
	c.read(res, func(sdp []byte) {
		if sdp == nil { // it confirms its own dialog's answer, which need not be the last one
			sdp = c.forks[wire.Tag(wire.Header(res, "To"))]
		}
		if err := c.audio.SetTrunkAnswer(c.unlessRepeated(sdp), true); err != nil {
			c.incompatible(err)
			return
		}
		if c.info.Stage = softphone.Answered; c.hasContent {
			c.g.sw.Signal(c.info, softphone.Answer, nil)
		}
		c.describe(softphone.Accept)
		c.mediaChanged()
		c.save()
	})
}

// redirected takes the number of a 3xx response, and ends the call if the user may not dial it. The host is ignored, so
// that calls only go to the configured trunks.
func (c *call) redirected(res *sip.Response) bool {
	_, uri := splitNameAddress(wire.Header(res, "Contact")) // the first
	number, _ := csta.ParseNumber(uri)
	c.locked(func() { c.changeParty(softphone.Caller{Number: number}, softphone.Redirected) })
	if !c.state().AwaitRecord(c.ctx, recordTimeout) {
		c.end(notRecorded)
	}
	return c.ctx.Err() == nil
}

// reasonOf returns the meaning of a final status for the caller; 0 stands for no response.
func reasonOf(status int) softphone.Reason {
	switch status {
	case sip.StatusBusyHere, sip.StatusGlobalBusyEverywhere:
		return softphone.Busy
	case sip.StatusGlobalDecline:
		return softphone.Declined
	case sip.StatusRequestTimeout, sip.StatusTemporarilyUnavailable, sip.StatusRequestTerminated:
		return softphone.NoAnswer
	case sip.StatusNotFound, sip.StatusGone, sip.StatusAddressIncomplete, sip.StatusAmbiguous, sip.StatusGlobalDoesNotExistAnywhere:
		return softphone.InvalidNumber
	case sip.StatusForbidden:
		return *softphone.NotAllowed.With("The phone system does not allow calls to this number.")
	case sip.StatusUnsupportedMediaType, sip.StatusNotAcceptableHere, sip.StatusGlobalNotAcceptable:
		return softphone.Incompatible
	case 0:
		return softphone.Unavailable
	}
	return *softphone.Unavailable.With("The phone system rejected the call with SIP status " + strconv.Itoa(status) + ".")
}

// inviteHeaders leaves the session interval to the peer, so that it cannot be rejected as too short.
func inviteHeaders() []string {
	return []string{"Allow", allow, "Supported", wire.TimerExtension + ", " + wire.ReliableExtension}
}
