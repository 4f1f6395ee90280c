// Package softphone is the SIP side of the softphone: it joins a client's Jingle session to a dialog on a trunk, with
// the audio passing through this node.
//
// Callers: edges/sip passes it validated requests, and feature/telephony/softphone the actions of clients. Invariants:
// only trusted trunks start calls or change their media; a call that ends for any reason releases its ports and tells
// both parties.
//
// Scenario tests are in cmd/internal/scenarios/softphone_test.go.
package softphone

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges"
	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/model/softphone"
	"muster/internal/sip/csta"
	"muster/internal/sip/media"
	"muster/router"
)

// Media is the audio of one call. media.Call documents its methods.
type Media interface {
	SetClient(jingle []byte) error
	ClientContent() []byte
	ClientUpdate() []byte
	FixCodec()
	OfferTrunk() []byte
	SetTrunkAnswer(sdp []byte, final bool) error
	AnswerTrunk(offer []byte) ([]byte, error)
	Hold(on bool)
	Mute(on bool)
	SuspendTrunk()
	HeldByTrunk() bool
	Close()
}

// OpenMedia opens the audio of a call.
type OpenMedia func(media.Options) (Media, error)

// stopTime bounds the last BYE requests and stanzas of a node that stops.
const stopTime = time.Second

// Gateway has the softphone calls of one node.
type Gateway struct {
	*edges.Node
	host      leg.Host
	legs      *leg.Table
	sw        softphone.Switch // nil: no feature uses it
	bridge    *media.Bridge
	openMedia OpenMedia
	trunks    stack.Trunks
	hostNames hostNames
	untrusted untrustedHosts

	// Contested reports whether remote call control takes the calls to users' lines.
	Contested func() bool

	draining     atomic.Bool
	stopping     atomic.Bool
	mediaFailure atomic.Pointer[failure]   // of the last call
	mailboxes    atomic.Pointer[mailboxes] // nil while the edge is stopped

	mu    sync.Mutex
	calls map[softphone.Key]*call // until their dialogs are gone
}

var _ softphone.Gateway = (*Gateway)(nil)

// Open connects the gateway to the softphone feature. open may be nil for the media bridge.
func (g *Gateway) Open(n *edges.Node, host leg.Host, legs *leg.Table, open OpenMedia) {
	g.Node, g.host, g.legs, g.calls = n, host, legs, map[softphone.Key]*call{}
	if g.bridge, g.openMedia = media.NewBridge(n.Logger), open; open == nil {
		g.openMedia = func(o media.Options) (Media, error) { return g.bridge.Open(o) }
	}
	for _, f := range n.Features {
		if sw, ok := f.(softphone.Switch); ok {
			g.sw = sw
			sw.UseGateway(g)
		}
	}
	n.Router.Registry().OnRevoke(func(router.Revocation) {
		for _, c := range g.all() {
			c.wake()
		}
	})
}

func (g *Gateway) background(fn func()) { go g.host.Guard(fn) }

func (g *Gateway) enabled() bool { return g.sw != nil && g.sw.SoftphoneEnabled() }

func (g *Gateway) listening() bool { return g.host.Sender() != nil && g.host.ListenAddress() != "" }

// Ready implements softphone.Gateway.
func (g *Gateway) Ready() bool { return g.listening() && !g.draining.Load() && !g.stopping.Load() }

// SetDraining makes new calls go to other nodes.
func (g *Gateway) SetDraining(on bool) { g.draining.Store(on) }

// Calls returns the number of calls on this node.
func (g *Gateway) Calls() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.calls)
}

func (g *Gateway) all() []*call {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Values(g.calls))
}

// Route returns the handler of a request that starts a softphone call or reports voice messages; nil for any other.
// taken: call control has a handler for it. It yields its calls only to softphone.line_prefix.
func (g *Gateway) Route(q *stack.Request, taken bool) stack.Handler {
	if !g.enabled() {
		return nil
	}

	offer, invites := invitesToCall(q.Request)
	g.noteUntrusted(q, invites)

	within, event := q.To().Params.Has("tag"), wire.Token(q, "Event")
	isCall := q.Trusted && invites
	switch line, prefixed := g.lineOf(q.Recipient.User); {
	case q.Method == sip.NOTIFY && event == "message-summary":
		return g.voicemailNotified
	case within && !taken && (isCall && len(q.Body()) > 0 || q.Method == sip.UPDATE || q.Method == sip.PRACK || q.Method == sip.NOTIFY && event == "refer"):
		return func(q *stack.Request) (*sip.Response, func()) { return dialog.Unknown(q.Request), nil }
	case !within && isCall && line != "" && (prefixed || !g.Contested()):
		return func(q *stack.Request) (*sip.Response, func()) { return g.incoming(q, line, offer) }
	}
	return nil
}

// invitesToCall reports whether a request is an INVITE that offers audio, or leaves the offer to this node.
func invitesToCall(r *sip.Request) (offer []byte, ok bool) {
	if r.Method != sip.INVITE || wire.Token(r, "Content-Type") == csta.ContentType {
		return nil, false
	}

	offer, ok = sdpOf(r)
	return offer, ok && (offer == nil || media.DescribesAudio(offer))
}

// Receive implements softphone.Gateway.
func (g *Gateway) Receive(r softphone.Request) {
	g.mu.Lock()
	c := g.calls[r.Key]
	g.mu.Unlock()
	if c == nil {
		r.Reply(&softphone.UnknownCall)
		return
	}
	c.requested(r)
}

// EndRevoked ends the incoming calls of trunks that are no longer trusted.
func (g *Gateway) EndRevoked(revoked func(grant string) bool) {
	for _, c := range g.all() {
		if c.trunkGrant != "" && revoked(c.trunkGrant) {
			c.end(softphone.Revoked)
		}
	}
}

// Stop ends all calls, because their audio passes through this node. done must be called when the listeners are closed.
func (g *Gateway) Stop() (done func()) {
	if subscriptions := g.mailboxes.Swap(nil); subscriptions != nil {
		subscriptions.agenda.Stop()
	}

	g.stopping.Store(true)
	all := g.all()
	for _, c := range all {
		c.end(softphone.ServerStopped)
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	for _, c := range all {
		select {
		case <-c.gone:
		case <-ctx.Done():
		}
	}
	if len(all) > 0 {
		g.sw.Flush(ctx)
	}
	return func() { g.stopping.Store(false) }
}
