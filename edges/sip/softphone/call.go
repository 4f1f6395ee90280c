package softphone

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/internal/fault"
	"muster/internal/model/softphone"
	"muster/internal/sip/media"
)

const (
	setupTimeout   = 30 * time.Second  // for a client to start or accept the Jingle session
	incomingRing   = time.Minute       // the PBX usually forwards the call earlier
	outgoingRing   = 140 * time.Second // with setupTimeout, less than the limit of feature/telephony/calls
	trunkSilence   = 5 * time.Minute   // without RTP or RTCP; a voicemail system sends none while it records
	recordTimeout  = 30 * time.Second  // for the compliance record of a new party; outlasts a failover
	reviewInterval = 5 * time.Second
)

// call joins a Jingle session and a SIP dialog. No method blocks while it holds mu.
type call struct {
	g          *Gateway
	run        leg.Sender
	trunkGrant string          // by which the trunk of an incoming call is trusted
	ctx        context.Context // ends with the call
	cancel     context.CancelFunc
	turn       chan struct{} // held during an INVITE transaction or an offer/answer exchange
	woken      chan struct{}
	accepted   chan struct{} // closed when a client has accepted an incoming call
	gone       chan struct{} // closed when the dialog has ended

	mu           sync.Mutex
	info         softphone.Call
	ended        *softphone.Reason
	deadline     time.Time // for the next step until the call is answered
	renegotiates bool      // the client can change the codec
	audio        Media
	hasContent   bool // the client has our media description

	leg       *leg.Leg
	confirmed bool       // the initial INVITE has succeeded
	invite    string     // Via of our initial INVITE
	peer      netip.Addr // that has responded to it
	timer     leg.SessionTimer
	renewed   time.Time

	forks       map[string][]byte // the last SDP answer of each early dialog, by the trunk's tag
	earlyAnswer []byte            // the trunk's last SDP answer before the call was answered
	ringback    bool              // the client has been told of ringing since then
	identified  uint32            // CSeq of the last request that asserted an identity
	shown       softphone.Display // the party as the client knows it
	unrecorded  int               // parties whose compliance records are not committed yet

	held, wantsHold, heldByPeer bool
	transfer                    *transfer // nil unless one is in progress
}

// newCall counts a call against the limits and starts its supervision. The caller holds its turn and its lock.
func (g *Gateway) newCall(info softphone.Call, trunkGrant string, timeout time.Duration) (*call, *softphone.Reason) {
	g.mu.Lock()
	defer g.mu.Unlock()
	run := g.host.Sender()
	if run == nil || g.stopping.Load() || g.calls[info.Key()] != nil {
		return nil, &softphone.Unavailable
	}
	if refusal := g.sw.Open(info); refusal != nil {
		return nil, refusal
	}
	c := &call{g: g, run: run, trunkGrant: trunkGrant, info: info, deadline: time.Now().Add(timeout),
		turn: make(chan struct{}, 1), woken: make(chan struct{}, 1), accepted: make(chan struct{}), gone: make(chan struct{})}
	c.shown = info.Peer.Display()
	c.ctx, c.cancel = context.WithCancel(run.Context())
	c.turn <- struct{}{}
	c.mu.Lock()
	g.calls[info.Key()] = c
	g.background(c.supervise)
	return c, nil
}

func (c *call) state() softphone.Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.info
}

// locked runs fn unless the call has ended, and reports whether it did.
func (c *call) locked(fn func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended != nil {
		return false
	}
	fn()
	return true
}

func (c *call) acquire(ctx context.Context) bool {
	select {
	case c.turn <- struct{}{}:
		return true
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
	return false
}

func (c *call) release() { <-c.turn }

func (c *call) wake() {
	select {
	case c.woken <- struct{}{}:
	default: // already due
	}
}

// supervise applies the timeouts and the policy until the call ends, and then ends its dialog.
func (c *call) supervise() {
	defer c.cleanUp()
	tick := time.NewTicker(reviewInterval)
	defer tick.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-tick.C:
		case <-c.woken:
		}
		if why := c.g.sw.Review(c.state()); why != nil {
			c.end(*why)
		}
		c.locked(c.checkTimers)
	}
}

func (c *call) checkTimers() {
	switch now := time.Now(); {
	case c.info.Stage != softphone.Answered:
		if !now.Before(c.deadline) {
			c.endLocked(softphone.NoAnswer, false)
		}
	case c.transfer != nil && !now.Before(c.transfer.deadline):
		c.transferFailed(0)
	case !c.confirmed || now.Before(c.timer.Due(c.renewed)):
	case c.timer.ByPeer:
		c.endLocked(dialogLost, false)
	default:
		c.renewed = now
		c.g.background(c.refresh)
	}
}

