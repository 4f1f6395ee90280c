package tlspolicy

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"net"
	"slices"
	"sync"
	"weak"

	"muster/internal/security/crl"
)

// connections are the connections with a peer certificate. An entry lasts until its owner is garbage, so that callers
// need not report when they close a connection.
type connections struct {
	mu       sync.Mutex
	all      map[connectionKey]connection
	pruneAt  int
	handlers []func()
}

type connectionKey struct {
	owner any // a weak pointer
	leaf  *x509.Certificate
}

type connection struct {
	alive func() bool
	raw   net.Conn
	chain []*x509.Certificate
}

// watch checks a chain, and has raw closed if it is revoked later. raw may be nil, and must not refer to owner.
func watch[T any](p *Policy, owner *T, raw net.Conn, chain []*x509.Certificate) error {
	if p == nil || len(chain) == 0 {
		return nil
	}
	if raw != nil { // before the check, so that a concurrent SetCRLs is not missed
		ref := weak.Make(owner)
		p.open.add(connectionKey{ref, chain[0]}, connection{func() bool { return ref.Value() != nil }, raw, chain})
	}
	return p.Revoked(chain)
}

func (cs *connections) add(key connectionKey, c connection) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.all == nil {
		cs.all = map[connectionKey]connection{}
	}
	if len(cs.all) >= cs.pruneAt {
		maps.DeleteFunc(cs.all, func(_ connectionKey, c connection) bool { return !c.alive() })
		cs.pruneAt = 2*len(cs.all) + 16
	}
	cs.all[key] = c
}

// Revoked returns a *crl.RevokedError if a CRL lists a certificate of the chain that a peer presented.
func (p *Policy) Revoked(chain []*x509.Certificate) error {
	if p == nil {
		return nil
	}
	return p.revoked.Load().Check(chain)
}

// Watch registers an outbound connection to a host and port whose configuration came from Config.
func (p *Policy) Watch(address string, c *tls.Conn) {
	s := c.ConnectionState()
	p.noteServer(address, s)
	p.CloseIfRevoked(c, s.PeerCertificates)
}

// CloseIfRevoked closes c, now or later, if a certificate of the chain is revoked. The chain may be that of another
// connection, which vouched for this one.
func (p *Policy) CloseIfRevoked(c *tls.Conn, chain []*x509.Certificate) {
	if watch(p, c, c.NetConn(), chain) != nil {
		_ = c.NetConn().Close()
	}
}

// OnCRLs registers fn to run when the CRLs have changed, before connections are closed.
func (p *Policy) OnCRLs(fn func()) {
	p.open.mu.Lock()
	defer p.open.mu.Unlock()
	p.open.handlers = append(p.open.handlers, fn)
}

// SetCRLs replaces the CRLs. It closes each connection with a revoked peer certificate, and passes it to closed.
func (p *Policy) SetCRLs(set *crl.Set, closed func(peer net.Addr, why error)) {
	p.revoked.Store(set)
	p.open.mu.Lock()
	all, handlers := maps.Clone(p.open.all), slices.Clone(p.open.handlers)
	p.open.mu.Unlock()
	for _, fn := range handlers {
		fn()
	}
	for key, c := range all {
		why := set.Check(c.chain)
		if why == nil {
			continue
		}
		p.open.mu.Lock()
		delete(p.open.all, key)
		p.open.mu.Unlock()
		if c.alive() && c.raw.Close() == nil {
			closed(c.raw.RemoteAddr(), why)
		}
	}
}
