// Package calendar reads free/busy information from Exchange (EWS: SOAP over HTTPS), Microsoft 365 (Graph), or any
// server that publishes it as iCalendar (RFC 5545).
//
// Callers: the node opens it, and the calendar feature queries it. Invariants: the password is sent only over TLS with
// a verified certificate, and appears in no error; meeting details are neither requested nor parsed; response sizes are
// bounded.
package calendar

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"sync"
	"time"

	"muster/edges"
	"muster/fsm/config"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/model/freebusy"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/monitor"
)

// Edge declares the edge. It listens nowhere: it asks.
func Edge() edges.Edge {
	return edges.Edge{Name: "calendar", Harm: monitor.ImpactNone, Open: open}
}

// feature is what this edge works for.
type feature interface {
	UseCalendars(freebusy.Server)
	CalendarPassword() (string, error)
}

func open(n *edges.Node) (monitor.Service, error) {
	for _, f := range n.Features {
		if f, ok := f.(feature); ok {
			c := New(n.Live, n.Outside, f.CalendarPassword)
			f.UseCalendars(c)
			return service{c}, nil
		}
	}
	return nil, fault.New(fault.Internal, "calendar.open", "", "internal error: the calendar service cannot start, because this build of musterd does not include it")
}

// service is the edge as the data monitor sees it.
type service struct{ c *Client }

// Name implements monitor.Service.
func (service) Name() string { return "calendars" }

// Needs implements monitor.Service.
func (service) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (service) Health() monitor.Health { return monitor.Health{State: monitor.Started} }

// Start implements monitor.Service.
func (service) Start(context.Context) error { return nil }

// Stop implements monitor.Service.
func (s service) Stop(context.Context) error {
	s.c.close()
	return nil
}

// Client is the calendar server that the settings describe.
type Client struct {
	live   *config.Live
	secret func() (string, error)
	hub    *outside.Hub
	system *outside.System

	mu      sync.Mutex
	text    string // the settings that current follows
	current way
}

var (
	_ freebusy.Server = (*Client)(nil)
	_ freebusy.Teller = (*Client)(nil)
)

// way is how one kind of server is asked.
type way interface {
	limits() freebusy.Limits
	read(ctx context.Context, server string, mailboxes []string, from, to time.Time) ([]freebusy.Answer, error)
	examine(ctx context.Context, mailbox string, tell *steps)
	close()
}

// teller is a way on which the server also tells of changes.
type teller interface {
	told() int
	tell(ctx context.Context, mailboxes []string, changed func(mailboxes []string)) (server string, err error)
}

// New returns the client. secret is the password of calendar.user; "" if none is set.
func New(live *config.Live, hub *outside.Hub, secret func() (string, error)) *Client {
	c := &Client{live: live, hub: hub, secret: secret}
	c.system = hub.System(outside.Spec{Name: "calendar", Test: "muster test calendar", OwnAlarm: true, Config: c.config,
		Backoff: pause.Backoff{First: 5 * time.Second, Max: 2 * time.Minute}})
	return c
}

// System implements freebusy.Server.
func (c *Client) System() *outside.System { return c.system }

func (c *Client) config() outside.Config {
	if c.live.String(setKind) == off {
		return outside.Config{}
	}
	return outside.Config{Servers: c.account().names(), Credentials: c.Settings(), Timeout: answerTime}
}

// account is what the settings say.
type account struct {
	kind, servers, user, certificate, tenant, login, url string
	password                                             string
	missing                                              error // why there is no password
	hub                                                  *outside.Hub
}

// names returns the servers as the failure policy knows them. Incomplete settings yield the kind, so that their error is tracked too.
func (a account) names() (all []string) {
	var servers []*url.URL
	switch a.kind {
	case exchangeKind:
		servers, _ = parseServers(a.servers, exchangePath)
	case microsoft365:
		servers, _ = parseServers(cmp.Or(a.servers, graphServer), "")
	case icalendar:
		if u, err := url.Parse(placeFor(a.url, "u@example.com")); err == nil && u.Host != "" {
			return []string{u.Host}
		}
	}
	for _, u := range servers {
		all = append(all, nameOf(u))
	}
	if len(all) == 0 {
		return []string{a.kind}
	}
	return all
}

