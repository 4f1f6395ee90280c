package tlspolicy

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"muster/internal/security/crl"
	"muster/internal/testutil/testca"
)

// adjustable returns a policy and the function that sets its profile.
func adjustable() (*Policy, func(Profile)) {
	var profile atomic.Value
	profile.Store(Compatible)
	return New(func() Profile { return profile.Load().(Profile) }, nil), func(p Profile) { profile.Store(p) }
}

// echo serves TLS, and returns its address.
func echo(t *testing.T, conf *tls.Config) string {
	ln, err := tls.Listen("tcp", "127.0.0.1:0", conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_, _ = io.Copy(c, c)
			}()
		}
	}()
	return ln.Addr().String()
}

func ping(c net.Conn) error {
	if _, err := c.Write([]byte{1}); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}

// dial connects without a policy, and exchanges a byte.
func dial(t *testing.T, address string, conf *tls.Config) (*tls.Conn, error) {
	c, err := tls.Dial("tcp", address, conf)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { c.Close() })
	return c, ping(c)
}

func connect(t *testing.T, p *Policy, address string, ca *testca.CA) (*tls.Conn, error) {
	raw, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { raw.Close() })
	return p.Connect(t.Context(), raw, Link{Host: "server", CAs: ca.PEM()})
}

func revoke(t *testing.T, p *Policy, ca *testca.CA, leaf *x509.Certificate) (closed int) {
	lists, err := crl.Parse(ca.CRL(leaf), []*x509.Certificate{ca.Certificate})
	if err != nil {
		t.Fatal(err)
	}
	runtime.GC() // an open connection must survive it
	p.SetCRLs(crl.NewSet(lists, nil), func(net.Addr, error) { closed++ })
	return closed
}

// TestProfiles: a profile refuses a peer in both directions exactly if the report said so beforehand.
func TestProfiles(t *testing.T) {
	ca := testca.New(t, "CA")
	cert := []tls.Certificate{ca.Issue("server")}
	for name, c := range map[string]struct {
		peer     *tls.Config
		fails    []Profile
		outbound []Profile // what is reported of a server, if that differs
	}{
		"current":     {peer: &tls.Config{}},
		"TLS 1.2 GCM": {peer: &tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: fipsSuites}, fails: []Profile{Modern}},
		"CBC":         {peer: &tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}}, fails: []Profile{Compatible, Modern, FIPS}, outbound: []Profile{}},
		"TLS 1.2 ChaCha20": {peer: &tls.Config{MaxVersion: tls.VersionTLS12,
			CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256}}, fails: Strict},
		"GCM for another certificate": {peer: &tls.Config{MaxVersion: tls.VersionTLS12,
			CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}}, fails: []Profile{Compatible, Modern, FIPS}, outbound: []Profile{}},
		"X25519": {peer: &tls.Config{CurvePreferences: []tls.CurveID{tls.X25519}}, fails: []Profile{FIPS}, outbound: []Profile{}},
	} {
		t.Run(name, func(t *testing.T) {
			c.peer.Certificates, c.peer.RootCAs, c.peer.ServerName = cert, ca.Pool(), "server"
			in, setIn := adjustable()
			out, setOut := adjustable()
			ours, theirs := echo(t, in.Server("test", &tls.Config{Certificates: cert})), echo(t, c.peer)
			for _, profile := range []Profile{Compatible, Modern, FIPS} {
				setIn(profile)
				setOut(profile)
				refused := slices.Contains(c.fails, profile)
				if _, err := dial(t, ours, c.peer); (err != nil) != refused {
					t.Errorf("inbound, %s: %v", profile, err)
				}
				if _, err := connect(t, out, theirs, ca); (err != nil) != refused || refused && !strings.Contains(err.Error(), "tls.profile is "+string(profile)) {
					t.Errorf("outbound, %s: %v", profile, err)
				}
				if profile != Compatible {
					continue
				}
				if c.outbound == nil {
					c.outbound = c.fails
				}
				for p, want := range map[*Policy][]Profile{in: c.fails, out: c.outbound} {
					var got []Profile
					for _, peer := range p.LimitedPeers() {
						got = append(got, peer.Fails...)
					}
					if !slices.Equal(got, want) {
						t.Errorf("reported %+v, want %v", p.LimitedPeers(), want)
					}
				}
			}
		})
	}
}

