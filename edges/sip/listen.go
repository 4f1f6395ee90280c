package sip

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

// Bounds of connections.
const (
	socketBuffer = 4 << 20         // bytes of datagrams that wait to be read: thousands of phones answer at once
	ageEvery     = 5 * time.Second // between two looks for registrations that are over
	maxSources   = 1 << 18         // changes of the sender between packets, after which the library's memory of senders is dropped
)

// run is the edge between a start and a stop.
type run struct {
	ua        *sipgo.UserAgent
	client    *stack.Client
	closers   []interface{ Close() error }
	datagrams *socket       // nil: it does not speak UDP
	read      atomic.Bool   // the library could read the last packet
	lines     agenda.Agenda // of the subscriptions at presence gateways
	wg        sync.WaitGroup
	stopping  atomic.Bool
	failed    atomic.Bool
	ctx       context.Context
	cancel    context.CancelFunc
}

// Start implements monitor.Service.
func (s *service) Start(context.Context) error {
	r := &run{}
	s.names.Load(s.Node, nameTLS, nameMutual)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.lines.Guard, r.lines.Window = s.guard, maxAsking
	if err := s.listen(r); err != nil {
		r.stop()
		return err
	}
	s.run.Store(r)
	s.inherited()
	s.phone.WatchMailboxes()
	r.wg.Go(func() { s.askGateways(r) })
	r.wg.Go(func() {
		for {
			select {
			case now := <-pause.Tick(ageEvery):
				s.guard(func() { s.age(now) })
			case <-r.ctx.Done():
				return
			}
		}
	})
	return nil
}

// Stop implements monitor.Service.
func (s *service) Stop(context.Context) error {
	defer s.phone.Stop()()
	s.control.Stop()
	if r := s.run.Swap(nil); r != nil {
		s.age(time.Now().Add(100 * 365 * 24 * time.Hour)) // all of them
		r.stop()
	}
	return nil
}

func (r *run) stop() {
	r.stopping.Store(true)
	r.cancel()
	r.lines.Stop()
	for _, c := range r.closers {
		_ = c.Close() // they end the readers
	}
	if r.ua != nil {
		_ = r.ua.Close()
	}
	r.wg.Wait()
}

func (s *service) listen(r *run) (err error) {
	trusted := func(transport string, source netip.AddrPort) bool { return s.trunkGrant(transport, source) != "" }
	sources := &stack.Sources{Logger: s.Logger, Trusted: trusted}
	filter := func(l *sip.TransportLayer) { // as an option, it precedes the transaction layer's handler
		l.OnMessage(func(m sip.Message) { s.guard(func() { sources.Filter(m) }) })
	}

	r.ua, err = sipgo.NewUA(sipgo.WithUserAgent("Muster"), sipgo.WithUserAgentHostname(s.domain()), sipgo.WithUserAgentParser(wire.NewParser()),
		sipgo.WithUserAgentTransportLayerOptions(sip.WithTransportLayerTransports(stack.Transports()), filter),
		sipgo.WithUserAgentTransactionLayerOptions(sip.WithTransactionLayerUnhandledResponseHandler(func(res *sip.Response) { s.guard(func() { s.answered(res) }) })))
	if err != nil {
		return fault.Wrap(err, fault.Internal, "sip.start", "")
	}
	server, err := sipgo.NewServer(r.ua)
	if err != nil {
		return fault.Wrap(err, fault.Internal, "sip.start", "")
	}
	r.client, err = stack.NewClient(r.ctx, r.ua, stack.ClientOptions{Dialer: stack.Dialer{Live: s.Live, Certs: s.Certs},
		Logger: s.Logger, Peers: &s.peers, Verify: s.verifyDialed, Gone: s.gone, Responders: s.legs.Responders, Sources: sources})
	if err != nil {
		return fault.Wrap(err, fault.Internal, "sip.start", "")
	}
	s.handle(server, sources)
	r.ua.TransportLayer().OnMessage(func(m sip.Message) { // in the reader's goroutine
		if m.Transport() == "UDP" {
			r.read.Store(true)
		}
	})
	for transport, serve := range map[string]func(net.Listener) error{"TCP": server.ServeTCP, "TLS": server.ServeTLS} {
		o := r.client.Listener(transport)
		r.closers = append(r.closers, o)
		r.serve(func() error { return serve(s.framed(o)) })
	}
	if address := s.Addresses[keyListen]; address != "" {
		ln, err := s.Listen(address)
		if err != nil {
			return cannot(address, keyListen, err)
		}
		r.closers = append(r.closers, ln)
		conn, err := s.ListenPacket(address)
		if err != nil {
			return cannot(address, keyListen, err)
		}
		r.datagrams = newSocket(conn)
		r.closers = append(r.closers, r.datagrams)
		r.serve(func() error {
			return server.ServeTCP(s.framed(&stack.LimitedListener{Listener: ln, Gone: s.gone("TCP")}))
		})
		// The library can send from the socket only once it reads from it.
		ready := make(chan struct{})
		reading := sync.OnceFunc(func() { close(ready) })
		r.serve(func() error {
			defer reading()
			for {
				packets := &packets{socket: r.datagrams, answered: s.pending.received, read: &r.read, malformed: s.malformed, reading: reading}
				if err := server.ServeUDP(packets); err != nil || !packets.renewed {
					return err
				}
			}
		})
		<-ready
	}
	for key, conf := range map[string]*tls.Config{keyTLS: {GetCertificate: s.Certs.GetCertificate}, keyMutual: s.mutualTLS()} {
		address := s.Addresses[key]
		if address == "" {
			continue
		}
		ln, err := s.Listen(address)
		if err != nil {
			return cannot(address, key, err)
		}
		r.closers = append(r.closers, ln)
		r.serve(func() error {
			return server.ServeTLS(s.framed(tls.NewListener(&stack.LimitedListener{Listener: ln, Peers: &s.peers, Gone: s.gone("TLS")}, s.Live.TLS().Server("sip", conf))))
		})
	}
	return nil
}

