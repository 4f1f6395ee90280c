package pws

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode"

	"muster/feature/presence/pws/state"
	"muster/fsm/config"
	"muster/internal/model/pwsapi"
	"muster/internal/network/netlist"
	"muster/internal/network/sockets"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/internal/security/tlspolicy"
	"muster/monitor/health"
)

var (
	setNetworks = config.String("pws.callback_networks", "", checkNetworks, config.Cluster,
		"IP addresses and networks (CIDR) to which the Presence Web Service may send callbacks. Checked for every connection, after DNS resolution. Empty: no callbacks.").List(config.Commas)
	setAuthorities = config.Certificates("pws.callback_authorities",
		"CA certificates (PEM) for verifying HTTPS callback endpoints. Empty: use tls.trusted_cas and the system's CAs.")
)

func checkNetworks(text string) error {
	_, err := netlist.Parse(text)
	return err
}

var alarmCallback = health.DeclareAlarm(health.Condition{Name: "pws-callback-failed", Scope: health.Node, Severity: health.Warning,
	Title: "Presence callbacks cannot be delivered", Page: "integrations/pws", Action: "pws.status",
	Effect: "Presence Web Service callbacks to an application's endpoint keep failing, so the application misses presence changes. The callbacks are retried.",
	Remedy: "Read the error in the status. Check the endpoint and `pws.callback_networks`."})

var textCallback = phrase.New("alarm.pws-callback-failed",
	"callbacks to endpoint %d of the application %s fail, so it misses presence changes: %s. Retrying; see muster status pws")

const askFailures rpc.Node[rpc.None, []failure] = "pws.failures"

const (
	callbackTimeout = 5 * time.Second
	parallelCalls   = 8 // to one endpoint, from one node
	alarmAfter      = 3 // consecutive failures
	maxResponseHead = 16 << 10
)

// callbacks sends notifications. Each endpoint has its own connections, so a slow one delays only itself.
type callbacks struct {
	f            *Feature
	allowed      netlist.Matcher
	sent, failed atomic.Int64

	mu        sync.Mutex
	endpoints map[uint32]*destination
}

// destination is an endpoint as this node knows it. All but slots is guarded by callbacks.mu.
type destination struct {
	slots   chan struct{}
	url     string
	waiting int // deliveries in progress
	failure
}

// failure describes the consecutive failures of an endpoint.
type failure struct {
	Endpoint    uint32
	Application string
	Count       int
	Error       string
}

func (c *callbacks) allows(ip netip.Addr) bool {
	return c.allowed.Contains(c.f.router.Live().String(setNetworks), ip)
}

// checkURL rejects at registration what can never be called. Host names are checked when they are resolved.
func (c *callbacks) checkURL(text string) error {
	if strings.ContainsFunc(text, unicode.IsSpace) {
		return pwsapi.SpacesInURL.Err("the URL contains spaces")
	}
	u, err := url.Parse(text)
	if err != nil || len(text) > state.MaxURL || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
		return pwsapi.BadURL.Err("an endpoint needs an http or https URL of at most 2048 bytes, without credentials")
	}
	if ip, err := netip.ParseAddr(u.Hostname()); err == nil && !c.allows(ip) || c.f.router.Live().String(setNetworks) == "" {
		return pwsapi.BadURL.Err("callbacks to this address are not allowed: ask the administrator to add it to pws.callback_networks")
	}
	return nil
}

