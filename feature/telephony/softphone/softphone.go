// Package softphone lets users call phone numbers from Jingle clients, and be called on their lines. It has the policy
// and the Jingle side; a softphone.Gateway has the SIP side and the media.
//
// Callers: cmd/internal/modules lists it; the SIP edge is its gateway. A number is the remote JID
// NUMBER@softphone.DOMAIN, so its stanzas take the path of any other call: feature/telephony/calls sets presence, applies
// do-not-disturb and records the call, and proposals are archived and pushed.
//
// Invariants: only local users reach the gateway; every number that is dialed has passed Place, and every later party
// Admit; a call belongs to one node, and another node ends it if that one fails.
//
// Scenario tests are in cmd/internal/scenarios/softphone_test.go.
package softphone

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"muster/auth/names"
	"muster/feature/records/capture"
	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/router"
	"muster/router/stanza"
)

const subdomain = softphone.Subdomain

// Queue is the path of stanzas to and from remote JIDs. feature/federation/remote documents its methods.
type Queue interface {
	Register(router.Transport)
	Receive(ctx context.Context, ps []*stanza.Packet, again bool) (int, error)
}

// Feature is the softphone on one node.
type Feature struct {
	r       *router.Router
	queue   Queue
	gateway softphone.Gateway // nil: this node has none
	running context.Context   // ends when the router stops

	callsEnabled func() bool

	aliases  names.Index
	recorder *capture.Recorder

	toGateway, toClients lanes
	toRecord             lanes
	recording            sync.Map // the channel of each record in toRecord, by the resource of its row
	calls                directory
	rules                atomic.Pointer[rules]
	count                counters
}

var _ softphone.Switch = (*Feature)(nil)

// New returns the feature. Call it before other transports register, so that federation does not claim its domains.
// callsEnabled reports whether Jingle calls are allowed at all.
func New(queue Queue, callsEnabled func() bool) *Feature {
	f := &Feature{queue: queue, callsEnabled: callsEnabled, calls: directory{own: map[softphone.Key]bool{}}}
	queue.Register(router.Transport{Name: softphone.Transport, Serves: f.serves, Domains: f.domains, Send: f.fromClient})
	return f
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	running, stop := context.WithCancel(context.Background())
	f.r, f.running = reg.Router(), running
	reg.OnStop(func(context.Context) { stop() })
	f.toGateway.guard, f.toClients.guard = f.guard, f.guard
	f.toRecord.guard = f.guard
	f.r.Soft().OnChange(f.rowChanged)
	reg.OnRehome(f.findInherited)
	reg.OnRehome(f.commitInherited)
	reg.OnCallNode(rpcStart, f.serveStart)
	reg.OnCallNode(rpcStanza, f.serveStanza)
	reg.OnCallNode(rpcAbort, f.serveAbort)
	reg.OnCallNode(rpcStatus, f.serveStatus)
	return nil
}

func (f *Feature) guard(fn func()) { f.r.Guard("softphone", fn) }

// UseGateway implements softphone.Switch.
func (f *Feature) UseGateway(g softphone.Gateway) { f.gateway = g }

// SoftphoneEnabled implements softphone.Switch.
func (f *Feature) SoftphoneEnabled() bool { return f.r != nil && f.r.Live().Bool(setEnabled) }

// serves stays true for a moment after the softphone is turned off, so that clients learn why their calls have ended.
func (f *Feature) serves(domain string) bool {
	parent, ok := strings.CutPrefix(domain, subdomain)
	return ok && f.r != nil && f.r.IsLocalDomain(parent) && (f.SoftphoneEnabled() || f.calls.recentlyUsed())
}

func (f *Feature) domains() (all []string) {
	if f.SoftphoneEnabled() {
		for _, d := range f.r.IMDomains() {
			all = append(all, subdomain+d)
		}
	}
	return all
}

// numberJID returns the JID by which a user knows a number; the gateway's domain for "".
func numberJID(user jid.JID, number string) jid.JID {
	return jid.JID{Local: number, Domain: subdomain + user.Domain}
}
