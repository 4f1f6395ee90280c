// Package s2s implements XMPP server-to-server streams (RFC 6120), with dialback (XEP-0220, XEP-0185), certificate
// authentication (XEP-0178), acknowledgements (XEP-0198) and bidirectional streams (XEP-0288). It accepts inbound
// streams and maintains an outbound stream to each remote server that local users send to. It also accepts external
// components (XEP-0114).
//
// Callers: cmd/internal/modules lists Edge; the federation feature decides which domains are allowed and handles the
// stanzas. Invariants for s2s: TLS is mandatory; a stanza is accepted only from a domain authenticated on that stream;
// an inbound stanza is acknowledged after the feature has handled it; an outbound stanza counts as sent once the remote
// server acknowledges it, if that server supports acknowledgements.
//
// Scenario tests are in cmd/internal/scenarios/s2s_test.go, cmd/internal/scenarios/federation_test.go and
// cmd/internal/scenarios/transports_xmpp_test.go.
package s2s

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"muster/edges"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/monitor"
	"muster/monitor/health"
	"muster/router"
	"muster/router/stanza"
)

// ServiceName is the service's name.
const ServiceName = "server"

// Edge declares the edge.
func Edge() edges.Edge {
	return edges.Edge{
		Name: ServiceName, Harm: monitor.ImpactNone,
		Listeners: []edges.Listener{
			{Key: "listen", Name: "server", Default: ":5269", Demo: 5269, Help: "XMPP federation (s2s) with STARTTLS; open only while federation.policy is not off or push.gateways is set"},
			{Key: "tls_listen", Name: "server-tls", Help: "XMPP federation (s2s) with direct TLS, usually :5270"},
		},
		Open: func(n *edges.Node) (monitor.Service, error) { return open(n) },
	}
}

// Federation is the feature that this edge works for.
type Federation interface {
	// Federate tells the feature how to reach other servers.
	Federate(ways router.S2SEdge)
	// Open reports whether the cluster talks to any other server.
	Open() bool
	// Talks reports whether the cluster talks to a domain.
	Talks(domain string) bool
	// Ours reports whether other servers reach the addresses of a domain here.
	Ours(domain string) bool
	// UseDialback takes the check of this cluster's dialback keys, with which the feature answers peer clusters.
	UseDialback(issued func(receiving, originating, streamID, key string) bool)
	// PeerIssued reports whether a peer cluster issued a dialback key for a shared domain.
	PeerIssued(ctx context.Context, receiving, originating, streamID, key string) bool
	// Seen says that a domain's server has proved itself on a stream that it opened: it is there.
	Seen(domain string)
	// Receive deals with what one user of another server sent, in order: a few stanzas at once; again: it was tried before, and
	// may have succeeded. It returns how many are dealt with for good, from the first on, and why no more are.
	Receive(ctx context.Context, ps []*stanza.Packet, again bool) (dealt int, err error)
}

// Server is the edge's service.
type Server struct {
	n        *edges.Node
	fed      Federation
	resolver resolver
	dialer   func(ctx context.Context, network, address string) (net.Conn, error) // nil except in tests
	grants   grants

	mu        sync.Mutex
	ctx       context.Context // of the service while it runs
	cancel    context.CancelFunc
	listeners []net.Listener
	draining  bool
	trouble   string // why it does not listen though it should
	links     map[pair]*link
	swept     time.Time // when links was last pruned
	incoming  map[*incoming]struct{}
	sessions  map[string]*session // of streams from others, that may be resumed
	backs     map[pair]*back      // ways to others on streams that they opened
	peers     map[string]*peer    // what is counted, by domain

	poked chan struct{}
	work  sync.WaitGroup
	count struct{ in, out, failed, refused, slowed, overrun atomic.Uint64 } // slowed in nanoseconds
}

// pair is what a stream is for.
type pair struct{ local, remote string }

func open(n *edges.Node) (*Server, error) {
	s := &Server{n: n, links: map[pair]*link{}, incoming: map[*incoming]struct{}{}, sessions: map[string]*session{}, backs: map[pair]*back{}, peers: map[string]*peer{}, poked: make(chan struct{}, 1)}
	for _, f := range n.Features {
		if fed, ok := f.(Federation); ok {
			s.fed = fed
		}
	}
	if s.fed == nil {
		return nil, fault.New(fault.Internal, "server.open", "", "internal error: the federation service cannot start, because this build of musterd does not include it")
	}
	n.Router.Registry().OnRevoke(s.grants.revoked)
	s.fed.UseDialback(s.issued)
	s.fed.Federate(router.S2SEdge{Send: s.carry, Seen: s.retry, Probe: s.probe, Links: s.eachLink})
	return s, nil
}

var (
	_ monitor.Service = (*Server)(nil)
	_ edges.Hears     = (*Server)(nil)
	_ edges.Drainable = (*Server)(nil)
	_ metric.Source   = (*Server)(nil)

	_ health.Reporter = (*Server)(nil)
)

// Name implements monitor.Service.
func (*Server) Name() string { return ServiceName }

// Needs implements monitor.Service.
func (*Server) Needs() []monitor.Gate { return nil }

// Start implements monitor.Service. The ports open when there is somebody to talk to.
func (s *Server) Start(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	ctx := s.ctx
	s.work.Go(func() { s.tend(ctx) })
	s.poke()
	return nil
}

// Stop implements monitor.Service.
func (s *Server) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.cancel()
	s.closeInbound()
	s.mu.Unlock()
	done := make(chan struct{})
	go func() { s.work.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fault.Wrap(ctx.Err(), fault.Timeout, "server.stop", "")
	}
}

