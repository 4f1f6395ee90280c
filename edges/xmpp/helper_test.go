package xmpp

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/auth"
	"muster/auth/sasl"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/security/certs"
	"muster/internal/security/scram"
	"muster/internal/testutil/loopback"
	"muster/internal/testutil/routertest"
	"muster/internal/testutil/xmpptest"
	"muster/log"
	"muster/router"
	routersession "muster/router/session"
	"muster/router/stanza"
)

const (
	testDomain   = "example.com"
	testPassword = "pencil"
	testRounds   = 64 // iterations: tests need no strength
	testPatience = time.Minute
)

var testKey = []byte("a key of the cluster, for tests only")

// fakeRouter stands in for the router: it delivers messages between its own sessions and records the rest.
type fakeRouter struct {
	claims    atomic.Uint64
	extension atomic.Int64 // of the time to resume, as during a failover
	onSuspend func()
	mu        sync.Mutex
	sessions  map[jid.JID]*fakeSession
	bound     []*fakeSession
	bindErr   error
	told      []byte                                       // to who binds with the login
	silent    bool                                         // sessions do not hear what is handled
	bindWait  func(context.Context)                        // nil: does not wait
	receive   func(s *fakeSession, p *stanza.Packet) error // nil: route
	received  []*stanza.Packet
	wishes    [][]Wish                                                                     // of each binding
	resume    func(context.Context, router.ResumeRequest) (Session, router.Resumed, error) // nil: there is no session
	location  string                                                                       // where clients are to resume
	direct    string                                                                       // and those with direct TLS
	onBind    func(*fakeSession)                                                           // nil: nothing; called before the edge knows

	departing bool // sessions are left to other nodes
}

type fakeSession struct {
	r           *fakeRouter
	full        jid.JID
	sink        Sink
	ended       chan struct{}
	once        sync.Once
	clean       bool
	undelivered []*stanza.Packet
	number      uint64
	record      router.Record
	handled     uint64   // stanzas taken
	taken       []uint64 // kept messages that the client has
	moved       bool     // it goes on elsewhere
	unreachable atomic.Bool
}

func (r *fakeRouter) Bind(ctx context.Context, b BindRequest) (Session, error) {
	r.mu.Lock()
	if wait := r.bindWait; wait != nil {
		r.mu.Unlock()
		wait(ctx)
		r.mu.Lock()
	}
	defer r.mu.Unlock()
	if r.bindErr != nil {
		return nil, r.bindErr
	}
	res := b.Resource
	if res == "" {
		res = fmt.Sprintf("made-%d", len(r.bound))
	}
	r.wishes = append(r.wishes, b.Features)
	s := &fakeSession{r: r, number: uint64(len(r.bound)) + 1, full: b.User.WithResource(res), sink: b.Sink, ended: make(chan struct{})}
	if old := r.sessions[s.full]; old != nil {
		go old.sink.End(stanza.StreamConflict, "replaced")
	}
	r.sessions[s.full] = s
	if r.onBind != nil {
		r.onBind(s)
	}
	r.bound = append(r.bound, s)
	return s, nil
}

func (r *fakeRouter) Resume(ctx context.Context, q router.ResumeRequest) (Session, router.Resumed, error) {
	if r.resume != nil {
		return r.resume(ctx, q)
	}
	return nil, router.Resumed{}, fault.New(fault.NotFound, "fake.resume", "", "")
}

func (r *fakeRouter) StreamFeatures() []byte {
	return []byte(`<ver xmlns="urn:xmpp:features:rosterver"/>`)
}

func (r *fakeRouter) LastResumption(uint64) int64 { return 0 }

func (r *fakeRouter) Retain(_ context.Context, _ router.ResumeRequest, claims uint64) (router.Ownership, error) {
	if r.claims.Load() > claims {
		return router.Superseded, nil
	}
	return router.Owned, nil
}

func (r *fakeRouter) SuspendSessions(context.Context) {
	r.mu.Lock()
	fn := r.onSuspend
	r.mu.Unlock()
	if fn != nil {
		fn()
	}
}

func (r *fakeRouter) ResumeExtension() time.Duration { return time.Duration(r.extension.Load()) }

func (r *fakeRouter) SetAdopter(router.Adopter) {}

func (r *fakeRouter) BindFeatures() []string { return []string{stanza.NSCarbons} }

func (r *fakeRouter) Bound(jid.JID) []byte { return r.told }

func (r *fakeRouter) packets() []*stanza.Packet {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*stanza.Packet(nil), r.received...)
}

func (r *fakeRouter) session(full string) *fakeSession {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sessions[jid.MustParse(full)]
}

func (s *fakeSession) JID() jid.JID { return s.full }

func (s *fakeSession) Receive(ctx context.Context, p *stanza.Packet) error {
	err := s.take(ctx, p)
	s.r.mu.Lock()
	silent := s.r.silent
	s.r.mu.Unlock()
	if err == nil && !silent {
		s.handled++
		s.sink.(router.Counter).Handled(s.handled, s.handled)
	}
	return err
}