func nameOf(u *url.URL) string { return u.Host + strings.TrimSuffix(u.Path, exchangePath) }

func (c *Client) account() account {
	a := account{kind: c.live.String(setKind), servers: c.live.String(setServers), user: c.live.String(setUser), certificate: c.live.String(setCertificate),
		tenant: c.live.String(setTenant), login: c.live.String(setLogin), url: c.live.String(setURL), hub: c.hub}
	a.password, a.missing = c.secret()
	return a
}

// Settings implements freebusy.Server.
func (c *Client) Settings() string {
	a := c.account()
	if a.kind == off {
		return ""
	}
	return strings.Join([]string{a.kind, a.servers, a.user, a.certificate, a.tenant, a.login, a.url, a.password}, "\x00")
}

// way returns how the settings want the server to be asked now.
func (c *Client) way() (way, error) {
	text := c.Settings()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil && c.text == text {
		return c.current, nil
	}
	if c.current != nil {
		c.current.close()
		c.current = nil
	}
	w, err := c.account().way()
	if err == nil {
		c.text, c.current = text, w
	}
	return w, err
}

func (a account) way() (way, error) {
	switch a.kind {
	case exchangeKind:
		return newExchange(a)
	case microsoft365:
		return newGraph(a)
	case icalendar:
		return newPublished(a)
	}
	return nil, incomplete("no calendar server is configured: set calendar.kind")
}

// incomplete is the fault of settings that do not suffice.
func incomplete(text string) error {
	return fault.New(fault.BadRequest, "calendar.settings", "", text)
}

func (c *Client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil {
		c.current.close()
		c.current = nil
	}
}

// Limits implements freebusy.Server.
func (c *Client) Limits() freebusy.Limits {
	w, err := c.way()
	if err != nil {
		return freebusy.Limits{Batch: 1, Concurrent: 1} // Read tells what is missing
	}
	return w.limits()
}

// Read implements freebusy.Server.
func (c *Client) Read(ctx context.Context, mailboxes []string, from, to time.Time) (got []freebusy.Answer, err error) {
	err = c.system.Do(ctx, func(ctx context.Context, server string) error {
		w, err := c.way()
		if err == nil {
			got, err = w.read(ctx, server, mailboxes, from, to)
		}
		return err
	})
	return got, err
}

// Told implements freebusy.Teller.
func (c *Client) Told() int {
	if w, err := c.way(); err == nil {
		if t, ok := w.(teller); ok {
			return t.told()
		}
	}
	return 0
}

// Tell implements freebusy.Teller.
func (c *Client) Tell(ctx context.Context, mailboxes []string, changed func(mailboxes []string)) error {
	record := c.system.Begin()
	w, err := c.way()
	if err != nil {
		return err
	}
	t, ok := w.(teller)
	if !ok {
		return fault.New(fault.NotSupported, "calendar.tell", "", "this calendar type does not support change notifications; calendars are polled instead")
	}
	if err := c.system.Suspended(); err != nil {
		return err
	}
	server, err := t.tell(ctx, mailboxes, changed)
	if outside.ClassOf(err) == outside.Rejected { // other failures of a stream leave polling alone
		record(server, err)
	}
	return err
}

// Examine implements freebusy.Server. It has connections of its own.
func (c *Client) Examine(ctx context.Context, mailbox string) []operation.Step {
	tell := &steps{ctx: outside.AsTest(ctx), system: c.system, all: []operation.Step{}}
	unsaved := &Client{live: c.live.With(draft.Settings(ctx)), hub: c.hub, secret: func() (string, error) {
		return draft.Secret(ctx, freebusy.SecretName, func(string) (string, error) { return c.secret() })
	}}
	w, err := unsaved.account().way()
	if err != nil {
		tell.try("settings", func(context.Context) (string, error) { return "", err })
		return tell.all
	}
	defer w.close()
	w.examine(ctx, mailbox, tell)
	return tell.all
}
