package proxy

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Handler wraps next so that requests from proxy.forwarded_from carry the client's address in RemoteAddr.
// Its port is 0 unless the proxy supplied one.
func (t *Trust) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero address is never trusted
		if client := t.client(peer, r.Header.Values("X-Forwarded-For")); client != peer {
			t.requests.Add(1)
			r = r.WithContext(r.Context()) // a copy: handlers must not modify the server's request
			r.RemoteAddr = client.String()
		}
		next.ServeHTTP(w, r)
	})
}

// client walks X-Forwarded-For from the right and returns the first hop that is not a trusted proxy: the client
// controls everything left of it. A malformed entry ends the walk at the proxy that passed it on.
func (t *Trust) client(peer netip.AddrPort, headers []string) netip.AddrPort {
	trusted := t.live.String(setForwardedFrom)
	for _, rest := range slices.Backward(headers) {
		for more := true; more; {
			if !t.forwarded.Contains(trusted, peer.Addr()) {
				return peer
			}
			comma := strings.LastIndexByte(rest, ',')
			hop, ok := parseHop(strings.TrimSpace(rest[comma+1:]))
			if !ok {
				return peer
			}
			peer, rest, more = hop, rest[:max(comma, 0)], comma >= 0
		}
	}
	return peer
}

// parseHop parses an IP address with or without a port.
func parseHop(text string) (netip.AddrPort, bool) {
	hop, err := netip.ParseAddrPort(text)
	ip := hop.Addr()
	if err != nil {
		ip, err = netip.ParseAddr(strings.Trim(text, "[]"))
	}
	return netip.AddrPortFrom(ip.Unmap().WithZone(""), hop.Port()), err == nil
}
