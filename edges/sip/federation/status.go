package federation

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/im"
	"muster/edges/sip/stack"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/sip/sipdomain"
	"muster/monitor/health"
)

var (
	alarmFederationPeer = health.DeclareAlarm(health.Condition{Name: "sipfederation-peer/DOMAIN", Scope: health.Node, Severity: health.Warning,
		Title: "SIP federated domain %s is unreachable", Page: "integrations/sip-federation", Action: "sipfederation.test domain=DOMAIN",
		Effect: "This node has been unable to connect to a SIP federated domain for a minute. Its contacts appear offline and messages to them are queued.",
		Remedy: "Test the domain, and check the route and the TLS certificates of this node and the remote server."})
	alarmFederationListener = health.DeclareAlarm(health.Condition{Name: "sipfederation-listener", Scope: health.Node, Severity: health.Warning,
		Title: "No listener for SIP federation", Page: "integrations/sip-federation",
		Effect: "SIP federation is configured for a remote domain, but this node has no listening port for it. SIP requests from that domain cannot reach the node.",
		Remedy: "Set `sip_federation.listen`, or `sip_federation.tcp_listen` for a TCP route, in `musterd.yaml`."})
	alarmFederationLimit = health.DeclareAlarm(health.Condition{Name: "sipfederation-limit", Scope: health.Node, Severity: health.Warning,
		Title: "Federated SIP subscription limit reached", Page: "integrations/sip-federation",
		Effect: "This node has reached its limit of federated SIP subscriptions and starts no further ones.",
		Remedy: "Raise `sipfederation.max_subscriptions`, or add a node."})

	textFederationPeer     = phrase.New("alarm.sipfederation-peer", "SIP federated domain %s is unreachable; its contacts appear offline and messages are queued: %s")
	textFederationListener = phrase.New("alarm.sipfederation-listener", "this node has no listener for requests from %s; set sip_federation.%s in musterd.yaml")
	textFederationLimit    = phrase.New("alarm.sipfederation-limit", "this node has %d federated SIP subscriptions and starts no further ones; raise sipfederation.max_subscriptions")
)

// unreachableTime is how long a domain may be unreachable without an alarm.
const unreachableTime = time.Minute

// missingListener returns the key of a listener that a domain needs and this node lacks, or "".
func (s *federation) missingListener(d *sipdomain.Domain) string {
	key := keyFederationTLS
	if len(d.Routes) > 0 && d.Routes[0].TCP {
		key = keyFederationTCP
	}
	if s.Addresses[key] != "" {
		return ""
	}
	return key
}

// Alarms implements health.Reporter.
func (s *federation) Alarms() (all []health.Alarm) {
	s.ifActive(func(r *fedRun) {
		r.mu.Lock()
		peers, dialogs := maps.Clone(r.peers), r.dialogs
		r.mu.Unlock()
		add := func(c health.Condition, reason string) {
			all = append(all, c.Alarm(reason))
		}
		listens := true
		for _, name := range slices.Sorted(maps.Keys(peers)) {
			if since, err := peers[name].failure(); err != nil && time.Since(since) > unreachableTime {
				add(alarmFederationPeer.Of(name), textFederationPeer.Text(name, fault.Public(err)))
				peers[name].seen() // so that the alarm ends even if nothing is sent
			}
			if key := s.missingListener(peers[name].domain()); key != "" && listens {
				listens = false
				add(alarmFederationListener, textFederationListener.Text(name, key))
			}
		}
		if int64(dialogs) >= s.Live.Int(setFederationLimit) {
			add(alarmFederationLimit, textFederationLimit.Text(dialogs))
		}
	})
	return all
}

