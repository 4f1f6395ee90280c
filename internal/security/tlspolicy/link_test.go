package tlspolicy

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"muster/internal/security/certs"
	"muster/internal/testutil/testca"
)

// identity returns a node's certificates: the server certificate, and others in its folder.
func identity(t *testing.T, server tls.Certificate, others ...tls.Certificate) *certs.Set {
	dir := t.TempDir()
	for i, c := range others {
		text, err := certs.PEM(c)
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, fmt.Sprint(i, ".pem")), text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	main, err := certs.Static(server)
	if err != nil {
		t.Fatal(err)
	}
	return certs.NewSet(main, dir, nil)
}

func TestClientCertificate(t *testing.T) {
	ca, foreign := testca.New(t, "CA"), testca.New(t, "Foreign")
	both, server := ca.Issue("x.test"), ca.Issue("x.test", x509.ExtKeyUsageServerAuth)
	client, untrusted := ca.Issue("x.test", x509.ExtKeyUsageClientAuth), foreign.Issue("n1", x509.ExtKeyUsageClientAuth)
	for name, c := range map[string]struct {
		link Link
		want *x509.Certificate
	}{
		"no mutual TLS":         {},
		"suitable":              {Link{Identity: identity(t, both, client)}, both.Leaf},
		"from an accepted CA":   {Link{Identity: identity(t, server, untrusted, client)}, client.Leaf},
		"with the same names":   {Link{Identity: identity(t, server, both)}, both.Leaf},
		"not of another domain": {Link{Identity: identity(t, server, ca.Issue("y.test"))}, server.Leaf},
		"withheld":              {Link{Identity: identity(t, server), presents: noCertificate}, nil},
		"XMPP federation":       {Link{Identity: identity(t, server, client), Domain: "x.test"}, server.Leaf},
	} {
		var got atomic.Pointer[x509.Certificate]
		raw, err := net.Dial("tcp", echo(t, &tls.Config{
			Certificates: []tls.Certificate{both}, ClientAuth: tls.RequestClientCert, ClientCAs: ca.Pool(),
			VerifyConnection: func(s tls.ConnectionState) error {
				got.Store(cmp.Or(s.PeerCertificates...))
				return nil
			}}))
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()

		p, _ := adjustable()
		c.link.Host, c.link.CAs = "x.test", ca.PEM()
		conn, err := p.Connect(t.Context(), raw, c.link)
		if err != nil || ping(conn) != nil || !got.Load().Equal(c.want) {
			t.Errorf("%s: the server did not get the expected certificate: %v", name, err)
		}
	}
}

func TestTransportFollowsTheTrustStore(t *testing.T) {
	ca, other := testca.New(t, "CA"), testca.New(t, "Other")
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS, s.EnableHTTP2 = &tls.Config{Certificates: []tls.Certificate{ca.Issue("server")}}, true
	s.StartTLS()
	defer s.Close()

	var store string
	p := New(func() Profile { return Compatible }, func(cas string) string { return cmp.Or(cas, store) })
	client := http.Client{Transport: p.Transport(Link{}, &http.Transport{ForceAttemptHTTP2: true})}
	for i, trusted := range []*testca.CA{other, ca, other} {
		store = trusted.PEM()
		res, err := client.Head(s.URL)
		if (err == nil) != (trusted == ca) {
			t.Fatalf("request %d: %v", i, err)
		}
		if err == nil && res.ProtoMajor != 2 {
			t.Errorf("the request used %s", res.Proto)
		}
	}
}