// SetDraining implements edges.Drainable. Remote servers reconnect to the domain's next SRV target.
func (s *Server) SetDraining(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining = on; on {
		s.closeInbound()
	}
	s.poke()
}

// closeInbound closes the ports and ends the streams that remote servers have opened. The caller holds mu.
func (s *Server) closeInbound() {
	s.closeListeners()
	for in := range s.incoming {
		in.leave(stanza.StreamSystemShutdown, "")
	}
}

// Health implements monitor.Service.
func (s *Server) Health() monitor.Health {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := monitor.Health{State: monitor.Started, Reason: s.trouble}
	return h
}

// Changes implements edges.Hears: a setting may have changed.
func (s *Server) Changes([]fsm.Change) { s.poke() }

func (s *Server) poke() {
	select {
	case s.poked <- struct{}{}:
	default:
	}
}

// tendPause is between two looks at what nobody tells of: ports in use, streams without work.
const tendPause = 10 * time.Second

// tend keeps the ports open while there is somebody to talk to, and closed otherwise.
func (s *Server) tend(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.poked:
		case <-pause.Tick(tendPause):
		}
		unconfirmed := restore.Pending(s.n.State) // it could not answer, so remote servers keep their stanzas
		s.mu.Lock()
		switch wanted := s.fed.Open() && !unconfirmed && !s.draining && ctx.Err() == nil; {
		case wanted && len(s.listeners) == 0:
			s.listen(ctx)
		case !wanted && len(s.listeners) > 0:
			s.closeListeners()
		}
		s.forgetSessions(time.Now())
		s.forgetPeers(time.Now())
		s.mu.Unlock()
	}
}

// listen opens the ports. The caller holds mu.
func (s *Server) listen(ctx context.Context) {
	s.trouble = ""
	for key, address := range s.n.Addresses {
		ln, err := s.n.Listen(address)
		if err != nil {
			s.trouble = "remote servers cannot connect: cannot listen on " + address + " (server." + key + "); is the port in use?"
			s.n.Logger.Warn("server_listen_failed", "address", address, "error", err)
			continue
		}
		s.listeners = append(s.listeners, ln)
		s.work.Go(func() { s.accept(ctx, ln, key == "tls_listen") })
	}
}

func (s *Server) closeListeners() {
	for _, ln := range s.listeners {
		ln.Close()
	}
	s.listeners = nil
}

func (s *Server) accept(ctx context.Context, ln net.Listener, direct bool) {
	for {
		conn, err := ln.Accept()
		switch {
		case errors.Is(err, net.ErrClosed) || ctx.Err() != nil:
			if err == nil {
				conn.Close()
			}
			return
		case err != nil:
			time.Sleep(100 * time.Millisecond) // no file descriptors
			continue
		}
		in := &incoming{s: s, stream: newStream(conn), direct: direct, began: time.Now(), proved: map[pair]bool{}, peer: &peer{}}
		in.stream.limit(int(s.n.Live.Int(setStanzaBytes)))
		s.mu.Lock()
		full := len(s.incoming) >= int(s.n.Live.Int(setMaxStreams)) || ctx.Err() != nil
		if !full {
			s.incoming[in] = struct{}{}
		}
		s.mu.Unlock()
		if full {
			s.count.refused.Add(1)
			conn.Close()
			continue
		}
		s.work.Go(func() {
			defer func() {
				conn.Close()
				s.grants.release(in.stream)
				s.mu.Lock()
				delete(s.incoming, in)
				s.mu.Unlock()
			}()
			defer panics.Recover(s.n.Logger, "server_panic", nil, "where", "incoming")
			in.serve(ctx)
		})
	}
}

// eachLink tells of the streams of this node.
func (s *Server) eachLink(tell func(domain, direction, state string, since time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for in := range s.incoming {
		direction, state := "from", "connected"
		in.mu.Lock()
		if in.back != nil {
			direction = "both"
		}
		if in.peer.slowed() {
			state = "connected, rate-limited"
		}
		in.mu.Unlock()
		for _, p := range in.pairs() {
			tell(p.remote, direction, state, in.began)
		}
	}
	for key, l := range s.links {
		state, since := l.state()
		direction := "to"
		if l.bidi.Load() {
			direction = "both"
		}
		tell(key.remote, direction, state, since)
	}
}

// Metrics implements metric.Source.
func (s *Server) Metrics() []metric.Sample {
	s.mu.Lock()
	in, out := len(s.incoming), 0
	for _, l := range s.links { // order: counted
		if l.connected() {
			out++
		}
	}
	s.mu.Unlock()
	direction := func(d string) metric.Label { return metric.Label{Name: "direction", Value: d} }
	const streams, stanzas = "Open s2s streams.", "Stanzas exchanged over s2s."
	return []metric.Sample{
		metric.Gauge("muster_server_streams", streams, float64(in), direction("from")),
		metric.Gauge("muster_server_streams", streams, float64(out), direction("to")),
		metric.Counter("muster_server_stanzas_total", stanzas, float64(s.count.in.Load()), direction("from")),
		metric.Counter("muster_server_stanzas_total", stanzas, float64(s.count.out.Load()), direction("to")),
		metric.Counter("muster_server_failed_total", "Failed outbound s2s connection attempts.", float64(s.count.failed.Load())),
		metric.Counter("muster_server_slowed_seconds_total", "Time for which inbound s2s streams were rate-limited.", time.Duration(s.count.slowed.Load()).Seconds()),
		metric.Counter("muster_server_overrun_total", "Inbound s2s streams closed or rejected for exceeding a per-domain limit.", float64(s.count.overrun.Load())),
		metric.Counter("muster_server_refused_total", "Rejected inbound s2s streams.", float64(s.count.refused.Load())),
	}
}
