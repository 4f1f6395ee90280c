package push

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/internal/jid"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/monitor/health"
	"muster/router/stanza"
)

var alarmFailed = health.DeclareAlarm(health.Condition{Name: "push-failed", Scope: health.Node, Severity: health.Warning,
	Title: "Push notifications cannot be delivered", Page: "integrations/push", System: "push", Action: "push.status",
	Effect: "A push gateway's domain is not allowed by `push.gateways` or the federation policy, or the gateway has accepted no notification for 10 minutes. Clients that use the gateway get no push notifications, but stay registered.",
	Remedy: "Add the gateway's domain to `push.gateways`, and diagnose with `muster test federation DOMAIN`."})

const (
	maxGateways = 100              // that a node tracks: any user can register any domain
	maxNamed    = 3                // gateways in the alarm
	maxRetries  = 8                // of one notification, which takes about 20 minutes
	staleAfter  = 10 * time.Minute // of failures, before the alarm
	unusedAfter = time.Hour        // without a notification, after which a gateway has no status and no alarm
)

var (
	backoff = pause.Backoff{First: 10 * time.Second, Max: 5 * time.Minute}

	errNotAllowed = errors.New("its domain is not in push.gateways")
	errNoAnswer   = errors.New("no response within " + answerTime.String())
)

// gateways tracks the results of this node's notifications, by the domain of the push service.
type gateways struct {
	hub *outside.Hub

	mu  sync.Mutex
	all map[string]*gateway
}

type gateway struct {
	system  *outside.System
	used    time.Time
	blocked bool // the last notification was not allowed
}

// reachable reports whether stanzas may be sent to a domain.
func (f *Feature) reachable(domain string) bool {
	return f.r.IsLocalDomain(domain) || f.r.Serves(domain) || f.allowed != nil && f.allowed(domain)
}

// record notes the result of a notification. A local account that acts as a push service is no outside system.
func (f *Feature) record(service jid.JID, err error) {
	if f.r.IsLocal(service) {
		return
	}
	if system := f.gateways.use(service.Domain, err == errNotAllowed); system != nil {
		system.Begin()(service.Domain, err) // a push service has no credentials that could have changed
	}
}

// use returns a domain's system; nil if too many are tracked.
func (gs *gateways) use(domain string, blocked bool) *outside.System {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := gs.all[domain]
	if g == nil {
		if len(gs.all) >= maxGateways {
			return nil
		}
		g = &gateway{}
		g.system = gs.hub.System(outside.Spec{Name: "push-" + domain, Test: "muster test federation " + domain, Backoff: backoff, OwnAlarm: true, Config: func() outside.Config {
			gs.mu.Lock()
			defer gs.mu.Unlock()
			if time.Since(g.used) > unusedAfter {
				return outside.Config{}
			}
			return outside.Config{Servers: []string{domain}, MaxAge: staleAfter}
		}})
		gs.all[domain] = g
	}
	g.used, g.blocked = time.Now(), blocked
	return g.system
}

// Alarms implements health.Reporter. All gateways share one alarm, so that users cannot raise any number of them.
func (f *Feature) Alarms() []health.Alarm {
	all := map[string]gateway{}
	f.gateways.mu.Lock()
	for domain, g := range f.gateways.all {
		all[domain] = *g
	}
	f.gateways.mu.Unlock()
	var failing []string
	for _, domain := range slices.Sorted(maps.Keys(all)) {
		g := all[domain]
		s := g.system.Status()
		if g.blocked && s.LastError != "" && !f.reachable(domain) || !g.blocked && s.State == outside.Stale {
			failing = append(failing, domain+" ("+s.LastError+")")
		}
	}
	if len(failing) == 0 {
		return nil
	}
	if len(failing) > maxNamed {
		failing = append(failing[:maxNamed], "…")
	}
	return []health.Alarm{alarmFailed.Alarm(textPushFailed.Text(strings.Join(failing, ", ")))}
}

// invalid are the conditions by which gateways reject a registration: its device token or its secret.
// Gateways also report their own failures with the type cancel, so the type does not tell (XEP-0357 section 7.1 allows tolerance).
var invalid = []stanza.Condition{stanza.ItemNotFound, stanza.Gone, stanza.PolicyViolation, stanza.Forbidden, stanza.NotAuthorized, stanza.RegistrationRequired}

// failure returns the error in a gateway's reply, with its class; nil for a result.
func failure(p *stanza.Packet) error {
	if p.Type != stanza.TypeError {
		return nil
	}
	if ch, ok := p.Child(stanza.NSClient, "error"); ok {
		e := p.Element(ch)
		for _, condition := range e.Elements() {
			if condition.Space != stanza.NSStanzas || condition.Local == "text" {
				continue
			}
			err := fmt.Errorf("the reply is the error %.40s", condition.Local)
			if slices.Contains(invalid, stanza.Condition(condition.Local)) && e.Attr("type") != "wait" {
				return outside.Refused.Mark(err)
			}
			return err
		}
	}
	return errors.New("the reply is an error without a condition")
}
