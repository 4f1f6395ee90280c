package auth

import (
	"errors"
	"net/netip"
	"strings"

	"muster/fsm/config"
)

var setUnlimited = config.String("c2s.unlimited_networks", "", checkNetworks, config.Node,
	"Networks (CIDR) exempt from connection limits, rate limits and IP address lockout, such as NAT gateways and load generators. Empty: none.").List(config.Commas)

// checkNetworks accepts CIDR notation only. Its result is replicated state and must not change.
func checkNetworks(text string) error {
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)
		if _, err := netip.ParsePrefix(item); err != nil && item != "" {
			return errors.New("must be networks such as 10.0.0.0/8,2001:db8::/32")
		}
	}
	return nil
}

// Unlimited reports whether ip is exempt from per-address limits (c2s.unlimited_networks).
func (s *Service) Unlimited(ip netip.Addr) bool {
	return s.unlimited.Contains(s.o.Live.String(setUnlimited), ip)
}

// CountedAddress returns the key for per-address limits: the IPv4 address, or the /64 of an IPv6 address.
func CountedAddress(ip netip.Addr) netip.Addr {
	ip = ip.Unmap().WithZone("")
	if ip.Is6() {
		p, err := ip.Prefix(64)
		if err == nil {
			return p.Addr()
		}
	}
	return ip
}

// peerName formats ip for lockout and history. The zero address gives "", which is never locked out.
func peerName(ip netip.Addr) string {
	if !ip.IsValid() {
		return ""
	}
	return CountedAddress(ip).String()
}
