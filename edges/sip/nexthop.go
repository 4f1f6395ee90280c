package sip

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/network/sockets"
)

// ways is what this node has found out about the way to peers, for a while: each notification needs it.
type ways struct {
	mu    sync.Mutex
	since time.Time
	own   map[string]string           // by a peer's host: this node's address as seen from there
	names map[string][]netip.AddrPort // by what a peer calls itself: where that is, the best first
	hops  map[wayKey]hop              // of packets
}

// wayKey is what says where packets to a peer go.
type wayKey struct {
	source, contact, route string
	trusted                bool
}

// hop is where they go.
type hop struct {
	address string
	to      netip.AddrPort // invalid: the address is a name
	own     string         // where this node is reached from there
}

const (
	waysTime = time.Minute
	maxWays  = 10_000
)

// known calls fn with what is known, after what is old was forgotten.
func (w *ways) known(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); now.Sub(w.since) > waysTime || len(w.own)+len(w.names)+len(w.hops) >= maxWays {
		w.since, w.own, w.names, w.hops = now, map[string]string{}, map[string][]netip.AddrPort{}, map[wayKey]hop{}
	}
	fn()
}

// address returns the listener at which a flow's peer reaches this node. peer is the next hop's address.
func (s *service) address(f stack.Flow, peer string) (host string, port int) {
	if host, port = s.listener(s.listenerKey(f), peer); f.Transport == "TLS" {
		host = s.names.ForTLS(host)
	}
	return host, port
}

// listenerKey returns the key of the listener that serves a flow.
func (s *service) listenerKey(f stack.Flow) string {
	switch {
	case f.Transport != "TLS":
		return keyListen
	case s.Addresses[keyTLS] == "" || needsMutual(f) && s.Addresses[keyMutual] != "":
		return keyMutual
	}
	return keyTLS
}

// needsMutual reports whether a peer uses the mutual TLS listener. Subscriptions of earlier releases have only the grant.
func needsMutual(f stack.Flow) bool { return f.Mutual || strings.HasPrefix(f.Grant, grantCertificate) }

// listener returns a listener's address as seen from a peer.
func (s *service) listener(key, peer string) (host string, port int) {
	host, number, _ := net.SplitHostPort(s.Addresses[key])
	port, _ = strconv.Atoi(number)
	if ip, err := netip.ParseAddr(host); host != "" && (err != nil || !ip.IsUnspecified()) {
		return host, port
	}
	_, peer = stack.SplitTarget(peer)
	there, _, _ := net.SplitHostPort(peer)
	s.ways.known(func() { host = s.ways.own[there] })
	if host != "" {
		return host, port
	}
	c, err := sockets.Dial(context.Background(), "udp", net.JoinHostPort(there, "9")) // sends nothing: it asks the system for the way there
	if err != nil {
		return s.Node.Name, port
	}
	defer c.Close()
	host, _, _ = net.SplitHostPort(c.LocalAddr().String())
	s.ways.known(func() { s.ways.own[there] = host })
	return host, port
}

// hopOf returns where a notification goes. Thousands go the same way over UDP: it is worked out once a minute.
func (s *service) hopOf(run *run, f stack.Flow) (h hop) {
	k := wayKey{source: f.Source, contact: f.Contact, trusted: f.Trusted}
	if len(f.Routes) > 0 {
		k.route = f.Routes[0]
	}
	if f.Transport == "UDP" {
		if s.ways.known(func() { h = s.ways.hops[k] }); h.address != "" {
			return h
		}
	}
	h.address = run.hop(f)
	to, numeric := numericHop(h.address)
	if f.Transport != "UDP" || !numeric { // a connection may be gone by the next one, and a name is looked up
		return h
	}
	h.to, h.own = to, s.reached(f, h.address)
	s.ways.known(func() { s.ways.hops[k] = h })
	return h
}

// reached is the same as one text.
func (s *service) reached(f stack.Flow, peer string) string {
	host, port := s.address(f, peer)
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// numericHop returns the IP address and port of a hop that needs no DNS lookup.
func numericHop(hop string) (netip.AddrPort, bool) {
	_, address := stack.SplitTarget(hop)
	at, err := netip.ParseAddrPort(address)
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), err == nil
}

