package turn

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/fsm/config"
	"muster/internal/network/netlist"
)

var (
	setEnabled = config.Bool("turn.enabled", false, config.Node,
		"Run the built-in STUN and TURN server and advertise it to clients.")
	setPort = config.Int("turn.port", 3478, 1, 65535, config.Node,
		"UDP and TCP port of the built-in STUN and TURN server.")
	setTLSPort = config.Int("turn.tls_port", 0, 0, 65535, config.Node,
		"Port for TURN over TLS, usually 5349 or 443. 0: no TLS.")
	setRelayPorts = config.String("turn.relay_ports", "61000-65535", check(parseRange), config.Node,
		"UDP port range for relayed media, as FIRST-LAST. Each allocation uses one port. No other software on the node may use this range.")
	setAddresses = config.String("turn.addresses", "", check(parseAddresses), config.Node,
		"Local IP addresses on which a node's TURN server listens and relays: at most one IPv4 and one IPv6 address. Empty: the address of the node's host name.").List(config.Commas)
	setExternal = config.String("turn.external_addresses", "", check(parseAddresses), config.Node,
		"Public IP addresses of a node's TURN server behind NAT: at most one IPv4 and one IPv6 address. The NAT must preserve port numbers. Empty: no NAT.").List(config.Commas)
	setHost = config.String("turn.host", "", checkHost, config.Node,
		"Host name under which a node's TURN server is advertised. Empty: its IP addresses, and for TLS the node's host name.")
	setAllowed = config.String("turn.allowed_peers", "", check(netlist.Parse), config.Cluster,
		"IP addresses and CIDR networks to which TURN relays although they are private, loopback, link-local or a node's own. A more specific entry in turn.denied_peers takes precedence. Empty: no exceptions.").List(config.Commas)
	setDenied = config.String("turn.denied_peers", "", check(netlist.Parse), config.Cluster,
		"IP addresses and CIDR networks to which TURN does not relay, such as internal networks with public addresses. Empty: only the built-in restrictions apply, which include private networks.").List(config.Commas)
	setUserAllocations = config.Int("turn.user_allocations", 64, 8, 65535, config.Cluster,
		"Maximum number of TURN allocations per user and node. During call setup, a browser takes one per network interface, transport and media stream.")
	setNodeAllocations = config.Int("turn.node_allocations", 4000, 8, 65535, config.Node,
		"Maximum number of TURN allocations per node.")
	setUserBandwidth = config.Int("turn.user_bandwidth", 30, 1, 10_000, config.Cluster,
		"Maximum relayed traffic per user and node, in Mbit/s for both directions together. Excess packets are dropped.")
	setNodeBandwidth = config.Int("turn.node_bandwidth", 500, 1, 10_000, config.Node,
		"Maximum relayed traffic per node, in Mbit/s for both directions together. Excess packets are dropped.")
)

const bytesPerMbit = 125_000

func check[T any](parse func(string) (T, error)) func(string) error {
	return func(text string) error {
		_, err := parse(text)
		return err
	}
}

func parseRange(text string) ([2]uint16, error) {
	from, to, _ := strings.Cut(text, "-")
	first, firstErr := strconv.ParseUint(strings.TrimSpace(from), 10, 16)
	last, lastErr := strconv.ParseUint(strings.TrimSpace(to), 10, 16)
	if firstErr != nil || lastErr != nil || first < 1024 || last <= first {
		return [2]uint16{}, errors.New("enter a range of ports from 1024 to 65535, such as 61000-65535")
	}
	return [2]uint16{uint16(first), uint16(last)}, nil
}

func parseAddresses(text string) (all []netip.Addr, _ error) {
	for item := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		ip, err := netip.ParseAddr(item)
		if ip = ip.Unmap(); err != nil || ip.Zone() != "" || !ip.IsGlobalUnicast() && !ip.IsLoopback() {
			return nil, fmt.Errorf("%q is not a unicast IP address", item)
		}
		if slices.ContainsFunc(all, func(other netip.Addr) bool { return other.Is4() == ip.Is4() }) {
			return nil, errors.New("enter at most one IPv4 and one IPv6 address; set the value for each node separately")
		}
		all = append(all, ip)
	}
	return all, nil
}

var hostPattern = regexp.MustCompile(`^([A-Za-z0-9_-]+\.?)*$`)

func checkHost(text string) error {
	if len(text) > 253 || !hostPattern.MatchString(text) {
		return errors.New("enter a host name without a port, such as turn1.example.com")
	}
	return nil
}
