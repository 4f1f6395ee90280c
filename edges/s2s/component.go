package s2s

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/edges"
	"muster/internal/fault"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/security/fips"
	"muster/monitor"
	"muster/router"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// ComponentServiceName is the name of the service for programs that have a domain of their own (XEP-0114).
const ComponentServiceName = "component"

// ComponentEdge declares the ports for programs.
func ComponentEdge() edges.Edge {
	return edges.Edge{
		Name: ComponentServiceName, Harm: monitor.ImpactNone,
		Listeners: []edges.Listener{
			{Key: "listen", Name: "component", Demo: 5347, Plaintext: true, Help: "external components (XEP-0114) without TLS; use a loopback address such as 127.0.0.1:5347"},
			{Key: "tls_listen", Name: "component-tls", Help: "external components with direct TLS"},
		},
		Open: func(n *edges.Node) (monitor.Service, error) { return openComponents(n) },
	}
}

// Programs is the feature that this service works for.
type Programs interface {
	Federation
	Connect(ways router.Components)
	// Component returns the setting's entry for a domain; "" if no program may have it.
	Component(domain string) string
	// Connecting closes the earlier connections of a component that is logging in.
	Connecting(domain string)
	// Connected says that a program is there.
	Connected(domain string)
	// Greeting returns what a domain of the cluster tells a program that has connected of its rights.
	Greeting(from, program string) []byte
	// Office deals with what a program does by its rights, and returns the stanza with which to go on as usual; nil: none.
	Office(ctx context.Context, p *stanza.Packet) *stanza.Packet
}

// components is the service for programs.
type components struct {
	server *Server // not opened: it lends what streams need
	fed    Programs

	mu          sync.Mutex
	cancel      context.CancelFunc
	listeners   []net.Listener
	programs    map[string]*program
	connections map[uint64]*program // by ID, including recently closed ones
}

var (
	_ monitor.Service = (*components)(nil)
	_ metric.Source   = (*components)(nil)
)

func openComponents(n *edges.Node) (*components, error) {
	s := &components{server: &Server{n: n}, programs: map[string]*program{}, connections: map[uint64]*program{}}
	for _, f := range n.Features {
		if fed, ok := f.(Programs); ok {
			s.fed, s.server.fed = fed, fed
		}
	}
	if s.fed == nil {
		return nil, fault.New(fault.Internal, "component.open", "", "internal error: the components service cannot start, because this build of musterd does not include it")
	}
	n.Router.Registry().OnRevoke(s.server.grants.revoked)
	s.fed.Connect(router.Components{Send: s.carry, Progress: s.progress, Replace: s.replace, Since: s.since, Secret: s.secret})
	return s, nil
}

// Name implements monitor.Service.
func (*components) Name() string { return ComponentServiceName }

// Needs implements monitor.Service.
func (*components) Needs() []monitor.Gate { return nil }

// Start implements monitor.Service.
func (s *components) Start(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	for key, address := range s.server.n.Addresses {
		ln, err := s.server.n.Listen(address)
		if err != nil {
			cancel()
			s.close()
			return fault.Wrap(err, fault.Unavailable, "component.listen", address)
		}
		s.listeners = append(s.listeners, ln)
		s.server.work.Go(func() { s.accept(ctx, ln, key == "tls_listen") })
	}
	s.cancel = cancel
	return nil
}

// close closes the ports. The caller holds mu.
func (s *components) close() {
	for _, ln := range s.listeners {
		ln.Close()
	}
	s.listeners = nil
}

// Stop implements monitor.Service.
func (s *components) Stop(ctx context.Context) error {
	s.mu.Lock()
	s.cancel()
	s.close()
	for _, p := range s.programs {
		p.close(nil)
		p.stream.revoke(&streamEnd{stanza.StreamSystemShutdown, ""})
	}
	s.mu.Unlock()
	done := make(chan struct{})
	go func() { s.server.work.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fault.Wrap(ctx.Err(), fault.Timeout, "component.stop", "")
	}
}

