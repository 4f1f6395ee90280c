package softphone

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/model/softphone"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/sip/media"
	"muster/monitor/health"
)

var (
	alarmTrunk = health.DeclareAlarm(health.Condition{Name: "softphone-trunk/HOST", Scope: health.Node, Severity: health.Warning,
		Title: "Softphone trunk %s is unavailable", Page: "integrations/softphone", Action: "softphone.test",
		Effect: "The SIP trunk did not respond to the last softphone call, or rejected it with 503. Calls use the next trunk, if there is one.",
		Remedy: "Check `softphone.trunks` and the PBX's SIP trunk to this node, then test the softphone."})
	alarmMedia = health.DeclareAlarm(health.Condition{Name: "softphone-media", Scope: health.Node, Severity: health.Warning,
		Title: "Softphone media ports cannot be opened", Page: "integrations/softphone", Action: "softphone.test",
		Effect: "The node could not open the UDP ports for its last softphone call, so the call failed.",
		Remedy: "Widen `softphone.media_ports` or correct `softphone.media_address`, then test the softphone."})
	alarmVoicemail = health.DeclareAlarm(health.Condition{Name: "softphone-voicemail", Scope: health.Node, Severity: health.Warning,
		Title: "Voice message counts are not updated", Page: "integrations/softphone", Action: "softphone.test",
		Effect: "The node has no `message-summary` subscription, and they have failed for five minutes: the PBX does not respond, or refuses what it accepted before. Voice message counts can be out of date.",
		Remedy: "Check the PBX and its SIP trunk to this node, then test the softphone."})

	textVoicemail = phrase.New("alarm.softphone-voicemail", "voice message counts can be out of date: %s; diagnose with muster test softphone")
	textTrunk     = phrase.New("alarm.softphone-trunk", "SIP trunk %s does not accept softphone calls; diagnose with muster test softphone")
	textMedia     = phrase.New("alarm.softphone-media", "a softphone call failed because its media ports could not be opened: %s; check softphone.media_ports and softphone.media_address")
)

const (
	failureMemory = time.Hour
	notListening  = "this node has no running SIP listener; set sip.listen in musterd.yaml"
	noTrunk       = "no trunk is configured; set softphone.trunks"
)

type failure struct {
	text string
	at   time.Time
}

// Alarms returns the gateway's active alarms.
func (g *Gateway) Alarms() (all []health.Alarm) {
	if !g.enabled() {
		return nil
	}
	for _, trunk := range g.trunks.Failed(trunkSetting(g.Live)) {
		all = append(all, alarmTrunk.Of(trunk).Alarm(textTrunk.Text(trunk)))
	}
	if f := g.mediaFailure.Load(); f != nil && time.Since(f.at) < failureMemory {
		all = append(all, alarmMedia.Alarm(textMedia.Text(f.text)))
	}
	if subscriptions := g.mailboxes.Load(); subscriptions != nil {
		if failure := subscriptions.lasting(); failure != "" {
			all = append(all, alarmVoicemail.Alarm(textVoicemail.Text(failure)))
		}
	}
	return all
}

// Status implements softphone.Gateway.
func (g *Gateway) Status() softphone.NodeStatus {
	var problems []string
	if err := media.Available(); err != nil {
		problems = append(problems, fault.Public(err))
	}
	if !g.listening() {
		problems = append(problems, notListening)
	}
	if trunkSetting(g.Live) == "" {
		problems = append(problems, noTrunk)
	}
	for _, a := range g.Alarms() {
		problems = append(problems, a.Reason)
	}
	problems = append(problems, g.hostNameProblems()...)
	if problem := g.untrustedProblem(); problem != "" {
		problems = append(problems, problem)
	}
	return softphone.NodeStatus{Accepting: g.Ready(), Calls: g.Calls(), MediaPorts: g.Live.String(setPorts), Problem: strings.Join(problems, "; ")}
}

