// Package xmpp is the client-to-server (c2s) edge. It accepts XMPP clients over TCP (RFC 6120) and, on the HTTPS port,
// over WebSocket (RFC 7395) and BOSH (XEP-0206). It negotiates TLS, authentication and resource binding, and passes
// stanzas between clients and the router. It checks only a stanza's syntax and sender.
//
// A stream is one connection. A stream binds a session, which outlives it if stream management (XEP-0198) lets another
// stream resume the session. A stream's input is handled by one goroutine at a time; a session's output goes into a
// bounded queue, written by a goroutine that exists only while there is output. On Linux an idle TCP connection holds
// no goroutine. The node creates a Server; the data monitor starts and stops it as a service.
//
// Invariants: only STARTTLS is accepted before TLS, only SASL (and registration, if enabled) before login, and only
// binding and resumption before a session exists; every stanza passed to the router has the session's full JID as its
// sender; a stanza from the router is written, buffered for resumption, or returned when the session ends; every
// resource that a client can consume is limited.
package xmpp

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/auth"
	"muster/auth/sasl"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/monitor"
	"muster/router"
	routersession "muster/router/session"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// ServiceName is the name of this service in the data monitor.
const ServiceName = "client-connections"

// Certificates hands out the server's certificate; *certs.Source is one.
type Certificates interface {
	GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error)
}

// Session is what the router gives for a bound client; *router.Session is one.
type Session interface {
	// Terminate ends the session from the server's side; the router calls Sink.End.
	Terminate(cond stanza.StreamCondition, text string)
	JID() jid.JID
	ID() uint64
	Receive(ctx context.Context, p *stanza.Packet) error
	Skip()
	Acknowledged(ps []*stanza.Packet)
	Record(rec router.Record)
	SetGrant(g routersession.Grant)
	Location(direct bool) string
	Confirm(input uint64, urgent bool)
	Suspend() bool
	Supersede()
	Offered() bool
	Reclaim()
	RepeatPresence()
	SetUnreachable(since time.Time)
	Dated(queue []*stanza.Packet, queued []time.Time) []*stanza.Packet
	Moved() bool
	End(clean bool, undelivered []*stanza.Packet)
}

// Binder is what the edge needs of the router; ForRouter makes one.
type Binder interface {
	// Bind makes a session whose stanzas go to sink.
	Bind(ctx context.Context, b BindRequest) (Session, error)
	// Resume makes a session that is on record in the cluster one whose stanzas go to q.Sink.
	Resume(ctx context.Context, q router.ResumeRequest) (Session, router.Resumed, error)
	// LastResumption returns router.ResumeRequest.After.
	LastResumption(session uint64) int64
	// Retain checks a request for a session that this node has, or had, under a claim number.
	Retain(ctx context.Context, q router.ResumeRequest, claims uint64) (router.Ownership, error)
	// ResumeExtension returns for how long past its timeout a disconnected session is kept at present.
	ResumeExtension() time.Duration
	// SuspendSessions hands the resumable sessions over to the other nodes, if this node stops as a whole.
	SuspendSessions(ctx context.Context)
	// SetAdopter registers the function that takes over a stopping node's sessions.
	SetAdopter(fn router.Adopter)
	// StreamFeatures returns what the features add to the stream features after login, canonical.
	StreamFeatures() []byte
	// BindFeatures returns the namespaces of the features that a client can turn on while it binds.
	BindFeatures() []string
	// Bound returns what the features tell a client that binds with its login, canonical.
	Bound(user jid.JID) []byte
}

// Options are what a Server needs.
type Options struct {
	Node       uint32                                     // this node's id; resumption ids carry it
	StartTLS   []string                                   // addresses for STARTTLS, usually ":5222"
	DirectTLS  []string                                   // addresses for direct TLS (XEP-0368), usually ":5223"
	BOSH       []string                                   // addresses for BOSH alone (XEP-0124), besides the HTTPS port
	Redirect   func(location string) bool                 // whether Move may name another node's address in <see-other-host/>; nil: never
	Certs      Certificates                               //
	Router     Binder                                     //
	State      fsm.Reader                                 // served domains
	Live       *config.Live                               // settings
	Auth       *auth.Service                              // password checks, lockout and login history
	Registrar  Registrar                                  // makes accounts for clients that have none; nil: nobody does
	Key        []byte                                     // the cluster's secret: resumption ids, resources and tokens derive from it
	VoidTokens VoidTokens                                 // nil: no client gets a token (XEP-0484)
	Closed     func() string                              // why clients are refused while the service is stopped; nil: nobody knows
	Congestion func() float64                             // above 1, it divides the number of concurrent logins; nil: 1
	Listen     func(address string) (net.Listener, error) // nil: TCP
	WrapHTTP   func(http.Handler) http.Handler            // middleware for the BOSH port; nil: none
	Logger     *slog.Logger                               // nil: slog.Default
}