// Health implements monitor.Service.
func (*components) Health() monitor.Health { return monitor.Health{State: monitor.Started} }

// secret is what the program has to know that has an entry in the setting: the same on every node, and another one for
// another entry.
func (s *components) secret(entry string) string {
	mac := hmac.New(sha256.New, s.server.n.Key)
	mac.Write([]byte("component\x00" + strings.ToLower(entry)))
	return strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(mac.Sum(nil)[:20]))
}

func (s *components) since(domain string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.programs[domain]; p != nil {
		return p.since
	}
	return time.Time{}
}

// carry implements router.Components.
func (s *components) carry(p *stanza.Packet, connection uint64) (receipt router.Receipt, ok bool) {
	s.mu.Lock()
	to := s.programs[p.To.Domain]
	s.mu.Unlock()
	if to == nil || connection != 0 && connection != to.id {
		return receipt, false
	}
	if receipt, ok = to.add(p); ok {
		s.server.count.out.Add(1)
	}
	return receipt, ok
}

func (s *components) progress(connection uint64) (confirmed uint64, open bool) {
	s.mu.Lock()
	c := s.connections[connection]
	s.mu.Unlock()
	if c == nil {
		return 0, false
	}
	return c.status()
}

func (s *components) replace(domain string) {
	s.mu.Lock()
	old := s.programs[domain]
	delete(s.programs, domain)
	s.mu.Unlock()
	if old != nil {
		old.replace()
	}
}

// reportTime is how long other nodes can ask what a closed connection had confirmed.
const reportTime = time.Minute

func (s *components) accept(ctx context.Context, ln net.Listener, secure bool) {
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
		s.server.work.Go(func() {
			defer conn.Close()
			defer panics.Recover(s.server.n.Logger, "server_panic", nil, "where", "component")
			if secure {
				conn = tls.Server(conn, s.server.n.Live.TLS().Server("component", s.server.serverTLS("")))
			}
			s.serve(ctx, newStreamOf(conn, nsComponent))
		})
	}
}

const nsComponent = "jabber:component:accept"

// serve is one program's connection.
func (s *components) serve(ctx context.Context, st *stream) {
	defer s.server.grants.release(st)
	p, err := s.login(st)
	if err == nil {
		s.server.n.Logger.Info("component_connected", "domain", p.domain)
		s.server.work.Go(func() {
			defer panics.Recover(s.server.n.Logger, "server_panic", nil, "where", "component")
			s.fed.Connected(p.domain)
		})
		err = s.hear(ctx, p)
		s.mu.Lock()
		if s.programs[p.domain] == p {
			delete(s.programs, p.domain)
		}
		s.mu.Unlock()
		p.close(err)
		time.AfterFunc(reportTime, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.connections, p.id)
		})
		s.server.n.Logger.Info("component_gone", "domain", p.domain, "error", err)
	}
	var end *streamEnd
	switch {
	case errors.As(err, &end):
		s.server.count.refused.Add(1)
		st.end(end.condition, end.text)
	default:
		st.end("", "")
	}
}

