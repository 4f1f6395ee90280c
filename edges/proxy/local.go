package proxy

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
)

// proxyHeaders are the request headers that HTTP proxies add.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// Local reports whether a request comes from this host's own address, and shows no sign of a proxy. c is its
// connection. Everything from a listed proxy's address counts as proxied. A nil Trust lists no proxies.
func (t *Trust) Local(r *http.Request, c net.Conn) bool {
	if c == nil || hasProxyHeader(c) || slices.ContainsFunc(proxyHeaders, func(name string) bool { return r.Header[name] != nil }) {
		return false
	}

	peer, own := addrPort(c.RemoteAddr()).Addr().Unmap(), addrPort(c.LocalAddr())
	if t != nil && (t.requiresHeader(peer, own.Port()) || t.forwarded.Contains(t.live.String(setForwardedFrom), peer)) {
		return false
	}

	// A connection to another loopback address, such as Debian's for the host name, comes from 127.0.0.1.
	localhost := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	return peer.IsValid() && (peer == own.Addr().Unmap() || peer == localhost)
}

// hasProxyHeader reports whether a connection's RemoteAddr is what a PROXY header claims.
func hasProxyHeader(c net.Conn) bool {
	switch c := c.(type) {
	case *conn:
		return true
	case interface{ NetConn() net.Conn }:
		return hasProxyHeader(c.NetConn())
	}
	return false
}