func TestRevocationEndsInboundConnectionsAndSessions(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		ca := testca.New(t, "CA")
		p, _ := adjustable()
		address := echo(t, p.Server("test", &tls.Config{Certificates: []tls.Certificate{ca.Issue("server")}, ClientAuth: tls.RequestClientCert}))
		client := func(cert tls.Certificate) *tls.Config {
			return &tls.Config{ServerName: "server", RootCAs: ca.Pool(), Certificates: []tls.Certificate{cert}, MaxVersion: version, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
		}
		cert := ca.Issue("bad")
		bad := client(cert)
		first, err1 := dial(t, address, bad)
		resumed, err2 := dial(t, address, bad)
		other, err3 := dial(t, address, client(ca.Issue("good")))
		if err := errors.Join(err1, err2, err3); err != nil || !resumed.ConnectionState().DidResume {
			t.Fatalf("no resumed session: %v", err)
		}
		if closed := revoke(t, p, ca, cert.Leaf); closed != 2 || ping(first) == nil || ping(resumed) == nil || ping(other) != nil {
			t.Errorf("%x: %d connections were closed, or the wrong ones", version, closed)
		}
		for range 2 { // with the ticket, then without
			if _, err := dial(t, address, bad); err == nil {
				t.Errorf("%x: the revoked certificate was accepted", version)
			}
		}
	}
}

func TestRevocationEndsOutboundConnections(t *testing.T) {
	ca := testca.New(t, "CA")
	cert := ca.Issue("server")
	p, _ := adjustable()
	address := echo(t, &tls.Config{Certificates: []tls.Certificate{cert}})
	c, err := connect(t, p, address, ca)
	if err != nil {
		t.Fatal(err)
	}
	if revoke(t, p, ca, cert.Leaf); ping(c) == nil {
		t.Error("the connection is open")
	}
	if _, err = connect(t, p, address, ca); err == nil || !strings.Contains(err.Error(), `"CN=server" (serial 2) was revoked by "CN=CA"`) {
		t.Error(err)
	}
}

func TestTransport(t *testing.T) {
	ca := testca.New(t, "CA")
	cert := ca.Issue("server")
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	}))
	s.TLS, s.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{cert}, MaxVersion: tls.VersionTLS12}, slog.NewLogLogger(slog.DiscardHandler, 0)
	s.StartTLS()
	defer s.Close()
	p, set := adjustable()
	client := http.Client{Transport: p.Transport(Link{CAs: ca.PEM()}, &http.Transport{})}
	get := func() error {
		res, err := client.Get(s.URL)
		if err == nil {
			res.Body.Close()
		}
		return err
	}
	if err := get(); err != nil || len(p.LimitedPeers()) != 1 || p.LimitedPeers()[0].Address != s.Listener.Addr().String() {
		t.Fatal(err, p.LimitedPeers())
	}
	if set(Modern); get() == nil {
		t.Error("a pooled TLS 1.2 connection was reused")
	}
	set(Compatible)
	res, err := client.Get(s.URL + "/stream")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	revoke(t, p, ca, cert.Leaf)
	if _, err := io.ReadAll(res.Body); err == nil {
		t.Error("the streaming response ended normally")
	}
	if _, revoked := errors.AsType[*crl.RevokedError](get()); !revoked {
		t.Error("the next request was not refused")
	}
}

func TestRefusalsCannotDisplaceClients(t *testing.T) {
	p, _ := adjustable()
	p.limited.put(peerKey{address: "jabber"}, LimitedPeer{Fails: Strict, remote: "jabber:1"})
	p.Identify("jabber:1", "alice")
	for i := range 2 * maxRefused {
		p.limited.put(peerKey{address: strconv.Itoa(i)}, LimitedPeer{Fails: Strict, Refused: true, remote: strconv.Itoa(i)})
	}
	all := p.LimitedPeers()
	if len(all) != maxRefused+1 || len(p.limited.byRemote) != len(all) || !slices.Equal(all[0].Names, []string{"alice"}) {
		t.Errorf("%d peers, the first %+v", len(all), all[0])
	}
}

// TestCloseWithoutAlert: a server that closes during the handshake may lack the profile's parameters.
func TestCloseWithoutAlert(t *testing.T) {
	p, set := adjustable()
	for _, profile := range []Profile{Compatible, Modern} {
		set(profile)
		client, server := net.Pipe()
		go func() {
			_, _ = server.Read(make([]byte, 1<<16))
			server.Close()
		}()
		_, err := p.Connect(t.Context(), client, Link{Host: "siem.test"})
		if err == nil || !strings.Contains(err.Error(), "tls.profile is "+string(profile)) {
			t.Errorf("%s: %v", profile, err)
		}
	}
}
