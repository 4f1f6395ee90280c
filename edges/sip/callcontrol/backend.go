// Package callcontrol is the SIP backend of remote call control: uaCSTA sessions, third-party calls and line monitors.
//
// Caller: edges/sip, which passes it validated requests. A call or session exists on one node, and carries no media.
// Scenario tests are in cmd/internal/scenarios/callcontrol_test.go.
package callcontrol

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges"
	"muster/edges/sip/agenda"
	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/sdp"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/config"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/sip/csta"
	"muster/monitor/health"
)

var (
	setCallTrunks = config.String("callcontrol.trunks", "", stack.CheckGateways, config.Cluster,
		"SIP trunk destinations (CUCM or another PBX) for remote call control, in failover order: HOST, HOST:PORT or HOST:PORT/udp. Empty: use sip.gateways.").List(config.Spaces)
	setCallInbound = config.Bool("callcontrol.inbound", false, config.Cluster,
		"Accept calls to users' lines from SIP trunks and pass them to the desk phone. Required for answer, deflect, forwarding and do-not-disturb.")
	setLinePrefix = config.String("callcontrol.line_prefix", "", checkLinePrefix, config.Cluster,
		"Digits that are prepended to a line's number to ring its desk phone, so that the PBX does not route the call back to this cluster. Empty: none.")
	setDialogEvents = config.Bool("callcontrol.dialog_events", true, config.Cluster,
		"Subscribe to the dialog events (RFC 4235) of monitored lines, to report calls that do not pass through this cluster.")
	setRingTimeout = config.Duration("callcontrol.ring_timeout", 2*time.Minute, time.Second, 10*time.Minute, config.Cluster,
		"Ring timeout for remote call control. A call is cancelled if the user's desk phone or the called party does not answer within this time.")
)

var (
	alarmCallTrunk = health.DeclareAlarm(health.Condition{Name: "callcontrol-trunk/HOST", Scope: health.Node, Severity: health.Warning,
		Title: "Call control trunk %s is unavailable", Page: "integrations/callcontrol", Action: "callcontrol.test",
		Effect: "The SIP trunk did not respond to the last call placed by remote call control, or rejected the call with 503. Calls use the next trunk, if there is one.",
		Remedy: "Check `callcontrol.trunks` and the PBX's SIP trunk to this node, then test call control."})
	alarmCallEvents = health.DeclareAlarm(health.Condition{Name: "callcontrol-dialog-events", Scope: health.Node, Severity: health.Warning,
		Title: "The PBX rejects dialog event subscriptions", Page: "integrations/callcontrol",
		Effect: "The PBX rejects subscriptions to dialog events. CSTA clients see only calls that pass through this cluster.",
		Remedy: "Allow the `dialog` event package on the PBX's SIP trunk, or turn `callcontrol.dialog_events` off."})

	textCallTrunk  = phrase.New("alarm.callcontrol-trunk", "SIP trunk %s does not accept calls placed by remote call control; diagnose with muster test callcontrol")
	textCallEvents = phrase.New("alarm.callcontrol-dialog-events", "the PBX rejects dialog event subscriptions with %d, so CSTA clients miss calls that were dialed on the phone; allow them or turn callcontrol.dialog_events off")
)

func checkLinePrefix(text string) error {
	if number, _ := csta.ParseNumber(text); number != text {
		return errors.New("must consist of digits, * and #")
	}
	return nil
}

const (
	maxControlledCalls = 20_000      // of a node
	callAlarmTime      = time.Hour   // after which a failure that did not recur is forgotten
	callStopTime       = time.Second // for the last BYE and CANCEL requests of a node that stops
)

// Backend controls calls over SIP trunks, as a third-party controller (RFC 3725). It carries no media.
type Backend struct {
	*edges.Node
	legs     *leg.Table // shared with the softphone gateway
	host     leg.Host
	monitors agenda.Agenda
	watches  sync.Map    // Call-ID → *lineWatch
	sw       csta.Switch // nil: no feature uses it
	trunks   stack.Trunks

	mu            sync.Mutex
	all           map[string]*phoneCall
	sessions      map[*cstaSession]bool
	eventsRefused int // status of the last subscription, if the PBX rejected the event package
	refusedAt     time.Time
}

var _ csta.Backend = (*Backend)(nil)

// Open connects the backend to the call control feature.
func (b *Backend) Open(n *edges.Node, host leg.Host, legs *leg.Table) {
	b.Node, b.host, b.legs, b.monitors.Guard = n, host, legs, host.Guard
	b.all, b.sessions = map[string]*phoneCall{}, map[*cstaSession]bool{}
	for _, f := range n.Features {
		if sw, ok := f.(csta.Switch); ok {
			b.sw = sw
			sw.UseCallBackend(b)
		}
	}
}

