package callcontrol

import (
	"context"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
)

const legAllow = "ACK, BYE, CANCEL, INFO, INVITE, NOTIFY, OPTIONS"

// callLeg is a SIP dialog of call control, with the session descriptions that it has exchanged.
type callLeg struct {
	*leg.Leg

	mu              sync.Mutex
	sdp             *sdp.Audio // the peer's last description
	sent            string     // our last description, without its origin
	origin, version uint32
}

func newCallLeg(inner *leg.Leg) *callLeg {
	l := &callLeg{Leg: inner, origin: mathrand.Uint32()}
	l.Accepted, l.Parting = func(body []byte) { l.described(body) }, l.parting
	return l
}

func (b *Backend) newLeg(run leg.Sender, d dialog.Dialog, f stack.Flow) *callLeg {
	return newCallLeg(b.legs.New(run, d, f))
}

// incomingLeg returns the dialog that an INVITE starts. Fault: BadRequest.
func (b *Backend) incomingLeg(run leg.Sender, q *stack.Request) (*callLeg, error) {
	l, err := b.legs.Incoming(run, q)
	if err != nil {
		return nil, err
	}
	return newCallLeg(l), nil
}

// description returns the peer's last session description; nil if it has sent none.
func (l *callLeg) description() *sdp.Audio {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sdp
}

// described records a session description of the peer and returns it; nil if the body is none.
func (l *callLeg) described(body []byte) *sdp.Audio {
	d := sdp.ParseAudio(body)
	if d != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sdp = d
	}
	return d
}

// render returns d as this dialog's next description, with one origin throughout (RFC 3725 section 4.3); nil for nil.
func (l *callLeg) render(d *sdp.Audio) []byte {
	if d == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if text := d.Format(l.sdp); text != l.sent {
		l.sent = text
		l.version++
	}
	return fmt.Appendf(nil, "v=0\r\no=- %d %d IN IP4 0.0.0.0\r\n%s", l.origin, l.version, l.sent)
}

// parting returns the answer to an offer in a 2xx response, for a dialog that is hung up (RFC 3261 section 13.2.2.4).
func (l *callLeg) parting() []byte {
	l.mu.Lock()
	offer, unanswered := l.sdp, l.sent == ""
	l.mu.Unlock()
	if offer == nil || !unanswered {
		return nil
	}
	return l.render(offer.BlackHole())
}

// ack acknowledges the 2xx response to our INVITE, if that is still due. answer may be nil.
func (l *callLeg) ack(answer *sdp.Audio) { l.Ack(func() []byte { return l.render(answer) }) }

// outgoingInvite is a leg.Invite whose offer is not yet rendered for a dialog.
type outgoingInvite struct {
	offer    *sdp.Audio
	from     string // From of an initial INVITE, without a tag; empty: the calling number
	headers  []string
	timeout  time.Duration
	progress func(*sip.Response)
}

func (l *callLeg) invite(ctx context.Context, in outgoingInvite) *sip.Response {
	return l.Invite(ctx, leg.Invite{Offer: l.render(in.offer), Headers: append([]string{"Allow", legAllow}, in.headers...), Timeout: in.timeout, Progress: in.progress})
}

// reinvite returns the status of an INVITE within the dialog; 0 if there was no response.
func (l *callLeg) reinvite(ctx context.Context, offer *sdp.Audio, headers ...string) int {
	return leg.Status(l.Reinvite(ctx, l.render(offer), append([]string{"Allow", legAllow}, headers...)...))
}
