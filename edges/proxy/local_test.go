package proxy

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"muster/fsm/config"
)

type addressed struct {
	net.Conn
	from, to string
}

func (c addressed) RemoteAddr() net.Addr { return tcpAddr(c.from) }
func (c addressed) LocalAddr() net.Addr  { return tcpAddr(c.to) }

func tcpAddr(ip string) *net.TCPAddr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(ip), 8443))
}

func TestLocal(t *testing.T) {
	const own = "192.0.2.1"
	fromOwn := addressed{from: own, to: own}
	for name, c := range map[string]struct {
		conn   net.Conn
		header string
		listed *config.StringSetting
		want   bool
	}{
		"own address":              {conn: tls.Server(fromOwn, nil), want: true},
		"IPv6":                     {conn: addressed{from: "::1", to: "::1"}, want: true},
		"host name on loopback":    {conn: addressed{from: "127.0.0.1", to: "127.0.1.1"}, want: true},
		"another host":             {conn: addressed{from: "192.0.2.2", to: own}},
		"another loopback address": {conn: addressed{from: "127.4.5.6", to: "127.0.0.1"}},
		"unlisted HTTP proxy":      {conn: fromOwn, header: "X-Forwarded-For"},
		"RFC 7239 proxy":           {conn: fromOwn, header: "Forwarded"},
		"listed HTTP proxy":        {conn: fromOwn, listed: setForwardedFrom},
		"listed TCP proxy":         {conn: fromOwn, listed: setProtocolFrom},
		"claimed by a header":      {conn: tls.Server(&conn{client: tcpAddr("127.0.0.1")}, nil)},
		"no connection":            {},
	} {
		trust, set := newTrust(t)
		if c.listed != nil {
			set(c.listed, own)
		}
		r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
		if c.header != "" {
			r.Header.Set(c.header, own)
		}
		if got := trust.Local(r, c.conn); got != c.want {
			t.Errorf("%s: local is %t", name, got)
		}
	}
}
