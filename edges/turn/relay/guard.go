package relay

import (
	"net/netip"
	"slices"

	"muster/internal/model/turnnode"
)

// Guard decides which peers a server exchanges packets with. A TURN permission covers all ports of an IP address, but
// relay ports share theirs with the nodes' services, so every packet is checked too.
type Guard struct {
	Own        turnnode.Endpoint
	Others     []turnnode.Endpoint // servers of the other nodes
	Nodes      map[netip.Addr]bool // all IP addresses of all nodes
	Services   map[uint16]bool     // ports of the nodes' listeners
	Broadcasts []netip.Addr        // of the attached subnets
	// Softphone recognizes the ports at which the nodes exchange softphone audio with clients, by IP address.
	Softphone map[netip.Addr][]func(port uint16) bool

	Allowed, Denied []netip.Prefix // the more specific network takes precedence; of equal ones, Allowed
}

var (
	// neverPeers are no unicast destinations, or are IPv6 forms that a tunnel or translator turns into any IPv4 address.
	neverPeers = []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"),      // Linux delivers 0.0.0.0 locally
		netip.MustParsePrefix("224.0.0.0/3"),    // multicast, reserved and broadcast
		netip.MustParsePrefix("ff00::/8"),       // multicast
		netip.MustParsePrefix("::/64"),          // unspecified, IPv4-compatible and IPv4-translated
		netip.MustParsePrefix("64:ff9b:1::/48"), // local NAT64
		netip.MustParsePrefix("2001::/32"),      // Teredo
		netip.MustParsePrefix("2002::/16"),      // 6to4
	}
	// privateNetworks lie behind the firewall that the relay bridges.
	privateNetworks = []netip.Prefix{
		netip.MustParsePrefix("10.0.0.0/8"),
		netip.MustParsePrefix("172.16.0.0/12"),
		netip.MustParsePrefix("192.168.0.0/16"),
		netip.MustParsePrefix("100.64.0.0/10"), // shared address space (RFC 6598)
		netip.MustParsePrefix("198.18.0.0/15"), // benchmarking (RFC 2544)
		netip.MustParsePrefix("fc00::/7"),      // unique local
		netip.MustParsePrefix("fec0::/10"),     // site-local
	}
	nat64 = netip.MustParsePrefix("64:ff9b::/96")
)

// longestMatch returns the prefix length of the most specific network that contains an IP address; -1 if none does.
func longestMatch(networks []netip.Prefix, ip netip.Addr) int {
	bits := -1
	for _, p := range networks {
		if p.Contains(ip) {
			bits = max(bits, p.Bits())
		}
	}
	return bits
}

func contains(networks []netip.Prefix, ip netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(ip) })
}

func canonical(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// embeddedIPv4 returns the IPv4 address in a NAT64 or ISATAP address.
func embeddedIPv4(ip netip.Addr) (netip.Addr, bool) {
	b := ip.As16()
	isatap := b[8]&^3 == 0 && b[9] == 0 && b[10] == 0x5e && b[11] == 0xfe
	return netip.AddrFrom4([4]byte(b[12:])), isatap || nat64.Contains(ip)
}

// allows reports whether a peer that is no relay port is permitted.
func (g *Guard) allows(ip netip.Addr, port uint16) bool {
	if inner, ok := embeddedIPv4(ip); ok && !g.allows(inner, port) {
		return false
	}
	node := ip.IsLoopback() || g.Nodes[ip]
	switch {
	case !ip.IsValid(), !ip.IsLoopback() && contains(neverPeers, ip), slices.Contains(g.Broadcasts, ip), node && g.Services[port]:
		return false
	case slices.ContainsFunc(g.Softphone[ip], func(serves func(uint16) bool) bool { return serves(port) }):
		return true
	}

	if allowed, denied := longestMatch(g.Allowed, ip), longestMatch(g.Denied, ip); max(allowed, denied) >= 0 {
		return allowed >= denied
	}
	return !node && !ip.IsLinkLocalUnicast() && !contains(privateNetworks, ip)
}

// permits reports whether a client may install a permission. That includes nodes whose relay ports are not known yet,
// because a client does not repeat a refused request.
func (g *Guard) permits(ip netip.Addr) bool { return g.Nodes[ip] || g.allows(ip, 0) }

// route returns the address at which this node reaches a peer, and the one by which clients know it. They differ for
// relay ports behind NAT, which therefore needs no hairpinning. allocated reports whether a relay port of this node is open.
func (g *Guard) route(peer netip.AddrPort, allocated func(netip.AddrPort) bool) (local, public netip.AddrPort, ok bool) {
	peer = canonical(peer)
	if local, public, ok = relayPort(g.Own, peer); ok && allocated(local) {
		return local, public, true
	}
	for _, e := range g.Others {
		if local, public, ok = relayPort(e, peer); ok && !g.Services[peer.Port()] {
			return local, public, true
		}
	}
	return peer, peer, peer.Port() != 0 && g.allows(peer.Addr(), peer.Port())
}

func relayPort(e turnnode.Endpoint, peer netip.AddrPort) (local, public netip.AddrPort, ok bool) {
	for _, a := range e.Addresses {
		if e.Relays(peer.Port()) && (peer.Addr() == a.Public || peer.Addr() == a.Local) {
			return netip.AddrPortFrom(a.Local, peer.Port()), netip.AddrPortFrom(a.Public, peer.Port()), true
		}
	}
	return local, public, false
}