// resolve finds the addresses of a peer that calls itself by a name, in the order in which they are tried.
func (s *service) resolve(ctx context.Context, transport, hop string) (all []netip.AddrPort, err error) {
	if hop == nowhere {
		return nil, fault.New(fault.Unavailable, "sip.resolve", "", "the connection of the last SIP request has closed, so the device cannot be reached until it reconnects")
	}
	if at, ok := numericHop(hop); ok {
		return []netip.AddrPort{at}, nil
	}
	key := transport + " " + hop
	s.ways.known(func() { all = s.ways.names[key] })
	if len(all) > 0 {
		return all, nil
	}
	if all, err = stack.Locate(ctx, net.DefaultResolver, transport, hop); err == nil {
		s.ways.known(func() { s.ways.names[key] = all })
	}
	return all, err
}

// post sends a notification that no packet by itself brings there: over a connection, or to a name.
func (s *service) post(run *run, u jid.JID, d *subscription, seq uint32, state string, shown notice, hop string, o *outgoing) error {
	ctx, cancel := context.WithTimeout(run.ctx, stack.SendTimeout)
	defer cancel()
	if d.Transport == "UDP" {
		all, err := s.resolve(ctx, d.Transport, hop)
		if err != nil {
			return err
		}
		if run.datagrams == nil {
			return fault.New(fault.NotSupported, "sip.notify", u.String(), "this node has no SIP UDP listener")
		}
		b := s.notification(u, d, seq, state, shown, s.reached(d.Flow, all[0].String()), s.pending.branchOf(o))
		if err := run.datagrams.send(b, all[0]); err != nil {
			return err
		}
		s.pending.sent(o, b, all[0])
		return nil
	}
	to, err := s.connect(ctx, run, d.Transport, hop)
	if err != nil {
		return err
	}
	b := s.notification(u, d, seq, state, shown, s.reached(d.Flow, to.String()), s.pending.branchOf(o))
	s.pending.follows(o, via(d.Transport, to))
	c, err := run.ua.TransportLayer().GetConnection(d.Transport, to.String())
	if err != nil {
		return err
	}
	defer func() { _, _ = c.TryClose() }() // it counts its users
	w, ok := c.(interface{ Write([]byte) (int, error) })
	if !ok {
		return fault.New(fault.Internal, "sip.notify", u.String(), "internal error: the SIP request was not sent, because its "+d.Transport+" connection does not support writing")
	}
	_, err = w.Write(b)
	return err
}

// via names a connection.
func via(transport string, at netip.AddrPort) string { return transport + " " + at.String() }

// gone returns what is done when a connection is closed: what was written to it just before may not have arrived, and is sent again.
func (s *service) gone(transport string) func(netip.AddrPort) {
	return func(at netip.AddrPort) {
		if s.run.Load() != nil && s.Live.String(stack.SetGateways) != "" {
			s.jobs.Enqueue(s.guard, func() { s.disconnected(transport, at) })
		}
		if lost := s.pending.over(via(transport, at)); len(lost) > 0 { // the library's lock is held
			s.jobs.Enqueue(s.guard, func() {
				for _, id := range lost {
					s.pending.finish(id, answer{})
				}
			})
		}
	}
}

// reach has a request go where its destination is: names are looked up, and connections opened.
func (s *service) reach(ctx context.Context, run *run, r *sip.Request) error {
	transport, hop := r.Transport(), r.Destination()
	at, numeric := numericHop(hop)
	if transport != "UDP" {
		var err error
		if at, err = s.connect(ctx, run, transport, hop); err != nil {
			return err
		}
	} else if !numeric {
		all, err := s.resolve(ctx, transport, hop)
		if err != nil {
			return err
		}
		at = all[0]
	}
	if text := at.String(); text != hop {
		r.SetDestination(text)
	}
	return nil
}

// dispatch sends a request that nothing follows: no answer is awaited, and it is not sent again.
func (s *service) dispatch(run *run, r *sip.Request) {
	ctx, cancel := context.WithTimeout(run.ctx, stack.ConnectTimeout)
	defer cancel()
	err := s.reach(ctx, run, r)
	if err == nil {
		err = run.client.WriteRequest(r, asItIs)
	}
	if err != nil {
		s.Logger.Debug("sip_unsent", "method", r.Method, "to", r.Destination(), "error", err)
	}
}
