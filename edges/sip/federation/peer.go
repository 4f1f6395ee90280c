package federation

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/edges/sip/agenda"
	"muster/edges/sip/stack"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/network/sockets"
	"muster/internal/sip/sipdomain"
)

const (
	redialPause  = time.Second // after a failed connection attempt, during which requests fail at once
	refreshPause = time.Minute // between two refreshes of all subscriptions after a lost connection
)

// fedPeer is this node's way to one domain.
type fedPeer struct {
	r       *fedRun
	config  atomic.Pointer[peerConfig]
	removed atomic.Bool // from the settings: its dialogs end, with the last configuration
	agenda  agenda.Agenda

	inbound, outbound atomic.Int64 // subscriptions

	dialing sync.Mutex

	mu        sync.Mutex
	conn      *fedConn             // to the target in use
	conns     map[target]*fedConn  // also to earlier targets, which may still owe responses
	paused    map[target]time.Time // no failover to these until then
	targets   []target
	resolved  time.Time
	refusing  time.Time // when every target last answered 503; zero after any other response
	err       error     // of the last attempt; nil if it succeeded
	since     time.Time // of the first of the failed attempts
	tried     time.Time
	refreshed time.Time
}

type peerConfig struct {
	set *sipdomain.Set
	*sipdomain.Domain
}

func newFedPeer(r *fedRun) *fedPeer {
	p := &fedPeer{r: r, conns: map[target]*fedConn{}, paused: map[target]time.Time{}}
	p.agenda.Guard, p.agenda.Idle = r.guard, p.closeIfRemoved
	return p
}

func (p *fedPeer) domain() *sipdomain.Domain { return p.config.Load().Domain }

// configure takes new settings. The connection stays only if it still matches them.
func (p *fedPeer) configure(set *sipdomain.Set, d *sipdomain.Domain) {
	before := p.config.Swap(&peerConfig{set, d})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tried, p.resolved = time.Time{}, time.Time{}
	clear(p.paused)
	for _, c := range p.conns { // order: independent
		if !slices.Equal(before.Routes, d.Routes) || c.secure() && c.identifies(set, d) != nil {
			c.close()
		}
	}
}

func (p *fedPeer) closeIfRemoved() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.removed.Load() {
		for _, c := range p.conns { // order: independent
			c.close()
		}
	}
}

// failure returns why the domain is unreachable and since when; nil if it is not known to be.
func (p *fedPeer) failure() (since time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.since, p.err
}

// current returns the open connection, or the error of a recent attempt, or neither.
func (p *fedPeer) current() (*fedConn, error) {
	conf := p.config.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.conn; c != nil && !c.isClosed() {
		if !c.secure() || c.identifies(conf.set, conf.Domain) == nil {
			return c, nil
		}
		c.close() // its certificate has expired
	}
	if p.err != nil && time.Since(p.tried) < redialPause {
		return nil, p.err
	}
	return nil, nil
}

// connect returns the connection to the domain, which it opens if necessary.
func (p *fedPeer) connect() (*fedConn, error) {
	if c, err := p.current(); c != nil || err != nil {
		return c, err
	}
	p.dialing.Lock()
	defer p.dialing.Unlock()
	if c, err := p.current(); c != nil || err != nil {
		return c, err
	}
	c, err := p.dial()
	name := p.domain().Name
	p.mu.Lock()
	defer p.mu.Unlock()
	failing := p.err != nil
	if p.conn, p.err, p.tried = c, nil, time.Now(); err != nil {
		if p.err = fault.New(fault.Unavailable, "sipfederation.connect", name, "cannot connect to "+name+": "+err.Error()); !failing {
			p.since = p.tried
			p.r.Logger.Warn("sipfederation_unreachable", "domain", name, "error", err)
		}
		return nil, p.err
	}
	if failing {
		p.r.soon(func() {
			p.r.wakeDomain(p)
			p.r.feature.Reachable(name)
		})
	}
	return c, nil
}

// lost follows the end of the connection. The peer may have restarted and lost its subscriptions, so all are refreshed.
func (p *fedPeer) lost() {
	p.mu.Lock()
	at := time.Now().Add(redialPause)
	if earliest := p.refreshed.Add(refreshPause); p.refreshed.After(time.Now()) {
		at = p.refreshed
	} else if earliest.After(at) {
		at = earliest
	}
	p.refreshed = at
	p.mu.Unlock()
	p.r.refreshDomain(p, at)
}

// seen ends the backoff for a domain that has sent a request.
func (p *fedPeer) seen() {
	if _, err := p.failure(); err != nil && p.dialing.TryLock() {
		p.dialing.Unlock()
		if c, err := p.current(); c == nil && err == nil {
			p.r.soon(func() { _, _ = p.connect() }) // success wakes everything that waits
		}
	}
}

func resolverAt(server string) *net.Resolver {
	if server == "" {
		return net.DefaultResolver
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return sockets.Dial(ctx, network, server)
	}}
}

// maxTargets bounds the SRV targets that are tried.
const maxTargets = 8

// routesOf returns a domain's static routes, or else its SRV targets by priority and weight.
func routesOf(ctx context.Context, dns stack.Resolver, d *sipdomain.Domain) (all []sipdomain.Route, err error) {
	switch {
	case len(d.Routes) > 0:
		return d.Routes, nil
	case d.Routing != "": // its SRV record leads here
		return nil, errors.New("a partitioned domain needs a static route in sipfederation.routes")
	}
	ctx, cancel := context.WithTimeout(ctx, stack.ConnectTimeout)
	defer cancel()
	name := jid.ASCIIDomain(d.Name)
	_, found, err := dns.LookupSRV(ctx, "sipfederationtls", "tcp", name+".")
	for _, target := range found[:min(len(found), maxTargets)] {
		if target.Target != "." {
			all = append(all, sipdomain.Route{Address: net.JoinHostPort(target.Target, strconv.Itoa(int(target.Port)))})
		}
	}
	if len(all) > 0 {
		return all, nil
	}
	why := "no such record"
	if failed, ok := errors.AsType[*net.DNSError](err); ok && !failed.IsNotFound {
		why = failed.Err
	}
	return nil, fmt.Errorf("SRV lookup of _sipfederationtls._tcp.%s failed: %s; add a static route to sipfederation.routes", name, why)
}

// open connects to a route and authenticates the server.
func (r *fedRun) open(ctx context.Context, dns *net.Resolver, set *sipdomain.Set, d *sipdomain.Domain, route target) (*fedConn, error) {
	dialer := stack.Dialer{Live: r.Live, Certs: r.Certs, DNS: dns}
	raw, err := dialer.Dial(ctx, "TCP", cmp.Or(route.ip, route.Address))
	if err != nil {
		return nil, err
	}
	c := r.newConn(raw, nil)
	if route.TCP {
		return c, nil
	}
	host, _, _ := net.SplitHostPort(route.Address)
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	secured, err := dialer.Handshake(ctx, raw, host, func(chain []*x509.Certificate) error {
		return c.presented(chain, func() error { return c.identifies(set, d) })
	})
	if err != nil {
		c.close()
		r.count.handshakes.Add(1)
		if errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("the handshake timed out; check that the server is running and that this is its TLS port")
		}
		return nil, fmt.Errorf("TLS with %s: %w", route.Address, err)
	}
	c.stream = secured
	return c, nil
}