// deliver calls a subscription's endpoint until it accepts the notification, the subscription ends or ctx ends.
func (c *callbacks) deliver(ctx context.Context, key state.SubscriptionKey) {
	r := c.f.router.State()
	var d *destination
	defer func() { c.release(d) }()
	for failures := 1; ctx.Err() == nil; failures++ {
		sub := state.GetSubscription(r, key)
		e := state.GetEndpoint(r, sub.GetEndpoint())
		if e == nil || expired(e.Expires) || expired(sub.Expires) {
			return
		}
		previous := d
		d = c.acquire(e)
		c.release(previous)
		select {
		case d.slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		err := c.call(context.WithoutCancel(ctx), e.Url, sub.Id) // an application may read before it answers
		<-d.slots
		if c.record(d, err); err == nil {
			return
		}
		select {
		case <-time.After(pause.Backoff{}.Delay(failures)):
		case <-ctx.Done():
		}
	}
}

func (c *callbacks) acquire(e *state.Endpoint) *destination {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.endpoints[e.Id]
	if d == nil || d.url != e.Url { // IDs are reused
		d = &destination{slots: make(chan struct{}, parallelCalls), url: e.Url, Endpoint: e.Id, Application: e.Application}
		c.endpoints[e.Id] = d
	}
	d.waiting++
	return d
}

func (c *callbacks) release(d *destination) {
	if d == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if d.waiting--; d.waiting == 0 && c.endpoints[d.Endpoint] == d {
		delete(c.endpoints, d.Endpoint)
	}
}

func (c *callbacks) record(d *destination, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.sent.Add(1)
		d.Count, d.Error = 0, ""
		return
	}
	c.failed.Add(1)
	if d.Count, d.Error = d.Count+1, err.Error(); d.Count == alarmAfter {
		c.f.router.Logger().Warn("pws_callback_failed", "application", d.Application, "endpoint", d.Endpoint, "error", err)
	}
}

// call makes one request on a connection of its own, so that every request is checked against the current allow list.
// It uses no proxy and follows no redirect.
func (c *callbacks) call(ctx context.Context, endpoint string, subscription uint32) error {
	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint, nil)
	if err != nil {
		return errors.New("invalid URL")
	}
	req.URL.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&id="+strconv.FormatUint(uint64(subscription), 10)+"&eventType=PRESENCE_NOTIFICATION", "&")
	req.Header.Set("User-Agent", "Muster")
	dialer := sockets.Dialer{Timeout: callbackTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		if to, err := netip.ParseAddrPort(address); err != nil || !c.allows(to.Addr()) {
			return errors.New("the address is not in pws.callback_networks")
		}
		return nil
	}}
	transport := &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true, TLSHandshakeTimeout: callbackTimeout, MaxResponseHeaderBytes: maxResponseHead}
	var client http.RoundTripper = transport
	if live := c.f.router.Live(); req.URL.Scheme == "https" { // plain HTTP need not parse the CAs for each request
		client = live.TLS().Transport(tlspolicy.Link{CAs: live.String(setAuthorities)}, transport)
	}
	res, err := client.RoundTrip(req)
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return fmt.Errorf("no response within %d seconds", seconds(callbackTimeout))
	} else if err != nil {
		return err
	}
	res.Body.Close()
	if res.StatusCode/100 != 2 {
		return fmt.Errorf("HTTP status %d", res.StatusCode)
	}
	return nil
}

// failures returns the endpoints whose last callback from this node failed, in order of ID.
func (c *callbacks) failures() (all []failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.endpoints)) {
		if d := c.endpoints[id]; d.Count > 0 {
			all = append(all, d.failure)
		}
	}
	return all
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	for _, e := range f.callbacks.failures() {
		if e.Count >= alarmAfter {
			return []health.Alarm{alarmCallback.Alarm(textCallback.Text(e.Endpoint, e.Application, e.Error))}
		}
	}
	return nil
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	f.notifier.mu.Lock()
	served := len(f.notifier.watches)
	f.notifier.mu.Unlock()
	return []metric.Sample{
		metric.Gauge("muster_pws_subscriptions", "Presence Web Service subscriptions for which this node sends callbacks.", float64(served)),
		metric.Counter("muster_pws_callbacks_total", "Presence Web Service callbacks that an endpoint accepted.", float64(f.callbacks.sent.Load())),
		metric.Counter("muster_pws_callback_failures_total", "Failed Presence Web Service callback attempts.", float64(f.callbacks.failed.Load())),
	}
}