func (s *fakeSession) Skip() {
	s.handled++
	s.sink.(router.Counter).Handled(s.handled, s.handled)
}

func (s *fakeSession) Location(direct bool) string {
	if direct {
		return s.r.direct
	}
	return s.r.location
}

func (s *fakeSession) ID() uint64 { return s.number }

func (s *fakeSession) Record(rec router.Record) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	s.record = rec
}

func (s *fakeSession) Confirm(uint64, bool) {}

func (s *fakeSession) RepeatPresence() {}

func (s *fakeSession) SetUnreachable(since time.Time) { s.unreachable.Store(!since.IsZero()) }

func (s *fakeSession) Dated(queue []*stanza.Packet, _ []time.Time) []*stanza.Packet { return queue }

func (s *fakeSession) SetGrant(routersession.Grant) {}

func (s *fakeSession) Offered() bool { return false }

func (s *fakeSession) Reclaim() {}

func (s *fakeSession) Supersede() {
	s.moved = true
	s.Terminate(stanza.StreamConflict, "")
}

func (s *fakeSession) Moved() bool { return s.moved }

func (s *fakeSession) Terminate(cond stanza.StreamCondition, text string) { s.sink.End(cond, text) }

// Suspend implements Session.
func (s *fakeSession) Suspend() bool {
	s.r.mu.Lock()
	departing := s.r.departing
	s.r.mu.Unlock()
	departing = departing && s.sink.(router.Mover).Detach()
	if departing {
		s.sink.(router.Suspender).Suspend()
	}
	return departing
}

func (s *fakeSession) Acknowledged(ps []*stanza.Packet) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	for _, p := range ps {
		s.taken = append(s.taken, p.Number)
	}
}

// confirmed returns the kept messages that the client has.
func (s *fakeSession) confirmed() []uint64 {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	return slices.Clone(s.taken)
}

func (s *fakeSession) take(_ context.Context, p *stanza.Packet) error {
	s.r.mu.Lock()
	s.r.received = append(s.r.received, p)
	fn, to := s.r.receive, s.r.sessions[p.To]
	s.r.mu.Unlock()
	if fn != nil {
		return fn(s, p)
	}
	if to != nil {
		return to.sink.Deliver(p)
	}
	if p.IsRequest() && p.Has(stanza.NSPing, "ping") {
		return s.sink.Deliver(p.Result(nil))
	}
	return nil
}

func (s *fakeSession) End(clean bool, undelivered []*stanza.Packet) {
	s.once.Do(func() {
		s.clean, s.undelivered = clean, undelivered
		close(s.ended)
	})
}

func (s *fakeSession) wait(t *testing.T) {
	t.Helper()
	select {
	case <-s.ended:
	case <-time.After(testPatience):
		t.Fatalf("%s: the session was not ended", s.full)
	}
}

// accounts is a directory of alice, bob and carol, who is disabled; all have the same password.
type accounts map[string]sasl.Account

func (a accounts) Account(j jid.JID) (sasl.Account, bool) {
	acc, ok := a[j.String()]
	return acc, ok
}

func testAccounts(tb testing.TB) accounts {
	tb.Helper()
	out := accounts{}
	for _, name := range []string{"alice", "bob", "carol", "admin"} {
		v256, v1, err := scram.Derive(testPassword, []byte("salt of "+name), testRounds)
		if err != nil {
			tb.Fatal(err)
		}
		j := jid.MustParse(name + "@" + testDomain)
		out[j.String()] = sasl.Account{User: j, SHA256: v256, SHA1: v1, Disabled: name == "carol", Admin: name == "admin"}
	}
	return out
}

// testCA is not cached, because tests run on different clocks.
func testCA() (*certs.CA, error) { return certs.NewCA("test", time.Now()) }

// timed runs a test in virtual time. Only real sockets reach the poller, so TestTimeoutsOnSockets (build tag long)
// replaces it and repeats these tests. Tests that involve no timer always use real sockets.
var timed = loopback.Simulate

// fixture is a started server.
type fixture struct {
	tb     testing.TB
	srv    *Server
	router *fakeRouter
	rig    *routertest.Log
	live   *config.Live
	logs   *logBuffer
	ca     *certs.CA

	protocols []string // that its browsers offer with ALPN
}

type logBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// start runs a server with settings (name, value, …) on ports of its own.
func start(tb testing.TB, settings ...string) *fixture {
	tb.Helper()
	return startWith(tb, func(*Options) {}, settings...)
}

func startWith(tb testing.TB, change func(*Options), settings ...string) *fixture {
	tb.Helper()
	return startWithAuth(tb, func(o *Options, _ *auth.Options) { change(o) }, settings...)
}

// withAuth completes o with an authentication service on the same state.
func withAuth(o Options, a auth.Options) Options {
	a.State, a.Live, a.Key, a.Logger = o.State, o.Live, o.Key, o.Logger
	o.Auth = auth.New(a)
	return o
}

