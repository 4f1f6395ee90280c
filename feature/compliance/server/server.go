// Package server sends events to third-party compliance servers, which are external components, and applies their
// decisions. It is an admission filter (router/admission.go) that runs before the compliance record, so the record holds a
// message as it was delivered. docs/operator/compliance-server.md specifies the protocol.
//
// Invariants: with policy.on_failure closed, nothing in policy.decide passes without a server's consent, except
// unavailable presence; a rewrite changes only the content; a stanza waits at most maxWait.
//
// Scenario tests are in cmd/internal/scenarios/compliance_server_test.go.
package server

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/router"
	"muster/router/stanza"
)

var (
	setServers = config.String("policy.servers", "", checkServers, config.Cluster,
		"Component domains of third-party compliance servers. Each must also be in components.domains. Multiple servers provide load balancing and failover. Empty: off.").List(config.Spaces)
	setDecide = config.String("policy.decide", messageEvent+" "+roomMessageEvent, checkEvents, config.Cluster,
		"Event types that are delivered only after the third-party compliance server approves them: any of message (one-to-one), room-message, room (joins, nickname and status changes), presence, subscription (presence subscriptions).").List(config.Spaces)
	setNotify = config.String("policy.notify", "", checkEvents, config.Cluster,
		"Event types that are copied to the third-party compliance server for monitoring only, without waiting for its approval: any of message (one-to-one), room-message, room (joins, leaves and other room activity), presence, subscription (presence subscriptions). Empty: none.").List(config.Spaces)
	setFailure = config.Enum("policy.on_failure", "closed", []string{"closed", "open"}, config.Cluster,
		"Action when a message or other event needs approval and no compliance server answers. closed: reject the event (fail-closed). open: allow it (fail-open).")
	setTimeout = config.Duration("policy.timeout", 1500*time.Millisecond, 50*time.Millisecond, maxWait, config.Cluster,
		"Timeout for a compliance server to approve or reject an event, after which the next server is tried. The total for all servers is limited to 3 seconds.")
)

// maxWait leaves a second of router.AdmissionTimeout to the later filters.
const maxWait = 3 * time.Second

func checkServers(text string) error {
	for name := range strings.FieldsSeq(text) {
		if j, err := jid.Parse(name); err != nil || !j.IsDomain() {
			return errors.New("must be component domains, such as dlp1.example.com dlp2.example.com")
		}
	}
	return nil
}

func serversOf(live *config.Live) (domains []string) {
	for name := range strings.FieldsSeq(live.String(setServers)) {
		if j, err := jid.Parse(name); err == nil {
			domains = append(domains, j.Domain)
		}
	}
	return domains
}

// Components reaches external components; feature/federation implements it.
type Components interface {
	Request(ctx context.Context, domain string, payload []byte) (*stanza.Packet, error)
	Notify(domain string, payload []byte, done func(error))
}

// outcome is what became of an event.
type outcome uint8

const (
	allowed outcome = iota
	rewritten
	rejected
	failedOpen
	failedClosed
	notified
	dropped
)

var outcomeNames = [...]string{"allowed", "rewritten", "rejected", "failed-open", "failed-closed", "notified", "dropped"}

// Feature consults compliance servers.
type Feature struct {
	r          *router.Router
	components Components
	system     *outside.System
	counts     [len(outcomeNames)]atomic.Uint64
	probed     atomic.Int64 // when the servers were last probed, in Unix seconds
}

// New returns the feature.
func New(components Components) *Feature { return &Feature{components: components} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.system = reg.Env().Outside.System(outside.Spec{Name: "compliance-server", Test: "muster test policy", OwnAlarm: true,
		Backoff: pause.Backoff{First: time.Second, Max: 5 * time.Second},
		Config: func() outside.Config {
			return outside.Config{Servers: serversOf(f.r.Live()), Timeout: f.r.Live().Duration(setTimeout)}
		}})
	reg.Pipeline.Admit.Add(filter{f, []string{messageEvent, roomMessageEvent}})
	reg.Pipeline.AdmitPresence.Add(filter{f, []string{presenceEvent, subscriptionEvent, roomEvent}})
	reg.Pipeline.Observe.Add(f.observeIQ)
	reg.OnUnbind(f.observeEnd)
	return nil
}