// subscriptionCounts returns the inbound and outbound subscriptions that this node owns: of one peer, or all for nil.
func (r *fedRun) subscriptionCounts(p *fedPeer) (inbound, outbound int) {
	if p != nil {
		return int(p.inbound.Load()), int(p.outbound.Load())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.peers { // order: summed
		inbound, outbound = inbound+int(p.inbound.Load()), outbound+int(p.outbound.Load())
	}
	return inbound, outbound
}

// Metrics implements metric.Source.
func (s *federation) Metrics() []metric.Sample {
	var inbound, outbound int
	s.ifActive(func(r *fedRun) { inbound, outbound = r.subscriptionCounts(nil) })
	counter := func(name, help string, n int64) metric.Sample {
		return metric.Sample{Name: name, Help: help, Counter: true, Value: float64(n)}
	}
	return []metric.Sample{
		{Name: "muster_sipfederation_inbound_subscriptions", Help: "Subscriptions of federated SIP watchers that this node serves.", Value: float64(inbound)},
		{Name: "muster_sipfederation_outbound_subscriptions", Help: "Subscriptions to federated SIP contacts that this node maintains.", Value: float64(outbound)},
		counter("muster_sipfederation_requests_received_total", "Requests received from federated SIP servers.", s.count.received.Load()),
		counter("muster_sipfederation_requests_sent_total", "Requests sent to federated SIP servers.", s.count.sent.Load()),
		counter("muster_sipfederation_requests_refused_total", "Requests of federated SIP servers answered with an error.", s.count.refused.Load()),
		counter("muster_sipfederation_connections_refused_total", "SIP federation connections that failed TLS or an ACL.", s.count.handshakes.Load()),
	}
}

func (s *federation) status(d *sipdomain.Domain) sipdomain.Status {
	out := sipdomain.Status{State: "stopped"}
	s.ifRunning(func(r *fedRun) {
		p := r.peer(d.Name)
		if p == nil {
			return
		}
		out.Inbound, out.Outbound = r.subscriptionCounts(p)
		c, _ := p.current()
		switch _, err := p.failure(); {
		case c != nil && p.refuses():
			out.State = "failed: every reachable server answers 503 Service Unavailable"
		case c != nil:
			out.State = "connected"
		case err != nil:
			out.State = "failed: " + fault.Public(err)
		default:
			out.State = "idle"
		}
	})
	return out
}

// test tries each of a domain's routes on a connection of its own.
func (s *federation) test(ctx context.Context, set *sipdomain.Set, d *sipdomain.Domain, server string, report func(step, result string, took time.Duration, err error)) {
	step := func(name string, do func() (string, error)) bool {
		start := time.Now()
		result, err := do()
		report(name, result, time.Since(start), err)
		return err == nil
	}
	r := s.run.Load()
	step("listener", func() (string, error) {
		if key := s.missingListener(d); key != "" {
			return "", errors.New(textFederationListener.Text(d.Name, key))
		}
		if r == nil {
			return "", errors.New("the SIP federation service is not running on this node; see muster services")
		}
		return strings.TrimSpace(s.Addresses[keyFederationTLS] + " " + s.Addresses[keyFederationTCP]), nil
	})
	var routes []sipdomain.Route
	dns := resolverAt(server)
	if r == nil || !step("routes", func() (result string, err error) {
		routes, err = routesOf(ctx, dns, d)
		for _, route := range routes {
			result += " " + route.Address
		}
		return strings.TrimSpace(result), err
	}) {
		return
	}
	for _, route := range routes {
		var c *fedConn
		if !step("connect to "+route.Address, func() (result string, err error) {
			if c, err = r.open(ctx, dns, set, d, target{Route: route}); err != nil || route.TCP {
				return "TCP without TLS", err
			}
			return "certificate trusted, valid until " + c.chain[0].NotAfter.UTC().Format(time.DateOnly), nil
		}) {
			continue
		}
		go c.serve()
		step("SIP OPTIONS", func() (string, error) { return c.probe(ctx, d) })
		c.close()
	}
}

// probe sends OPTIONS. With TLS 1.3, this is where the peer's refusal of this node's certificate shows.
func (c *fedConn) probe(ctx context.Context, d *sipdomain.Domain) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*stack.ConnectTimeout)
	defer cancel()
	own, target := "localhost", "sip:"+jid.ASCIIDomain(d.Name)
	if all := c.r.Router.IMDomains(); len(all) > 0 {
		own = jid.ASCIIDomain(all[0])
	}
	ping := dialog.Start("<sip:presence@"+own+">", "<"+target+">")
	res, _, err := c.do(ctx, ping.Next(sip.OPTIONS, nil))
	if err != nil {
		return "", errors.New(fault.Public(err) + "; check that the peer trusts this node's certificate and allows its address")
	}
	status := strconv.Itoa(res.StatusCode) + " " + im.Clean(res.Reason)
	if res.StatusCode == sip.StatusForbidden || res.StatusCode == sip.StatusServiceUnavailable {
		return "", errors.New("the peer answered " + status + "; check that it is in service and allows federation with " + own)
	}
	return status, nil
}