func testAuth(tb testing.TB) auth.Options {
	return auth.Options{Accounts: testAccounts(tb), Iterations: func(string) int { return testRounds }}
}

func startWithAuth(tb testing.TB, change func(*Options, *auth.Options), settings ...string) *fixture {
	tb.Helper()
	n := routertest.Alone(tb, []fsm.Module{cluster.Module(), config.Module()}, nil)
	n.Cluster.Control.Must(config.AddDomainEntry(testDomain), cluster.UpdateEntry(1, "n1.example.net:1", nil))
	return startOn(tb, n, change, settings...)
}

func startOn(tb testing.TB, n *routertest.Node, change func(*Options, *auth.Options), settings ...string) *fixture {
	tb.Helper()
	ca, err := testCA()
	if err != nil {
		tb.Fatal(err)
	}
	source, err := ca.IssueSource(time.Now(), testDomain)
	if err != nil {
		tb.Fatal(err)
	}
	f := &fixture{tb: tb, rig: n.Cluster.Control, live: n.Live, logs: &logBuffer{}, ca: ca,
		router: &fakeRouter{sessions: map[jid.JID]*fakeSession{}}}
	f.relaxLoginTimeouts()
	for i := 0; i+1 < len(settings); i += 2 {
		f.set(settings[i], settings[i+1])
	}
	o := Options{
		Node: 1, StartTLS: []string{"127.0.0.1:0"}, DirectTLS: []string{"127.0.0.1:0"}, Certs: source, Router: f.router,
		State: n.Control.M, Live: f.live, Key: testKey, Listen: loopback.Of(tb).Listen,
		Logger: slog.New(slog.NewTextHandler(f.logs, nil)),
	}
	a := testAuth(tb)
	change(&o, &a)
	if f.srv, err = New(withAuth(o, a)); err != nil {
		tb.Fatal(err)
	}
	if err := f.srv.Start(context.Background()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(f.stop)
	return f
}

func (f *fixture) set(name, value string) {
	f.tb.Helper()
	f.rig.Must(config.SetEntry(name, value, 0))
}

// relaxLoginTimeouts raises the defaults that an overloaded machine could exceed.
func (f *fixture) relaxLoginTimeouts() {
	for _, name := range []string{"c2s.header_timeout", "c2s.login_wait", "c2s.login_timeout"} {
		f.set(name, "2m")
	}
}

// in returns the fixture for a subtest.
func (f *fixture) in(t *testing.T) *fixture {
	sub := *f
	sub.tb = t
	return &sub
}

func (f *fixture) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = f.srv.Stop(ctx)
}

// until waits for a condition.
func (f *fixture) until(what string, cond func() bool) {
	f.tb.Helper()
	for end := time.Now().Add(testPatience); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			f.tb.Fatalf("waited in vain: %s", what)
		}
	}
}

// client is a scripted client of a fixture.
type client struct {
	*xmpptest.Stream
	full string
}

func (f *fixture) dial() *client { return f.dialTo(0) }

func (f *fixture) dialTo(listener int) *client {
	f.tb.Helper()
	c, err := loopback.Of(f.tb).Dial(context.Background(), f.srv.Addresses()[listener].String())
	if err != nil {
		f.tb.Fatal(err)
	}
	return &client{Stream: xmpptest.New(f.tb, c)}
}

func (f *fixture) tlsConfig() *tls.Config {
	return &tls.Config{RootCAs: f.ca.Pool(), ServerName: testDomain}
}

func (c *client) tcp() *net.TCPConn {
	if t, ok := c.Conn.(*tls.Conn); ok {
		return t.NetConn().(*net.TCPConn)
	}
	return c.Conn.(*net.TCPConn)
}

// tlsClient negotiates TLS from the first byte on.
func tlsClient(f *fixture, c *client) net.Conn {
	c.TB.Helper()
	t := tls.Client(c.Conn, f.tlsConfig())
	if err := t.Handshake(); err != nil {
		c.TB.Fatal(err)
	}
	return t
}

const openStream = `<?xml version='1.0'?><stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' to='example.com' version='1.0'>`

func (c *client) startTLS(f *fixture) {
	c.TB.Helper()
	c.Send(openStream)
	c.Expect(`<starttls [^>]*><required/></starttls></stream:features>`)
	c.Send(`<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>`)
	c.Expect(`<proceed [^>]*/>`)
	c.secure(f)
}

func (c *client) secure(f *fixture) {
	c.TB.Helper()
	c.Conn = tlsClient(f, c)
	c.Open(openStream)
}

func (c *client) login(user string) {
	c.TB.Helper()
	c.Login(openStream, user, testPassword)
}

func (c *client) bind(resource string) {
	c.TB.Helper()
	c.full = c.Bind(resource)
}

// online returns a logged-in client with a session.
func (f *fixture) online(user, resource string) *client {
	f.tb.Helper()
	c := f.dial()
	c.startTLS(f)
	c.login(user)
	c.bind(resource)
	return c
}

func addDomain(name string) *log.Entry { return config.AddDomainEntry(name) }
