package client

import (
	"bytes"
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/cmd/musterbench/relay"
	"muster/cmd/musterbench/target"
	"muster/internal/fault"
	"muster/internal/testutil/loopback"
)

const domain = "bench.test"

var alice = target.User{Local: "alice", Domain: domain, Password: "secret, =strong="}

func TestUserAgent(t *testing.T) {
	one, two := userAgent(alice), userAgent(target.User{Local: "bob", Domain: domain})
	if one == two || len(one) != 36 || one[14] != '4' || !strings.Contains("89ab", one[19:20]) || one != userAgent(alice) {
		t.Errorf("%s and %s", one, two)
	}
}

// TestLoginTimesOut connects to a listener that never answers.
func TestLoginTimesOut(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		listener, err := loopback.Of(t).Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		config, err := TLSConfig("", domain, Direct, false)
		if err != nil {
			t.Fatal(err)
		}
		for _, transport := range []Transport{Direct, StartTLS} {
			o := Options{Address: listener.Addr().String(), Transport: transport, TLS: config, Mechanism: "PLAIN", Timeout: 50 * time.Millisecond, Dial: loopback.Of(t).Dial}
			if _, err := Login(t.Context(), o, alice); err == nil {
				t.Errorf("%s: logged in to a silent server", transport)
			}
		}
	})
}

func TestTLSConfigRejects(t *testing.T) {
	if _, err := TLSConfig(filepath.Join(t.TempDir(), "none"), domain, Direct, false); !fault.Is(err, fault.NotFound) {
		t.Errorf("no file: %v", err)
	}
	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := TLSConfig(empty, domain, Direct, false); !fault.Is(err, fault.BadRequest) {
		t.Errorf("no certificate in the file: %v", err)
	}
}

func TestRelay(t *testing.T) {
	server, err := relay.New(domain)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, listener) }()
	config, err := TLSConfig("", domain, Relay, false)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Address: listener.Addr().String(), Transport: Relay, TLS: config, Timeout: time.Minute}
	o.Partners = []string{"bob@bench.test"}
	a, err := Login(t.Context(), o, alice)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	o.Partners = []string{"alice@bench.test"}
	b, err := Login(t.Context(), o, target.User{Local: "bob", Domain: domain})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if err := a.Send([]byte(`<message><body>hello</body></message>`)); err != nil {
		t.Fatal(err)
	}
	if frame, err := b.Expect("message"); err != nil || !bytes.Contains(frame, []byte("hello")) {
		t.Errorf("got %q, %v", frame, err)
	}
	cancel()
	if err := <-served; err != nil {
		t.Errorf("the relay ended with %v", err)
	}
}

// TestRespond uses the exchanges printed in RFC 5802 section 5 and RFC 7677 section 3.
func TestRespond(t *testing.T) {
	cases := []struct {
		name, nonce, bare, first, final, signature string
		sha256                                     bool
	}{
		{
			"SCRAM-SHA-1", "fyko+d2lbbFgONRv9qkxdawL", "n=user,r=fyko+d2lbbFgONRv9qkxdawL",
			"r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j,s=QSXCR+Q6sek8bf92,i=4096",
			"c=biws,r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j,p=v0X8v3Bz2T0CJGbJQyF0X+HI4Ts=",
			"rmF9pqV8S7suAoZWja4dJRkFsKQ=", false,
		},
		{
			"SCRAM-SHA-256", "rOprNGfwEbeRWgbNEkqO", "n=user,r=rOprNGfwEbeRWgbNEkqO",
			"r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
			"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
			"6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", true,
		},
	}
	for _, c := range cases {
		newHash := sha1.New
		if c.sha256 {
			newHash = sha256.New
		}
		final, signature, err := respond(newHash, "pencil", c.nonce, c.bare, c.first)
		if err != nil || final != c.final || base64.StdEncoding.EncodeToString(signature) != c.signature {
			t.Errorf("%s: got %q, %x, %v", c.name, final, signature, err)
		}
	}
}

func TestRespondRejects(t *testing.T) {
	for name, first := range map[string]string{
		"empty":               "",
		"another nonce":       "r=other,s=c2FsdA==,i=4096",
		"salt is not base64":  "r=nonce1,s=!,i=4096",
		"no salt":             "r=nonce1,i=4096",
		"no iterations":       "r=nonce1,s=c2FsdA==",
		"zero iterations":     "r=nonce1,s=c2FsdA==,i=0",
		"too many iterations": "r=nonce1,s=c2FsdA==,i=99999999",
	} {
		if _, _, err := respond(sha1.New, "pw", "nonce", "n=u,r=nonce", first); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: got %v, want bad-request", name, err)
		}
	}
}

func FuzzRespond(f *testing.F) {
	f.Add("r=nonce1,s=c2FsdA==,i=2")
	f.Fuzz(func(t *testing.T, first string) {
		if strings.Contains(first, "i=") && len(first) > 40 {
			return // keeps the iterations small
		}
		final, _, err := respond(sha1.New, "pw", "nonce", "n=u,r=nonce", first)
		if err == nil && !strings.HasPrefix(final, "c=biws,r=nonce") {
			t.Errorf("answered %q to %q", final, first)
		}
	})
}

func TestEscape(t *testing.T) {
	if got := escape("a,b=c"); got != "a=2Cb=3Dc" {
		t.Errorf("got %q", got)
	}
}
