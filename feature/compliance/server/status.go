package server

import (
	"context"
	"strings"
	"sync"
	"time"

	"muster/internal/draft"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router/stanza"
)

var (
	alarmServer = health.DeclareAlarm(health.Condition{Name: "policy-server", Scope: health.Node, Severity: health.Warning, Escalates: true,
		Title: "A compliance server is unavailable", Page: "integrations/policy", System: "compliance-server", Action: "policy.test",
		Effect: "A compliance server in `policy.servers` is disconnected or does not answer. If no compliance server answers, the alarm is critical and `policy.on_failure` determines whether traffic is rejected or allowed.",
		Remedy: "Test the connection, and restart or reconnect the compliance server."})

	textSome   = phrase.New("alarm.policy-server", "compliance server unavailable: %s. The other compliance servers inspect its share of the traffic; diagnose with muster test policy")
	textClosed = phrase.New("alarm.policy-server.closed", "no compliance server answers: %s. Traffic that needs its approval (policy.decide) is rejected; diagnose with muster test policy")
	textOpen   = phrase.New("alarm.policy-server.open", "no compliance server answers: %s. Traffic is delivered without inspection; diagnose with muster test policy")
	textTested = phrase.New("policy.tested", "Compliance servers that answer: %d of %d.")
)

// probeInterval is the time between two test events to each server, which keep the alarm current without traffic.
const probeInterval = 10 * time.Second

// Report is the output of policy.test.
type Report struct {
	operation.Sentence
	operation.Verdict
	Servers []Server `json:"servers"`
}

// Server is one server's result.
type Server struct {
	Domain string `json:"domain"`
	OK     bool   `json:"ok"`
	Result string `json:"result"`
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("policy.test", operation.Reader, "Send a test event to each compliance server and show its response time.", f.test),
	}
}

func (f *Feature) test(ctx context.Context, _ *operation.None) (*Report, error) {
	out := &Report{Servers: f.probe(ctx, serversOf(f.r.Live().With(draft.Settings(ctx))))}
	working := 0
	for _, s := range out.Servers {
		if s.OK {
			working++
		}
	}
	out.Text, out.Failed = textTested.Text(working, len(out.Servers)), working < len(out.Servers)
	return out, nil
}

func (f *Feature) probe(ctx context.Context, domains []string) []Server {
	results, payload := make([]Server, len(domains)), stanza.NewBuilder("").Leaf("event", namespace, "type", "test").Bytes()
	var wg sync.WaitGroup
	for i, domain := range domains {
		wg.Go(func() {
			began := time.Now()
			err := f.system.Try(ctx, domain, func(ctx context.Context, domain string) error {
				answer, err := f.components.Request(ctx, domain, payload)
				if err == nil {
					_, err = parseDecision(answer, &stanza.Packet{})
				}
				return outside.Temporary.Mark(err)
			})
			if results[i] = (Server{domain, true, "answered in " + time.Since(began).Round(100*time.Microsecond).String()}); err != nil {
				results[i] = Server{domain, false, describe(err)}
			}
		})
	}
	wg.Wait()
	return results
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	domains := serversOf(f.r.Live())
	if len(domains) == 0 {
		return nil
	}
	if now, last := time.Now().Unix(), f.probed.Load(); now-last >= int64(probeInterval/time.Second) && f.probed.CompareAndSwap(last, now) {
		go f.r.Guard("policy", func() { f.probe(context.Background(), domains) })
	}
	var failing []string
	for _, s := range f.system.Status().Servers {
		if s.Error != "" {
			failing = append(failing, s.Name+" ("+s.Error+")")
		}
	}
	if len(failing) == 0 {
		return nil
	}

	reason, all := textClosed, len(failing) == len(domains)
	if !all {
		reason = textSome
	} else if f.failsOpen() {
		reason = textOpen
	}
	return []health.Alarm{alarmServer.Alarm(reason.Text(strings.Join(failing, ", "))).CriticalIf(all)}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() (all []metric.Sample) {
	for i, name := range outcomeNames {
		all = append(all, metric.Counter("muster_policy_events_total", "Events for compliance servers, by outcome.", float64(f.counts[i].Load()), metric.Label{Name: "outcome", Value: name}))
	}
	return all
}