// Test implements softphone.Gateway.
func (g *Gateway) Test(ctx context.Context) (steps []operation.Step, unverified []string, usable bool) {
	live := g.Live.With(draft.Settings(ctx))
	require := func(step string, ok bool, result, problem string) {
		if !ok {
			result = problem
		}
		steps = append(steps, operation.Step{Server: g.Name, Step: step, OK: ok, Result: result})
	}
	if err := media.Available(); err != nil {
		require("media bridge", false, "", fault.Public(err))
	}
	require("SIP listener", g.listening(), g.host.ListenAddress(), notListening)
	require("trunks", trunkSetting(live) != "", trunkSetting(live), noTrunk)
	flows := withoutDowngrade(stack.ResolveTrunks(ctx, trunkSetting(live), live.Bool(stack.SetGatewayTLS)))
	if len(flows) > 0 && g.listening() {
		o, err := g.mediaOptions(ctx, live, flows[0])
		if err == nil {
			err = media.Probe(o)
		}
		if err == nil && len(draft.Settings(ctx)) == 0 {
			g.mediaFailure.Store(nil)
		}
		protocol := map[bool]string{false: "RTP", true: "SRTP"}[o.SRTP]
		require("media ports", err == nil, fmt.Sprintf("UDP %s for %d calls; clients at %s, %s at %s", live.String(setPorts), o.Ports.Calls(), o.Local, protocol, o.Trunk),
			fault.Public(err)+"; check softphone.media_address and softphone.media_ports")
	}
	configured := !slices.ContainsFunc(steps, func(s operation.Step) bool { return !s.OK })
	trusted := strings.TrimSpace(live.String(stack.SetTrunks) + " " + live.String(stack.SetTrunkNames))
	if trusted != "" && live.String(setLinePrefix) == "" && g.Contested() {
		require("incoming calls", false, "", "remote call control takes all incoming calls (callcontrol.inbound); set softphone.line_prefix")
	} else {
		require("incoming calls", trusted != "", trusted, "no trunk is trusted to send calls; set sip.trunks or sip.trunk_names")
	}
	if live.Bool(setCallWithPrefix) && live.String(setLinePrefix) == "" {
		require("calling number", false, "", "softphone.call_with_prefix has no effect; set softphone.line_prefix")
	}
	if all := g.mailboxes.Load(); all != nil && all.summary() != "" {
		require("voicemail", true, all.summary(), "") // a PBX may send unsolicited notifications instead
	}

	results, responds := leg.TestTrunks(ctx, g.host, live, &g.trunks, flows)
	names := g.testHostNames(flows)
	routes := len(flows) > 0 && !g.hostNames.of(hostName(flows[0])).fails() // a 404 does not lead to the next trunk
	return slices.Concat(steps, results, names), g.unverifiedNames(flows), configured && responds && routes
}

// Metrics returns the gateway's metrics.
func (g *Gateway) Metrics() []metric.Sample {
	var s media.Stats
	if g.bridge != nil {
		s = g.bridge.Stats()
	}
	return []metric.Sample{
		metric.Gauge("muster_softphone_calls", "Softphone calls on this node, including those that are ringing.", float64(g.Calls())),
		metric.Counter("muster_softphone_packets_to_trunk_total", "RTP packets of softphone calls forwarded to the trunk.", float64(s.ToTrunk)),
		metric.Counter("muster_softphone_packets_to_client_total", "RTP packets of softphone calls forwarded to clients.", float64(s.ToClient)),
		metric.Counter("muster_softphone_packets_foreign_total", "Softphone media packets dropped because their source address was not negotiated.", float64(s.Foreign)),
		metric.Counter("muster_softphone_packets_invalid_total", "Softphone media packets dropped as malformed, unauthenticated, in another codec or above the rate limit.", float64(s.Invalid)),
		metric.Counter("muster_softphone_packets_lost_total", "RTP packets of softphone calls that were lost or late before they reached this node.", float64(s.Lost)),
	}
}
