package sip

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"muster/edges/sip/stack"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/network/sockets"
)

// ways caches how this node reaches its peers.
type ways struct {
	own  stack.Cache[string, string] // by a peer's host: this node's address as seen from there
	hops stack.Cache[wayKey, hop]    // over UDP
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
	if host, ok := s.ways.own.Get(there); ok {
		return host, port
	}
	c, err := sockets.Dial(context.Background(), "udp", net.JoinHostPort(there, "9")) // sends nothing: it asks the system for the way there
	if err != nil {
		return s.Node.Name, port
	}
	defer c.Close()
	host, _, _ = net.SplitHostPort(c.LocalAddr().String())
	s.ways.own.Put(there, host)
	return host, port
}

// hopOf returns where a notification goes. Thousands go the same way over UDP: it is worked out once a minute.
func (s *service) hopOf(run *run, f stack.Flow) (h hop) {
	k := wayKey{source: f.Source, contact: f.Contact, trusted: f.Trusted}
	if len(f.Routes) > 0 {
		k.route = f.Routes[0]
	}
	if f.Transport == "UDP" {
		if h, ok := s.ways.hops.Get(k); ok {
			return h
		}
	}
	h.address = run.hop(f)
	to, numeric := stack.NumericHop(h.address)
	if f.Transport != "UDP" || !numeric { // a connection may be gone by the next one, and a name is looked up
		return h
	}
	h.to, h.own = to, s.reached(f, h.address)
	s.ways.hops.Put(k, h)
	return h
}

// reached is the same as one text.
func (s *service) reached(f stack.Flow, peer string) string {
	host, port := s.address(f, peer)
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// post sends a notification that no packet by itself brings there: over a connection, or to a name.
func (s *service) post(run *run, u jid.JID, d *subscription, seq uint32, state string, shown notice, hop string, o *outgoing) error {
	ctx, cancel := context.WithTimeout(run.ctx, stack.SendTimeout)
	defer cancel()
	to, err := run.client.Reach(ctx, d.Transport, hop)
	if err != nil {
		return err
	}
	if d.Transport == "UDP" && run.datagrams == nil {
		return fault.New(fault.NotSupported, "sip.notify", u.String(), "this node has no SIP UDP listener")
	}
	b := s.notification(u, d, seq, state, shown, s.reached(d.Flow, to.String()), s.pending.branchOf(o))
	if d.Transport != "UDP" {
		s.pending.follows(o, via(d.Transport, to))
		return run.client.Write(d.Transport, to, b)
	}
	if err := run.datagrams.send(b, to); err != nil {
		return err
	}
	s.pending.sent(o, b, to)
	return nil
}

// via names a connection.
func via(transport string, at netip.AddrPort) string { return transport + " " + at.String() }

// gone returns what is done when a connection is closed: what was written to it just before may not have arrived, and is sent again.
func (s *service) gone(transport string) func(netip.AddrPort) {
	return func(at netip.AddrPort) {
		if run := s.run.Load(); run != nil && s.Live.String(stack.SetGateways) != "" {
			s.jobs.Enqueue(s.guard, func() { s.disconnected(run, transport, at) })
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
