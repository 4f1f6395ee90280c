package sip

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/netip"
	"testing"

	"muster/edges/sip/stack"
)

// TestIsFor: whom a node connects to has to be who it was meant to be.
func TestIsFor(t *testing.T) {
	modern := &x509.Certificate{DNSNames: []string{"cucm1.example.net"}, IPAddresses: []net.IP{net.IPv4(192, 0, 2, 7)}}
	old := &x509.Certificate{Subject: pkix.Name{CommonName: "cucm1.example.net"}}
	for name, c := range map[string]struct {
		leaf   *x509.Certificate
		name   string
		trunks []string
		want   bool
	}{
		"by its name":                     {modern, "cucm1.example.net", nil, true},
		"by its address":                  {modern, "192.0.2.7", nil, true},
		"by its old name":                 {old, "CUCM1.example.net", nil, true},
		"by a name of a trunk":            {modern, "cluster.example.net", []string{"cucm2.example.net", "cucm1.example.net"}, true},
		"another name":                    {modern, "cucm2.example.net", nil, false},
		"an address that it does not say": {old, "192.0.2.7", nil, false},
		"the same, and trunks have names": {old, "192.0.2.7", []string{"cucm2.example.net"}, false},
	} {
		if got := isFor(c.leaf, c.name, c.trunks); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// directory plays DNS.
type directory struct {
	services map[string][]*net.SRV
	hosts    map[string][]netip.Addr
}

func (d directory) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	if found := d.services["_"+service+"._"+proto+"."+name]; found != nil {
		return "", found, nil
	}
	return "", nil, &net.DNSError{IsNotFound: true}
}

func (d directory) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if found := d.hosts[host]; found != nil {
		return found, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// TestLocate is RFC 3263 section 4.2: a port in the URI says that the name is a host; without one it may be a service.
func TestLocate(t *testing.T) {
	dns := directory{
		services: map[string][]*net.SRV{
			"_sip._tcp.example.com":  {{Target: "a.example.com.", Port: 5070}, {Target: "gone.example.com.", Port: 5060}, {Target: "b.example.com.", Port: 5060}},
			"_sips._tcp.example.com": {{Target: "b.example.com.", Port: 5062}},
			"_sip._tcp.none.test":    {{Target: "."}},
		},
		hosts: map[string][]netip.Addr{
			"example.com":    {netip.MustParseAddr("192.0.2.1")},
			"a.example.com.": {netip.MustParseAddr("2001:db8::2"), netip.MustParseAddr("192.0.2.2")},
			"b.example.com.": {netip.MustParseAddr("192.0.2.3")},
		},
	}
	for name, c := range map[string]struct{ transport, contact, want string }{
		"a service":              {"TCP", "sip:8001@example.com", "[192.0.2.2:5070 [2001:db8::2]:5070 192.0.2.3:5060]"},
		"a service over TLS":     {"TLS", "sip:8001@example.com;transport=tls", "[192.0.2.3:5062]"},
		"no record of it":        {"UDP", "sip:8001@example.com", "[192.0.2.1:5060]"},
		"a host":                 {"TCP", "sip:8001@example.com:5060", "[192.0.2.1:5060]"},
		"an address":             {"TLS", "sip:8001@192.0.2.9", "[192.0.2.9:5061]"},
		"an address of IPv6":     {"UDP", "sip:8001@[2001:db8::9]", "[[2001:db8::9]:5060]"},
		"nobody serves it there": {"TCP", "sip:8001@none.test", "[]"},
	} {
		hop := next(stack.Flow{Transport: c.transport, Contact: c.contact})
		all, err := []netip.AddrPort(nil), error(nil)
		if at, ok := stack.NumericHop(hop); ok {
			all = append(all, at)
		} else {
			all, err = stack.Locate(t.Context(), dns, c.transport, hop)
		}
		if got := fmt.Sprint(all); got != c.want || (err != nil) != (len(all) == 0) {
			t.Errorf("%s: %s, %v; want %s", name, got, err, c.want)
		}
	}
}