// framed counts and logs the requests that stack.Framed refuses.
func (s *service) framed(ln net.Listener) net.Listener {
	return stack.Framed(ln, func(from netip.AddrPort, status string, reason error) {
		s.count.requests.Add(1)
		s.count.refused.Add(1)
		s.Logger.Debug("sip_refused", "from", from, "status", status, "reason", reason)
	})
}

func cannot(address, key string, err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "sip.start", Subject: address,
		Text: "cannot listen on " + address + " (sip." + key + "): is the port in use?", Err: err}
}

// serve runs a listener until the edge stops; one that ends before that has failed.
func (r *run) serve(listen func() error) {
	r.wg.Go(func() {
		_ = listen() // it ends with an error also when it is closed
		if !r.stopping.Load() {
			r.failed.Store(true)
		}
	})
}

// packets is the UDP socket as the library has it. The library remembers each sender until its reader
// ends, so that forged ones could fill the memory: after many it begins anew.
type packets struct {
	*socket
	last    netip.AddrPort
	changes int
	renewed bool
	reading func() // called before each read

	answered  func([]byte) bool // takes in answers to notifications
	read      *atomic.Bool
	given     int                                      // length of the packet that the library has got last
	malformed func(packet []byte, from netip.AddrPort) // is told if it could not read that
}

// ReadFrom implements net.PacketConn.
func (p *packets) ReadFrom(b []byte) (int, net.Addr, error) {
	p.reading()
	if p.given > 0 && !p.read.Load() { // the library reads into the same place each time
		p.malformed(b[:p.given], p.last)
	}
	p.given = 0
	p.read.Store(false)
	if p.changes > maxSources {
		p.renewed = true
		return 0, nil, net.ErrClosed
	}
	for {
		n, from, err := p.receive(b)
		if err != nil || !p.answered(b[:n]) {
			if at := netip.AddrPortFrom(from.Addr(), from.Port()); err == nil && at != p.last {
				p.last = at
				p.changes++
			}
			p.given = n
			return n, net.UDPAddrFromAddrPort(from), err
		}
	}
}

// malformed answers a packet that the library cannot read, if it is a request (RFC 3261 section 18.3, RFC 4475).
func (s *service) malformed(packet []byte, from netip.AddrPort) {
	s.guard(func() {
		answer, to := wire.Refusal(packet, from, wire.Malformed)
		run := s.run.Load()
		if answer == nil || run == nil {
			return
		}
		s.count.requests.Add(1)
		s.count.refused.Add(1)
		_, err := sip.ParseMessage(packet)
		s.Logger.Debug("sip_refused", "from", from, "status", sip.StatusBadRequest, "reason", err)
		_ = run.datagrams.send(answer, to) // if it is lost, the request comes again
	})
}

// domain is how this server calls itself in requests of its own.
func (s *service) domain() string {
	if all := s.Router.IMDomains(); len(all) > 0 {
		return all[0]
	}
	return "localhost"
}
