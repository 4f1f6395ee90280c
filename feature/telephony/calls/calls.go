// Package calls follows the Jingle signaling of audio and video calls. It applies the administrator's switches and
// do-not-disturb, sets the presence "On the phone" and records each call for compliance. It never sees media.
//
// A stanza is observed once, where it enters the cluster or at the MUC room that relays it (observe.go), and becomes
// an event in the message log. One job derives everything else from the replicated rows (supervise.go), so no node
// holds state that a failover could lose.
//
// Invariant: only a user's own session-initiate or session-accept can show that user as on the phone.
//
// Scenario tests are in cmd/internal/scenarios/jingle_calls_test.go.
package calls

import (
	"context"
	"sync/atomic"
	"time"

	"muster/feature/records/capture"
	"muster/feature/telephony/calls/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
)

// Presence is the composed presence.
type Presence interface {
	DoNotDisturb(u jid.JID) bool
	SetCall(ctx context.Context, u jid.JID, since time.Time) error
}

// Feature is the server's side of calls.
type Feature struct {
	r        *router.Router
	presence Presence
	peers    Peers
	recorder *capture.Recorder
	running  context.Context // ends when the router stops
	retries  atomic.Int64    // events that are being retried

	answered, unanswered, refused, silenced, lost atomic.Uint64
}

// New returns the feature.
func New(presence Presence) *Feature { return &Feature{presence: presence} }

// UseRecorder has calls recorded for compliance. Call it before Setup.
func (f *Feature) UseRecorder(r *capture.Recorder) { f.recorder = r }

// MessageState implements router.MessageStateful.
func (*Feature) MessageState() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	running, stop := context.WithCancel(context.Background())
	f.r, f.running = reg.Router(), running
	reg.OnStop(func(context.Context) { stop() })
	reg.AdvertiseWhile(func() bool { return !f.r.Live().Bool(enabled) }, router.Domain, featureCallsDisabled)
	reg.AdvertiseWhile(func() bool { return !f.r.Live().Bool(screenSharing) }, router.Domain, featureScreenDisabled)
	reg.Pipeline.SenderPolicy.Add(f.refuseSignal)
	reg.Pipeline.Observe.Add(f.observeSignal)
	if f.r.Messages() == nil {
		return nil
	}
	reg.Pipeline.Intercept.Add(f.doNotDisturb)
	reg.Pipeline.Rewrite.Add(f.keepForAccount)
	reg.Pipeline.Sent.Add(f.messageSent)
	reg.OnUnbind(f.sessionEnded)
	reg.OnCall(rpcAttached, router.Immediately(answerAttached))
	reg.OnCall(rpcDeliver, router.Immediately(deliverHangup))
	reg.Schedule((&supervisor{Feature: f}).job())
	return nil
}

// tracking reports whether this node has the message log, which stores calls.
func (f *Feature) tracking() bool {
	return f.r.Messages() != nil
}

// realJID returns a party's JID, which was valid when it was stored.
func realJID(p *state.Party) jid.JID {
	j, _ := jid.Parse(p.Jid)
	return j
}

// shownJID returns the JID by which the other party knows this one.
func shownJID(p *state.Party) jid.JID {
	if p.Occupant == "" {
		return realJID(p)
	}
	j, _ := jid.Parse(p.Occupant)
	return j
}