// Server serves XMPP clients on one node. It can be started again after Stop.
type Server struct {
	o          Options
	auth       *sasl.Authenticator
	tokens     *tokens
	counters   counters
	workers    *workers
	admission  *admission
	startTLS   *tls.Config
	directTLS  *tls.Config
	before     *xmltok.Options // limits before login
	after      *xmltok.Options // and after
	webBefore  *xmltok.Options // the same over WebSocket
	webAfter   *xmltok.Options
	boshBefore *xmltok.Options // and over BOSH
	boshAfter  *xmltok.Options
	refusing   atomic.Bool // see AcceptClients

	resumeWait  time.Duration // resumeWait, but in tests
	partingTime time.Duration // partingTime, but in tests

	mu      sync.Mutex
	run     *run    // nil: not started
	last    *run    // the present run or the one before
	earlier traffic // of the runs before last
	started time.Time
}

var _ monitor.Service = (*Server)(nil)

// run is one life of the server, between Start and Stop.
type run struct {
	srv        *Server
	ctx        context.Context
	cancel     context.CancelFunc
	ports      ports
	boshPorts  []net.Listener
	moves      moves
	gate       *gate
	streams    *streamSet
	resumable  *resumables
	bound      bindings
	web        []*http.Server // that answer on Options.BOSH
	poller     *poller        // nil where connections cannot be parked
	done       sync.WaitGroup
	stopping   atomic.Bool
	handedOver atomic.Bool // while stopping: a session that loses its connection now ends
}

// New returns a server that is not started. The error is a fault with code BadRequest that says what is missing.
func New(o Options) (*Server, error) {
	switch {
	case o.Certs == nil, o.Router == nil, o.State == nil, o.Live == nil, o.Auth == nil:
		return nil, fault.New(fault.BadRequest, "xmpp.new", "", "internal error: the XMPP service cannot start: certificates, router, state, settings and authentication are needed")
	case len(o.Key) < minKey:
		return nil, fault.New(fault.BadRequest, "xmpp.new", "", "internal error: the XMPP service's secret key is shorter than 16 bytes")
	}
	o.complete()
	s := &Server{o: o, workers: newWorkers(), resumeWait: resumeWait, partingTime: partingTime}
	s.admission = newAdmission(s)
	s.tokens = newTokens(s)
	s.auth = o.Auth.SASL(s.tokens)
	s.startTLS = s.tlsConfig()
	s.directTLS = s.tlsConfig("xmpp-client")
	s.before = xmltok.Options{MaxBytes: xmltok.UnauthenticatedMaxBytes, MaxDepth: maxDepthBefore, MaxElements: maxElementsBefore}.WithDefaults()
	s.after = xmltok.Options{MaxBytes: MaxStanzaBytes}.WithDefaults()
	s.webBefore, s.webAfter = framed(s.before), framed(s.after)
	s.boshBefore, s.boshAfter = wrapped(s.before), wrapped(s.after)
	return s, nil
}

// Name implements monitor.Service.
func (s *Server) Name() string { return ServiceName }

// Needs implements monitor.Service.
func (s *Server) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (s *Server) Health() monitor.Health {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run == nil {
		return monitor.Health{State: monitor.Stopped, Since: s.started}
	}
	return monitor.Health{State: monitor.Started, Since: s.started}
}

// Start opens the listeners and returns. The error is a fault that names the address.
func (s *Server) Start(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run != nil {
		return fault.New(fault.Conflict, "xmpp.start", "", "internal error: the XMPP service was started already")
	}
	r := &run{srv: s, gate: newGate(), streams: newStreamSet(), resumable: newResumables()}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	var err error
	if r.poller, err = newPoller(s.workers); err == nil {
		err = r.listen()
	}
	if err != nil {
		r.close()
		return err
	}
	s.o.Router.SetAdopter(s.adopt)
	s.workers.setStopped(false)
	r.done.Go(r.sweep)
	r.done.Go(func() { s.tokens.write(r.ctx) })
	if s.last != nil {
		in, out := s.last.streams.carried()
		s.earlier.in, s.earlier.out = s.earlier.in+in, s.earlier.out+out
	}
	s.run, s.last, s.started = r, r, time.Now()
	return nil
}

// Stop closes the listeners, tells every client <system-shutdown/>, ends all sessions and waits until they are gone or ctx ends.
func (s *Server) Stop(ctx context.Context) error {
	s.mu.Lock()
	r := s.run
	s.run, s.started = nil, time.Now()
	s.workers.setStopped(true)
	s.mu.Unlock()
	if r == nil {
		return nil
	}
	r.shutdown(ctx)
	return nil
}

func (s *Server) running() *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run
}

// Addresses returns where the server listens now, STARTTLS addresses first; for port 0 the port that was given.
func (s *Server) Addresses() []net.Addr {
	r := s.running()
	if r == nil {
		return nil
	}
	r.ports.mu.Lock()
	defer r.ports.mu.Unlock()
	var out []net.Addr
	for _, l := range slices.Concat(r.ports.listeners, r.boshPorts) {
		out = append(out, l.Addr())
	}
	return out
}