// wants reports whether a profile setting lists an event, and there is a server.
func (f *Feature) wants(profile *config.StringSetting, event string) bool {
	if f.r.Live().String(setServers) == "" {
		return false
	}
	for name := range strings.FieldsSeq(f.r.Live().String(profile)) {
		if name == event {
			return true
		}
	}
	return false
}

func (f *Feature) reports(event string) bool {
	return f.wants(setDecide, event) || f.wants(setNotify, event)
}

func (f *Feature) failsOpen() bool { return f.r.Live().String(setFailure) == "open" }

// filter is the router.Filter for the events of one stanza kind.
type filter struct {
	*Feature
	events []string
}

// Active implements router.Filter.
func (f filter) Active() bool { return slices.ContainsFunc(f.events, f.reports) }

// Admit implements router.Filter.
func (f filter) Admit(ctx context.Context, s router.Submission) (*stanza.Packet, error) {
	p, event := s.Message, f.classify(s.Message)
	switch {
	case !f.reports(event) || slices.Contains(serversOf(f.r.Live()), p.From.Domain):
		return p, nil
	case !f.wants(setDecide, event) || p.Type == stanza.TypeUnavailable:
		f.notify(event, s.Key, p)
		return p, nil
	}
	d, err := f.ask(ctx, event, s)
	switch {
	case err == nil && d.rejection != nil:
		f.counts[rejected].Add(1)
		return nil, d.rejection
	case err == nil && d.rewrite != nil:
		f.counts[rewritten].Add(1)
		return d.rewrite, nil
	case err == nil:
		f.counts[allowed].Add(1)
	case f.failsOpen():
		f.counts[failedOpen].Add(1)
	default:
		f.counts[failedClosed].Add(1)
		return nil, stanza.NewError(stanza.ResourceConstraint, "not delivered because the compliance server is unavailable; try again later")
	}
	return p, nil
}

// preferred returns the servers, starting with the one that gets a sender's events while it works.
func (f *Feature) preferred(sender jid.JID) []string {
	all := serversOf(f.r.Live())
	if len(all) == 0 {
		return nil
	}
	first := crc32.ChecksumIEEE([]byte(sender.Bare().String())) % uint32(len(all))
	return slices.Concat(all[first:], all[:first])
}

func (f *Feature) ask(ctx context.Context, event string, s router.Submission) (d decision, err error) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	servers := f.preferred(s.Message.From)
	if len(servers) > 1 {
		ctx = outside.Prefer(ctx, servers[0])
	}
	payload := render(event, s.Key, s.Message)
	var asked []string
	exchange := func(ctx context.Context, server string) error {
		asked = append(asked, server)
		answer, err := f.components.Request(ctx, server, payload)
		if err != nil {
			return outside.Temporary.Mark(err)
		}
		d, err = parseDecision(answer, s.Message)
		return err
	}
	err = f.system.Do(ctx, exchange)
	for _, server := range servers { // before a user is rejected, also ask those that failed a moment ago
		if outside.ClassOf(err) == outside.Temporary && ctx.Err() == nil && !f.failsOpen() && !slices.Contains(asked, server) {
			err = f.system.Try(ctx, server, exchange)
		}
	}
	return d, err
}

// notify copies an event to the first server that is connected. Nothing waits for it, and it is not retried.
func (f *Feature) notify(event, key string, p *stanza.Packet) {
	payload := render(event, key, p)
	var try func(servers []string)
	try = func(servers []string) {
		if len(servers) == 0 {
			f.counts[dropped].Add(1)
			return
		}
		f.components.Notify(servers[0], payload, func(err error) {
			if err != nil {
				try(servers[1:])
			} else {
				f.counts[notified].Add(1)
			}
		})
	}
	try(f.preferred(p.From))
}

// describe returns an error's text for administrators.
func describe(err error) string {
	if _, ok := errors.AsType[*fault.Error](err); ok {
		return fault.Public(err)
	}
	return err.Error()
}
