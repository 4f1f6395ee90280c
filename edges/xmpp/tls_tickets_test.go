package xmpp

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestSessionTickets(t *testing.T) {
	first := start(t)
	sameCertificate := startWith(t, func(o *Options) { o.Certs = first.srv.o.Certs })
	otherCertificate := start(t)
	for _, tc := range []struct {
		name    string
		version uint16
		next    *fixture
		resumed bool
	}{
		{"TLS 1.3, same node", tls.VersionTLS13, first, true},
		{"TLS 1.3, another node", tls.VersionTLS13, sameCertificate, true},
		{"TLS 1.3, another certificate", tls.VersionTLS13, otherCertificate, false},
		{"TLS 1.2, same node", tls.VersionTLS12, first, true},
		{"TLS 1.2, another node", tls.VersionTLS12, sameCertificate, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			conf := first.tlsConfig()
			conf.RootCAs.AppendCertsFromPEM(otherCertificate.ca.PEM())
			conf.MaxVersion, conf.ClientSessionCache = tc.version, tls.NewLRUClientSessionCache(1)
			connect := func(f *fixture) (resumed bool) {
				c := f.in(t).dialTo(1)
				secure := tls.Client(c.Conn, conf)
				c.Conn = secure
				c.Send(openStream)
				if features := c.Expect(`<stream:features>.*</stream:features>`); !strings.Contains(features, bindEndPoint) {
					t.Errorf("%s is not offered: %s", bindEndPoint, features)
				}
				return secure.ConnectionState().DidResume
			}
			connect(first)
			if resumed := connect(tc.next); resumed != tc.resumed {
				t.Errorf("resumed: %v", resumed)
			}
		})
	}
}