// login lets a program in that knows its domain's secret.
func (s *components) login(st *stream) (*program, error) {
	item, err := st.next()
	if err != nil {
		return nil, err
	}
	domain, id := normalDomain(item.Attr("to")), newID()
	if err := st.write(headerOf(nsComponent, domain, "", id)); err != nil {
		return nil, err
	}
	entry := s.fed.Component(domain)
	switch {
	case item.Kind != xmltok.StreamOpen || item.Local != "stream" || item.Space != stanza.NSStream || item.Default != stanza.NSClient:
		return nil, &streamEnd{stanza.StreamInvalidNamespace, "a component stream must start with <stream:stream xmlns='" + nsComponent + "'/>"}
	case entry == "":
		return nil, &streamEnd{stanza.StreamHostUnknown, strconv.Quote(domain) + " is not a configured component domain (setting components.domains)"}
	}
	if item, err = st.element(); err != nil {
		return nil, err
	}
	sum := fips.Components.SHA1([]byte(id + s.secret(entry)))
	if item.Local != "handshake" || subtle.ConstantTimeCompare([]byte(hex.EncodeToString(sum[:])), []byte(strings.ToLower(textOf(&item)))) != 1 {
		return nil, &streamEnd{stanza.StreamNotAuthorized, "wrong secret for " + domain + " (see muster component list)"}
	}
	s.server.grants.add(st, func() *streamEnd {
		if strings.EqualFold(s.fed.Component(domain), entry) {
			return nil
		}
		return &streamEnd{stanza.StreamNotAuthorized, "the component was removed or its secret was replaced (setting components.domains)"}
	})
	s.fed.Connecting(domain)
	answer, from := []byte("<handshake/>"), ""
	for _, own := range s.server.n.Router.IMDomains() {
		answer = append(answer, s.fed.Greeting(own, domain)...)
		from = cmp.Or(from, own)
	}
	st.wait = componentPatience
	st.tolerate(nsComponent, maxStanza)
	p := newProgram(domain, from, st)
	p.buffer = answer // first, and only after the connection is registered
	p.wake <- struct{}{}
	s.mu.Lock()
	old := s.programs[domain]
	s.programs[domain], s.connections[p.id] = p, p
	s.mu.Unlock()
	if old != nil {
		old.replace()
	}
	s.server.work.Go(p.write)
	return p, nil
}

// componentPatience is how long a program may say nothing: the protocol has no sign of life of its own, TCP's has to do.
const componentPatience = 365 * 24 * time.Hour

// hear takes what a program says, in the turn of each of its addresses.
func (s *components) hear(ctx context.Context, from *program) error {
	session := newSession(s.server)
	for {
		item, err := from.stream.element()
		if err != nil {
			return err
		}
		p, refusal := parseStanza(&item)
		switch {
		case p == nil:
			return &streamEnd{stanza.StreamUnsupportedStanzaType, "the element is not a stanza"}
		case from.confirm(p):
			continue
		case p.From.Domain != from.domain:
			return &streamEnd{stanza.StreamInvalidFrom, "the from address must be in the component's domain, " + from.domain}
		case refusal != nil:
			if reply := refusalOf(p, refusal); reply != nil {
				from.add(reply)
			}
			continue
		}
		s.server.count.in.Add(1)
		if p = s.fed.Office(ctx, p); p == nil {
			continue
		}
		switch {
		case p.From.Domain != from.domain: // in somebody's name
		case !s.server.n.Router.Serves(p.To.Domain) && !s.server.n.Router.IsMeshUser(p.To.Bare()):
			if reply := p.ErrorReply(stanza.NewError(stanza.RemoteServerNotFound, "components can only address JIDs of this cluster and users of its peers")); reply != nil {
				from.add(reply)
			}
			continue
		}
		if err := session.take(ctx, stanza.StripForgedRemote(p, s.server.n.Router.Serves)); err != nil {
			return err
		}
	}
}

// Metrics implements metric.Source.
func (s *components) Metrics() []metric.Sample {
	s.mu.Lock()
	n := len(s.programs)
	s.mu.Unlock()
	const stanzas = "Stanzas exchanged with external components."
	return []metric.Sample{
		metric.Gauge("muster_component_connections", "Connected external components.", float64(n)),
		metric.Counter("muster_component_stanzas_total", stanzas, float64(s.server.count.in.Load()), metric.Label{Name: "direction", Value: "from"}),
		metric.Counter("muster_component_stanzas_total", stanzas, float64(s.server.count.out.Load()), metric.Label{Name: "direction", Value: "to"}),
		metric.Counter("muster_component_refused_total", "Rejected external component connections.", float64(s.server.count.refused.Load())),
	}
}