func (c *call) cleanUp() {
	c.end(softphone.ServerStopped) // the edge has stopped, or supervise has panicked
	c.turn <- struct{}{}           // the INVITE in progress returns, because c.ctx has ended
	c.mu.Lock()
	l, confirmed, key := c.leg, c.confirmed, c.info.Key()
	c.mu.Unlock()
	if confirmed {
		l.Drop()
	}
	if l != nil {
		select {
		case <-l.Gone:
		case <-c.run.Context().Done():
		case <-time.After(64 * sip.T1):
		}
		l.Forget()
	}
	c.g.mu.Lock()
	delete(c.g.calls, key)
	c.g.mu.Unlock()
	close(c.gone)
}

func (c *call) end(why softphone.Reason) { c.locked(func() { c.endLocked(why, false) }) }

func (c *call) endLocked(why softphone.Reason, byClient bool) {
	if c.ended != nil {
		return
	}
	c.ended = &why
	c.cancel()
	if c.audio != nil {
		c.audio.Close()
	}
	c.g.sw.End(c.info, why, byClient)
}

// incompatible ends a call because a media description was refused. The caller holds c.mu.
func (c *call) incompatible(err error) {
	c.g.Logger.Info("softphone_media_incompatible", "user", c.info.User, "error", err)
	c.endLocked(*softphone.Incompatible.With("The audio could not be negotiated: " + fault.Public(err) + "."), false)
}

// openAudio opens the media of a call over a trunk. failed receives why it has ended.
func (g *Gateway) openAudio(ctx context.Context, trunk stack.Flow, failed func(softphone.Reason)) (audio Media, err error) {
	o, err := g.mediaOptions(ctx, g.Live, trunk)
	o.Failed = func(err error) {
		g.Logger.Info("softphone_media_failed", "error", err)
		if errors.Is(err, media.ErrCodecMismatch) {
			failed(softphone.Incompatible)
		} else {
			failed(softphone.MediaFailed)
		}
	}
	if err == nil {
		audio, err = g.openMedia(o)
	}
	if err != nil {
		g.mediaFailure.Store(&failure{fault.Public(err), time.Now()})
		return nil, err
	}
	g.mediaFailure.Store(nil)
	return audio, nil
}

// mediaChanged tells the client what an offer/answer exchange with the trunk has changed. The caller holds c.mu.
func (c *call) mediaChanged() {
	if !c.hasContent {
		return
	}
	if content := c.audio.ClientUpdate(); content != nil {
		c.g.sw.Signal(c.info, softphone.ChangeCodec, content)
	}
	if held := c.audio.HeldByTrunk(); held != c.heldByPeer && c.info.Stage == softphone.Answered {
		c.heldByPeer = held
		c.g.sw.Signal(c.info, map[bool]softphone.Action{true: softphone.Hold, false: softphone.Unhold}[held], nil)
	}
}

// requested handles an action of one of the user's clients.
func (c *call) requested(r softphone.Request) {
	if !c.locked(func() { c.handle(r) }) {
		r.Reply(&softphone.UnknownCall)
	}
}

func (c *call) handle(r softphone.Request) {
	untaken, stage := c.info.Client.IsZero(), c.info.Stage
	switch {
	case r.Action == softphone.Ping && stage != softphone.Proposed: // possibly from the client's new session
		c.info.Client = r.From
		c.save()
		r.Reply(nil)
	case r.Action == softphone.Proceed && untaken && r.From.Resource != "":
		r.Reply(nil)
		c.taken(r)
	case r.Action == softphone.Bounce && (r.From == c.info.Client || untaken && r.From == c.info.User):
		r.Reply(nil)
		c.endLocked(softphone.NoAnswer, false)
	case r.From != c.info.Client && !(untaken && r.Action == softphone.HangUp):
		r.Reply(&softphone.UnknownCall)
	case r.Action == softphone.HangUp:
		r.Reply(nil)
		if r.Reason.Condition = cmp.Or(r.Reason.Condition, "success"); stage != softphone.Answered && r.Reason == softphone.Success {
			r.Reason = softphone.Cancelled
		}
		c.endLocked(r.Reason, true)
	case r.Action == softphone.Initiate && !c.info.Incoming:
		r.Reply(nil)
		c.initiated(r.Jingle)
	case r.Action == softphone.Accept && c.info.Incoming:
		r.Reply(nil)
		c.acceptedByClient(r.Jingle)
	case r.Action == softphone.Inform:
		r.Reply(nil)
	case stage != softphone.Answered:
		r.Reply(&softphone.OutOfOrder)
	case r.Action == softphone.Hold, r.Action == softphone.Unhold:
		c.wantsHold = r.Action == softphone.Hold
		c.g.background(func() { r.Reply(c.hold()) })
	case r.Action == softphone.Transfer:
		c.startTransfer(r)
	default:
		r.Reply(&softphone.OutOfOrder)
	}
}
