package turn

import (
	"sync"
	"time"

	"muster/internal/model/turnnode"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

var (
	alarmListen = health.DeclareAlarm(health.Condition{Name: "turn-listen", Scope: health.Node, Severity: health.Warning,
		Title: "The TURN server cannot listen", Page: "integrations/turn",
		Effect: "The built-in TURN server cannot listen on this node, so it is not advertised. If only the TLS port fails, UDP and TCP still work.",
		Remedy: "Free the port, or correct `turn.addresses`, `turn.port` and `turn.tls_port`. The node retries every second."})
	alarmPorts = health.DeclareAlarm(health.Condition{Name: "turn-ports", Scope: health.Node, Severity: health.Warning,
		Title: "No TURN relay port is available", Page: "integrations/turn",
		Effect: "A TURN allocation was refused within the last five minutes, because no relay port could be opened.",
		Remedy: "Widen `turn.relay_ports`, or look for `turn_bind_failed` in the log."})
	alarmQuota = health.DeclareAlarm(health.Condition{Name: "turn-quota", Scope: health.Node, Severity: health.Warning,
		Title: "The TURN allocation quota is reached", Page: "integrations/turn",
		Effect: "A TURN allocation was refused within the last five minutes, because the node's quota was reached.",
		Remedy: "Raise `turn.node_allocations`, or enable TURN on more nodes."})
	alarmBandwidth = health.DeclareAlarm(health.Condition{Name: "turn-bandwidth", Scope: health.Node, Severity: health.Warning,
		Title: "The TURN bandwidth quota is reached", Page: "integrations/turn",
		Effect: "Relayed packets were dropped within the last five minutes, because the node's bandwidth quota was reached.",
		Remedy: "Raise `turn.node_bandwidth`, or enable TURN on more nodes."})

	textListen    = phrase.New("alarm.turn-listen", "the TURN server cannot listen and is not advertised: %s; check turn.addresses, turn.port and turn.tls_port")
	textTLS       = phrase.New("alarm.turn-tls", "TURN over TLS cannot listen and is not advertised: %s; check turn.tls_port")
	textPorts     = phrase.New("alarm.turn-ports", "no TURN relay port was free, so calls may fail; widen turn.relay_ports")
	textQuota     = phrase.New("alarm.turn-quota", "the node's TURN allocation quota was reached, so calls may fail; raise turn.node_allocations")
	textBandwidth = phrase.New("alarm.turn-bandwidth", "the node's TURN bandwidth quota was reached, so calls lose packets; raise turn.node_bandwidth")
)

// alarmHold is how long an alarm stays active after the last refusal.
const alarmHold = 5 * time.Minute

// recentGrowth watches a counter.
type recentGrowth struct {
	mu    sync.Mutex
	value uint64
	until time.Time
}

func (g *recentGrowth) active(value uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if value > g.value {
		g.value, g.until = value, time.Now().Add(alarmHold)
	}
	return time.Now().Before(g.until)
}

func (s *service) listenFailure() string {
	if status := s.status.Load(); status.State == turnnode.Failed {
		return textListen.Text(status.Error)
	} else if status.Error != "" {
		return textTLS.Text(status.Error)
	}
	return ""
}

// Alarms implements health.Reporter. A user's own quota raises none, because any user could trigger it.
func (s *service) Alarms() (all []health.Alarm) {
	if reason := s.listenFailure(); reason != "" {
		all = append(all, alarmListen.Alarm(reason))
	}
	if s.noPort.active(s.counters.NoPort.Load()) {
		all = append(all, alarmPorts.Alarm(textPorts.Text()))
	}
	if s.nodeQuota.active(s.counters.NodeQuota.Load()) {
		all = append(all, alarmQuota.Alarm(textQuota.Text()))
	}
	if s.nodeRate.active(s.counters.NodeRate.Load()) {
		all = append(all, alarmBandwidth.Alarm(textBandwidth.Text()))
	}
	return all
}

// Metrics implements metric.Source.
func (s *service) Metrics() []metric.Sample {
	if !s.n.Live.Bool(setEnabled) {
		return nil
	}
	status, c := s.localStatus(), &s.counters
	refused := func(reason string, n uint64) metric.Sample {
		return metric.Counter("muster_turn_refused_total", "STUN and TURN requests and connections that were refused.", float64(n), metric.Label{Name: "reason", Value: reason})
	}
	dropped := func(reason string, n uint64) metric.Sample {
		return metric.Counter("muster_turn_dropped_packets_total", "Packets that the TURN server did not relay.", float64(n), metric.Label{Name: "reason", Value: reason})
	}
	return []metric.Sample{
		metric.Gauge("muster_turn_listening", "1 if the built-in TURN server is listening.", metric.Flag(status.State == turnnode.Listening)),
		metric.Gauge("muster_turn_allocations", "Open TURN allocations.", float64(status.Allocations)),
		metric.Counter("muster_turn_granted_total", "TURN allocations created.", float64(c.Allocations.Load())),
		metric.Counter("muster_turn_relayed_bytes_total", "Payload bytes relayed by TURN allocations, in both directions.", float64(status.RelayedBytes)),
		refused("credentials", c.BadCredentials.Load()), refused("rate_limit", c.RateLimited.Load()),
		refused("user_quota", c.UserQuota.Load()), refused("node_quota", c.NodeQuota.Load()), refused("no_port", c.NoPort.Load()),
		dropped("forbidden_peer", c.Guarded.Load()), dropped("user_bandwidth", c.UserRate.Load()), dropped("node_bandwidth", c.NodeRate.Load()),
	}
}
