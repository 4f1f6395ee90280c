// Package callcontrol lets users control their desk phones: through CSTA sessions (remote call control), an ad-hoc
// command that the web chat uses, and administrative operations. A csta.Backend does the telephony.
//
// Callers: cmd/internal/modules lists it; the SIP edge is its backend and carries its CSTA sessions. Invariants: every
// request is checked against the user's current lines; every number that is dialed has passed the dialing policy and is
// audited; a call belongs to the node that has its signaling, which publishes its state in the soft state, so that a
// monitor on any node sees it.
//
// Scenario tests are in cmd/internal/scenarios/callcontrol_test.go and
// cmd/internal/scenarios/callcontrol_peers_test.go.
package callcontrol

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	cucm "muster/feature/identity/cucm/state"
	"muster/feature/identity/dialplan"
	phones "muster/feature/identity/phones/state"
	"muster/feature/telephony/callcontrol/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/internal/ratelimit"
	"muster/internal/sip/csta"
	"muster/monitor/health"
	"muster/router"
)

var setEnabled = config.Bool("callcontrol.enabled", false, config.Cluster,
	"Let users control their own lines from CSTA clients (remote call control) and place calls from the web chat.")

// Feature is call control on one node.
type Feature struct {
	router   *router.Router
	backend  csta.Backend // nil: this node has none
	policy   policy
	attempts *ratelimit.Limiter[jid.JID] // of users homed here
	replies  replies

	active    atomic.Bool // a session or a call has existed; until then, changes need no attention
	reviewDue atomic.Bool // dialPlanChanged has scheduled a review
	mu        sync.Mutex
	sessions  map[jid.JID][]*session
	monitors  map[jid.JID][]*lineMonitor
	placing   map[string]placement // by call ID

	requests, placed, failed, refused atomic.Int64
	limited                           atomic.Pointer[limitHit]
}

var (
	_ router.Stateful = (*Feature)(nil)
	_ csta.Switch     = (*Feature)(nil)
	_ health.Reporter = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature {
	return &Feature{
		attempts: ratelimit.New[jid.JID](time.Hour, 0),
		sessions: map[jid.JID][]*session{},
		monitors: map[jid.JID][]*lineMonitor{},
		placing:  map[string]placement{},
	}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	f.router.Soft().OnChange(f.rowChanged)
	reg.OnCall(askAdmit, router.Immediately(f.answerAdmit))
	reg.OnCallNode(askCommand, f.answerCommand)
	reg.OnCallNode(askReply, f.replies.receive)
	reg.OnCallNode(askStatus, f.answerStatus)
	reg.OnRevoke(f.revoked)
	reg.Parts.Terminated = f.endSessions
	reg.Watch(config.SettingTable, func(c fsm.Change) {
		if dialplan.RulesChanged(c) {
			f.dialPlanChanged()
		}
	})
	for _, t := range []fsm.AnyTable{phones.Lines, cucm.LineTable, state.Forwarding, state.DoNotDisturb} {
		reg.Watch(t, func(c fsm.Change) {
			if !f.active.Load() {
				return
			}
			name, _, _ := strings.Cut(string(c.Key), "\x00") // each of these keys starts with a user
			if u, err := jid.Parse(name); err == nil {
				f.review(u)
			}
			if t == phones.Lines || t == cucm.LineTable {
				f.dialPlanChanged()
			}
		})
	}
	return nil
}

// UseCallBackend implements csta.Switch.
func (f *Feature) UseCallBackend(b csta.Backend) { f.backend = b }

// CallControlEnabled implements csta.Switch.
func (f *Feature) CallControlEnabled() bool {
	return f.router != nil && f.router.Live().Bool(setEnabled)
}

// composite are the services that consist of two others.
var composite = map[csta.Service][2]csta.Service{
	csta.AlternateCall:    {csta.HoldCall, csta.RetrieveCall},
	csta.ConsultationCall: {csta.HoldCall, csta.MakeCall},
	csta.ReconnectCall:    {csta.ClearConnection, csta.RetrieveCall},
}

// services returns the services that are available now, sorted.
func (f *Feature) services() []csta.Service {
	all := []csta.Service{csta.RequestSystemStatus, csta.GetCSTAFeatures, csta.MonitorStart, csta.MonitorStop, csta.SnapshotDevice}
	if f.backend != nil {
		all = append(all, f.backend.Services()...)
	}
	for service, parts := range composite {
		if slices.Contains(all, parts[0]) && slices.Contains(all, parts[1]) {
			all = append(all, service)
		}
	}
	slices.Sort(all)
	return all
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	hit := f.limited.Load()
	if hit == nil || time.Since(hit.at) > time.Hour || !f.CallControlEnabled() {
		return nil
	}
	return []health.Alarm{alarmRate.Alarm(textRateAlarm.Text(hit.user.String()))}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	counter := func(name, help string, v *atomic.Int64) metric.Sample {
		return metric.Sample{Name: name, Help: help, Counter: true, Value: float64(v.Load())}
	}
	now := f.localStatus()
	return []metric.Sample{
		{Name: "muster_callcontrol_sessions", Help: "CSTA sessions on this node.", Value: float64(now.Sessions)},
		{Name: "muster_callcontrol_monitors", Help: "CSTA line monitors on this node.", Value: float64(now.Monitors)},
		{Name: "muster_callcontrol_calls", Help: "Calls that this node controls.", Value: float64(now.Calls)},
		counter("muster_callcontrol_requests_total", "CSTA requests received.", &f.requests),
		counter("muster_callcontrol_placed_total", "Calls placed by this node.", &f.placed),
		counter("muster_callcontrol_failed_total", "Controlled calls that failed before they were answered.", &f.failed),
		counter("muster_callcontrol_refused_total", "Destinations rejected by the number patterns or the rate limit.", &f.refused),
	}
}
