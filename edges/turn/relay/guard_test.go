package relay

import (
	"net/netip"
	"strings"
	"testing"

	"muster/internal/model/turnnode"
	"muster/internal/network/netlist"
)

// TestGuard opens no socket.
func TestGuard(t *testing.T) {
	ip := netip.MustParseAddr
	endpoint := func(local, public string) turnnode.Endpoint {
		return turnnode.Endpoint{Addresses: []turnnode.Address{{Local: ip(local), Public: ip(public)}}, FirstPort: 61000, LastPort: 61999}
	}
	g := Guard{Own: endpoint("10.0.0.1", "192.0.2.1"), Others: []turnnode.Endpoint{endpoint("10.0.0.2", "192.0.2.2")},
		Nodes:    map[netip.Addr]bool{ip("10.0.0.1"): true, ip("10.0.0.2"): true, ip("192.0.2.1"): true, ip("192.0.2.2"): true},
		Services: map[uint16]bool{5060: true, 61500: true}, Broadcasts: []netip.Addr{ip("10.0.0.255")},
		Softphone: map[netip.Addr][]func(uint16) bool{ip("10.0.0.2"): {func(port uint16) bool { return port == 16386 || port == 61500 }}}}
	allocated := func(a netip.AddrPort) bool { return a.Port() == 61000 }
	const (
		relays  = "192.0.2.1:61000 10.0.0.1:61000 192.0.2.2:61999 [::ffff:192.0.2.2]:61000 10.0.0.2:16386 "
		hosts   = "198.51.100.1:9 172.32.0.1:9 [2001:db8::1]:9 [::ffff:198.51.100.1]:9 [64:ff9b::198.51.100.1]:9 "
		private = "10.0.0.7:5060 172.31.0.1:9 192.168.0.1:9 100.64.0.1:9 198.19.0.1:9 [fd00::1]:9 [fec0::1]:9 [::ffff:10.0.0.7]:9 [64:ff9b::10.0.0.7]:9 "
		local   = `127.0.0.1:9 127.8.8.8:9 [::1]:9 [::ffff:127.0.0.1]:9 [64:ff9b::127.0.0.1]:9 [2001:db8::5efe:127.0.0.1]:9 169.254.7.7:9 [::ffff:169.254.7.7]:9
			[fe80::1]:9 [fe80::1%eth0]:9 10.0.0.1:9 192.0.2.1:61001 10.0.0.2:62000 10.0.0.2:16384 10.0.0.1:16386 192.0.2.2:60999 [64:ff9b::10.0.0.2]:9 `
		never = `0.0.0.0:9 0.1.2.3:9 [::]:9 [::ffff:0.0.0.0]:9 224.0.0.1:9 [::ffff:239.1.1.1]:9 [ff02::1]:9 255.255.255.255:9 10.0.0.255:9 [::127.0.0.1]:9
			[::ffff:0:127.0.0.1]:9 [2002:7f00:1::]:9 [2001::1]:9 [64:ff9b:1::1]:9 127.0.0.1:5060 192.0.2.1:5060 10.0.0.2:61500 198.51.100.1:0 `
		everything = "0.0.0.0/0,::/0"
	)
	for _, c := range []struct{ name, allowed, denied, pass, drop string }{
		{"default", "", "", relays + hosts, private + local + never},
		{"client networks", "10.0.0.0/8,10.20.1.0/24", "10.20.0.0/16", relays + hosts + "10.0.0.7:9 10.20.1.1:9", "10.20.0.1:9 192.168.0.1:9 " + never},
		{"all denied", "", everything, relays, hosts + private + local + never},
		{"all allowed", everything, everything, relays + hosts + private + local, never},
	} {
		g.Allowed, _ = netlist.Parse(c.allowed)
		g.Denied, _ = netlist.Parse(c.denied)
		for want, peers := range map[bool]string{true: c.pass, false: c.drop} {
			for text := range strings.FieldsSeq(peers) {
				peer := netip.MustParseAddrPort(text)
				if _, _, ok := g.route(peer, allocated); ok != want || want && !g.permits(canonical(peer).Addr()) {
					t.Errorf("%s: %s is relayed to: %v", c.name, text, ok)
				}
			}
		}
	}
}