func (b *Backend) background(fn func()) { go b.host.Guard(fn) }

// Route returns the handler of a request that belongs to call control; nil for any other. known: the request is within a
// dialog whose tag authenticates it.
func (b *Backend) Route(q *stack.Request) (h stack.Handler, known bool) {
	if b.sw == nil {
		return nil, false
	}
	within := q.To().Params.Has("tag")
	if within {
		if w, ok := b.watches.Load(string(*q.CallID())); ok && q.Method == sip.NOTIFY {
			return w.(*lineWatch).notified, true
		}
	}
	if q.Method != sip.INVITE && q.Method != sip.INFO && q.Method != sip.UPDATE && q.Method != sip.NOTIFY || !b.sw.CallControlEnabled() {
		return nil, false
	}
	isCSTA := wire.Token(q, "Content-Type") == csta.ContentType
	isCall := q.Method == sip.INVITE && q.Trusted && sdp.ParseAudio(q.Body()) != nil
	switch {
	case q.Method == sip.NOTIFY:
		if wire.Token(q, "Event") == "dialog" {
			return noDialog, false
		}
	case within && (isCSTA || isCall || q.Method == sip.UPDATE), isCSTA && q.Method != sip.INVITE:
		return noDialog, false
	case isCSTA:
		return b.openSession, false
	case !within && b.Live.Bool(setCallInbound) && (isCall || q.Method == sip.INVITE && q.Trusted && len(q.Body()) == 0):
		if _, isLine := csta.ParseNumber("tel:" + q.Recipient.User); isLine { // else it may start a message session
			return b.incomingCall, false
		}
	}
	return nil, false
}

// TakesIncomingCalls reports whether the calls of trunks to users' lines go to their desk phones.
func (b *Backend) TakesIncomingCalls() bool {
	return b.sw != nil && b.sw.CallControlEnabled() && b.Live.Bool(setCallInbound)
}

func noDialog(q *stack.Request) (*sip.Response, func()) {
	return dialog.Unknown(q.Request), nil
}

func trunkSetting(live *config.Live) string {
	return cmp.Or(live.String(setCallTrunks), live.String(stack.SetGateways))
}

// trunkFlows returns the trunks in the order in which they are tried.
func (b *Backend) trunkFlows(ctx context.Context) []stack.Flow {
	return b.trunks.Flows(ctx, trunkSetting(b.Live), b.Live.Bool(stack.SetGatewayTLS))
}

// callerURI returns the URI by which this cluster presents a number.
func (b *Backend) callerURI(number string) string {
	if number == "" {
		return "sip:anonymous@anonymous.invalid" // RFC 3323 section 4.1.1.3
	}
	return "sip:" + csta.EscapeNumber(number) + "@" + b.host.Domain()
}

// Services implements csta.Backend.
func (b *Backend) Services() []csta.Service {
	if trunkSetting(b.Live) == "" {
		return nil
	}
	all := []csta.Service{csta.MakeCall, csta.ClearConnection, csta.HoldCall, csta.RetrieveCall, csta.SingleStepTransfer, csta.TransferCall}
	if b.Live.Bool(setCallInbound) {
		all = append(all, csta.AnswerCall, csta.DeflectCall, csta.GetForwarding, csta.SetForwarding, csta.GetDoNotDisturb, csta.SetDoNotDisturb)
	}
	return all
}

var errNoCall = csta.Error(fault.NotFound, csta.InvalidConnection, "the call has ended")

func (b *Backend) call(id string, of csta.Command) *phoneCall {
	b.mu.Lock()
	c := b.all[id]
	b.mu.Unlock()
	if c == nil {
		return nil
	}
	if now := c.state(); now.User != of.User || now.Line != of.Line || now.State.Final() {
		return nil
	}
	return c
}

