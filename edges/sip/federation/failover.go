package federation

import (
	"context"
	"iter"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/config"
	"muster/internal/sip/sipdomain"
)

// The order in which stack.Failover tries a domain's servers. A node stays with a server until that one fails.

const (
	// failoverPause is how long a server that refused a connection is skipped while another is connected.
	failoverPause = 10 * time.Second
)

// target is one IP address of a route. The name of an Edge pool usually has several.
type target struct {
	sipdomain.Route
	ip string // with the port; empty: any address of the route
}

// targetsOf returns a domain's servers in the order in which they are tried.
func targetsOf(ctx context.Context, dns stack.Resolver, d *sipdomain.Domain) (all []target, err error) {
	routes, err := routesOf(ctx, dns, d)
	ctx, cancel := context.WithTimeout(ctx, stack.ConnectTimeout)
	defer cancel()
	for _, route := range routes {
		addresses, _ := stack.Locate(ctx, dns, "TCP", route.Address)
		if len(addresses) == 0 { // the connection attempt reports why
			all = append(all, target{Route: route})
		}
		for _, at := range addresses[:min(len(addresses), maxTargets)] {
			all = append(all, target{route, at.String()})
		}
	}
	return all, err
}

func (p *fedPeer) resolver() *net.Resolver {
	server, _, _ := config.Effective(p.r.State, "federation.dns", p.r.ID)
	return resolverAt(server)
}

// resolve returns the targets, looked up no longer ago than maxAge. The caller holds dialing.
func (p *fedPeer) resolve(maxAge time.Duration) ([]target, error) {
	p.mu.Lock()
	all, fresh := p.targets, time.Since(p.resolved) < maxAge
	p.mu.Unlock()
	if fresh {
		return all, nil
	}
	d := p.domain()
	all, err := targetsOf(p.r.ctx, p.resolver(), d)
	p.mu.Lock()
	defer p.mu.Unlock()
	if d == p.domain() {
		p.targets, p.resolved = all, time.Now()
	}
	maps.DeleteFunc(p.paused, func(_ target, until time.Time) bool { return time.Now().After(until) })
	return all, err
}

// dial connects to the first target that accepts. The caller holds dialing.
func (p *fedPeer) dial() (*fedConn, error) {
	all, err := p.resolve(0)
	if err != nil {
		return nil, err
	}
	return stack.ConnectFirst(p.r.ctx, all, p.connectTo)
}

// connectTo returns the connection to a target, which it opens if necessary. The caller holds dialing.
func (p *fedPeer) connectTo(to target) (*fedConn, error) {
	conf := p.config.Load()
	p.mu.Lock()
	c := p.conns[to]
	p.mu.Unlock()
	if c != nil {
		if !c.isClosed() && (!c.secure() || c.identifies(conf.set, conf.Domain) == nil) {
			return c, nil
		}
		c.close()
	}
	c, err := p.r.open(p.r.ctx, p.resolver(), conf.set, conf.Domain, to)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.paused[to] = time.Now().Add(failoverPause)
		return nil, err
	}
	maps.DeleteFunc(p.conns, func(_ target, old *fedConn) bool { return old.isClosed() })
	c.dialed, c.target, p.conns[to] = p, to, c
	go c.ping()
	go func() {
		c.serve()
		p.lost()
	}()
	return c, nil
}

// failOver switches to a target that a request has not tried, and returns its connection; nil if none is left.
func (p *fedPeer) failOver(tried []target) *fedConn {
	p.dialing.Lock()
	defer p.dialing.Unlock()
	if c, _ := p.current(); c != nil && !slices.Contains(tried, c.target) { // another request has switched
		return c
	}
	all, _ := p.resolve(stack.DNSCacheTime) // the request reports its own failure
	for _, to := range all {
		p.mu.Lock()
		paused := time.Now().Before(p.paused[to])
		p.mu.Unlock()
		if paused || slices.Contains(tried, to) {
			continue
		}
		if c, err := p.connectTo(to); err == nil {
			p.mu.Lock()
			p.conn, p.err = c, nil
			p.mu.Unlock()
			return c
		}
	}
	return nil
}

// connections yields first, and then a connection to each other target that is available.
func (p *fedPeer) connections(first *fedConn) iter.Seq[*fedConn] {
	return func(yield func(*fedConn) bool) {
		var tried []target
		for c := first; c != nil && yield(c); c = p.failOver(tried) {
			tried = append(tried, c.target)
		}
	}
}

// do sends a request and returns its final response. After a 503, a lost connection or a timeout without any response,
// it repeats the request at the next target. Faults: Unavailable if it was not sent, Gone if it may have been.
func (p *fedPeer) do(q dialog.Request) (*sip.Response, error) {
	res, _, err := p.exchange(q)
	return res, err
}

// exchange is do, and also returns the last connection that it used.
func (p *fedPeer) exchange(q dialog.Request) (*sip.Response, *fedConn, error) {
	first, err := p.connect()
	if err != nil {
		return nil, nil, err
	}
	var used *fedConn
	last := stack.Failover(p.connections(first), func(c *fedConn) (a stack.Attempt) {
		var proceeding bool
		a.Response, proceeding, err = c.do(p.r.ctx, q)
		used, a.Stop = c, proceeding || p.r.ctx.Err() != nil
		p.record(c.target, a)
		return a
	})
	switch {
	case last.Unavailable():
		p.mu.Lock()
		p.refusing = time.Now()
		p.mu.Unlock()
	case err == nil && used != first && p.r.mayWarn():
		p.r.Logger.Warn("sipfederation_failover", "domain", p.domain().Name, "from", first.target.ip, "to", used.from)
	}
	return last.Response, used, err
}

// record notes a target's response.
func (p *fedPeer) record(from target, a stack.Attempt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.Unavailable() {
		p.paused[from] = time.Now().Add(wire.RetryAfter(a.Response))
	} else if a.Response != nil {
		p.refusing = time.Time{}
	}
}

// refuses reports whether the latest request, within unreachableTime, ended with 503.
func (p *fedPeer) refuses() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.refusing) < unreachableTime
}