// Do implements csta.Backend.
func (b *Backend) Do(ctx context.Context, cmd csta.Command) error {
	if cmd.Service == csta.MakeCall {
		c, err := b.newCall(csta.Call{ID: cmd.Call, User: cmd.User, Line: cmd.Line, Peer: cmd.Number})
		if err == nil {
			c.advance(csta.Initiated)
			b.background(func() { c.place(cmd.AutoAnswer) })
		}
		return err
	}
	c := b.call(cmd.Call, cmd)
	if c == nil {
		return errNoCall
	}
	switch cmd.Service {
	case csta.ClearConnection:
		c.end(csta.Cleared, csta.CauseCleared, "")
		return nil
	case csta.AnswerCall:
		return c.answer(ctx)
	case csta.DeflectCall:
		return c.deflect(cmd.Number)
	case csta.HoldCall:
		return c.exclusively(ctx, c.hold, csta.Connected)
	case csta.RetrieveCall:
		return c.exclusively(ctx, c.retrieve, csta.Held)
	case csta.SingleStepTransfer:
		return c.exclusively(ctx, func() error { return c.refer(cmd.Number) }, csta.Connected, csta.Held)
	case csta.TransferCall:
		active := b.call(cmd.Other, cmd)
		if active == nil {
			return errNoCall
		}
		return c.exclusively(ctx, func() error {
			return active.exclusively(ctx, func() error { return c.join(active) }, csta.Connected, csta.Held)
		}, csta.Held)
	}
	return fault.New(fault.NotSupported, "callcontrol", string(cmd.Service), "call control over SIP does not support this CSTA service")
}

// Test implements csta.Backend.
func (b *Backend) Test(ctx context.Context) (steps []operation.Step, usable bool) {
	live := b.Live.With(draft.Settings(ctx))
	require := func(step string, ok bool, result, problem string) {
		if !ok {
			result = problem
		}
		steps = append(steps, operation.Step{Server: b.Node.Name, Step: step, OK: ok, Result: result})
	}
	require("SIP listener", b.listening(), b.host.ListenAddress(), errNotListening.Text)
	require("trunks", trunkSetting(live) != "", trunkSetting(live), errNoTrunk.Text)
	if live.Bool(setCallInbound) {
		trusted := strings.TrimSpace(live.String(stack.SetTrunks) + " " + live.String(stack.SetTrunkNames))
		require("incoming calls", trusted != "", trusted, "no trunk is trusted to send calls; set sip.trunks or sip.trunk_names")
	}
	flows := stack.ResolveTrunks(ctx, trunkSetting(live), live.Bool(stack.SetGatewayTLS))
	if len(flows) == 0 && trunkSetting(live) != "" {
		require("DNS", false, "", "no trunk's host name can be resolved; check callcontrol.trunks")
	}
	results, responds := leg.TestTrunks(ctx, b.host, live, &b.trunks, flows)
	configured := !slices.ContainsFunc(steps, func(s operation.Step) bool { return !s.OK })
	return append(steps, results...), configured && responds
}

var (
	errNotListening = fault.New(fault.NotAllowed, "callcontrol", "", "this node has no running SIP listener; set sip.listen in musterd.yaml")
	errNoTrunk      = fault.New(fault.NotAllowed, "callcontrol", "", "no trunk is configured; set callcontrol.trunks")
)

func (b *Backend) listening() bool { return b.host.Sender() != nil && b.host.ListenAddress() != "" }

// Problems implements csta.Backend.
func (b *Backend) Problems() (all []string) {
	for _, a := range b.Alarms() {
		all = append(all, a.Reason)
	}
	slices.Sort(all)
	return all
}

// Alarms returns the active alarms of call control on this node.
func (b *Backend) Alarms() (all []health.Alarm) {
	if b.sw == nil || !b.sw.CallControlEnabled() {
		return nil
	}
	for _, trunk := range b.trunks.Failed(trunkSetting(b.Live)) {
		all = append(all, alarmCallTrunk.Of(trunk).Alarm(textCallTrunk.Text(trunk)))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.eventsRefused != 0 && time.Since(b.refusedAt) < callAlarmTime && b.Live.Bool(setDialogEvents) {
		all = append(all, alarmCallEvents.Alarm(textCallEvents.Text(b.eventsRefused)))
	}
	return all
}

// Stop ends this node's CSTA sessions and the calls that cannot continue without it. Connected calls are left alone:
// their audio does not pass through the node.
func (b *Backend) Stop() {
	var legs []*callLeg
	for _, s := range b.sessionsWhere(func(*cstaSession) bool { return true }) {
		legs = append(legs, s.leg)
		s.end()
	}
	b.mu.Lock()
	var calls []*phoneCall
	for _, c := range b.all {
		calls = append(calls, c)
	}
	b.mu.Unlock()
	for _, c := range calls {
		state := c.state().State
		for _, l := range c.legs() {
			if legs = append(legs, l); state == csta.Connected || state == csta.Transferred {
				l.Forget()
			}
		}
		c.end(csta.Cleared, csta.CauseNetwork, "")
	}
	ctx, cancel := context.WithTimeout(context.Background(), callStopTime)
	defer cancel()
	for _, l := range legs {
		select {
		case <-l.Gone:
		case <-ctx.Done():
		}
	}
}
