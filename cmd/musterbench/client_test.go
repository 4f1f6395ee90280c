package main

import (
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

var (
	transports = []client.Transport{client.Direct, client.StartTLS}
	mechanisms = []string{"SCRAM-SHA-1", "SCRAM-SHA-256", "PLAIN"}
)

// login logs the first user in, and checks the bound JID. With Bind 2, the server extends the resource.
func (s *server) login(o client.Options) *client.Conn {
	s.t.Helper()
	conn, err := client.Login(s.t.Context(), o, s.users[0])
	if err != nil {
		s.t.Fatalf("%s with %s: %v", o.Transport, o.Mechanism, err)
	}

	extension, found := strings.CutPrefix(conn.JID, "user1@"+domain+"/bench")
	if !found || o.Flow == "" && extension != "" {
		s.t.Errorf("%s with %s: bound as %q", o.Transport, o.Mechanism, conn.JID)
	}
	return conn
}

// TestClientLogin: with each mechanism, also with SASL2, and with a token from the second login on.
func TestClientLogin(t *testing.T) {
	onVirtualTime(t, 1, func(t *testing.T, s *server) {
		for _, flow := range []client.Flow{"", client.Inline} {
			for _, transport := range transports {
				for _, mechanism := range mechanisms {
					o := s.options(transport)
					o.Mechanism, o.Flow, o.Wallet = mechanism, flow, new(client.Wallet)
					s.login(o).Logout(time.Second)
					if o.Wallet.Has(s.users[0]) || s.tokenLogins() != 0 {
						t.Error("a token that nobody asked for")
					}
				}
			}
		}

		o := s.options(client.Direct)
		o.Flow, o.Wallet = client.Token, new(client.Wallet)
		for i := range 3 {
			s.login(o).Logout(time.Second)
			if s.tokenLogins() != i || !o.Wallet.Has(s.users[0]) {
				t.Errorf("login %d: %d by token", i, s.tokenLogins())
			}
		}
		if s.logins() != 9 {
			t.Errorf("the server saw %d logins by direct TLS, want 9", s.logins())
		}
	})
}

func TestClientLoginFails(t *testing.T) {
	onVirtualTime(t, 1, func(t *testing.T, s *server) {
		type user = target.User
		withToken := func(o *client.Options) {
			o.Flow, o.Wallet = client.Token, new(client.Wallet)
			s.login(*o).Logout(time.Second)
		}
		hangUp := func(string) string {
			s.closeAll()
			return ""
		}

		for _, c := range []struct {
			name   string
			change func(*client.Options, *user)
			want   fault.Code
		}{
			{"wrong password", func(_ *client.Options, u *user) { u.Password = "guess" }, fault.Forbidden},
			{"wrong password, plain", func(o *client.Options, u *user) { u.Password, o.Mechanism = "guess", "PLAIN" }, fault.Forbidden},
			{"no such user", func(_ *client.Options, u *user) { u.Local = "nobody" }, fault.Forbidden},
			{"unknown mechanism", func(o *client.Options, _ *user) { o.Mechanism = "DIGEST-MD5" }, fault.BadRequest},
			{"wrong server signature", func(*client.Options, *user) { s.inject(nil, wrongProof) }, fault.Forbidden},
			{"server hangs up", func(*client.Options, *user) { s.inject(hangUp, nil) }, fault.Unavailable},
			{"nobody listens", func(o *client.Options, _ *user) { o.Address = nodetest.Address(t) }, fault.Unavailable},
			{"certificate of another name", func(o *client.Options, _ *user) { o.TLS.ServerName = "other.test" }, fault.Unavailable},
			{"no wallet", func(o *client.Options, _ *user) { o.Flow = client.Token }, fault.BadRequest},
			{"wrong token", func(o *client.Options, _ *user) {
				s.inject(nil, replacing(` token=.`, "${0}wrong"))
				withToken(o)
			}, fault.Forbidden},
			{"wrong proof of the token", func(o *client.Options, _ *user) {
				withToken(o)
				s.inject(nil, wrongProof)
			}, fault.Forbidden},
		} {
			for _, flow := range []client.Flow{client.Classic, client.Inline} {
				o, u := s.options(client.Direct), s.users[0]
				o.Flow = flow
				s.inject(nil, nil)
				s.login(o).Logout(time.Second) // which also keeps the failures from locking the account

				c.change(&o, &u)
				if _, err := client.Login(t.Context(), o, u); !fault.Is(err, c.want) {
					t.Errorf("%s, %s: got %v, want %v", c.name, flow, err, c.want)
				}
			}
		}
	})
}

func TestClientHandshakes(t *testing.T) {
	onVirtualTime(t, 1, func(t *testing.T, s *server) {
		for postQuantum, curve := range map[bool]tls.CurveID{false: tls.X25519, true: tls.X25519MLKEM768} {
			config, err := client.TLSConfig("", domain, client.Direct, postQuantum)
			s.must(err)
			o := s.options(client.Direct)
			o.Address, o.TLS = s.Addresses.ClientTLS, config

			for range 3 {
				conn := s.login(o)
				state := conn.Conn.(*tls.Conn).ConnectionState()
				if state.DidResume || state.Version != tls.VersionTLS13 || state.CurveID != curve {
					t.Errorf("resumed %v, version %x, curve %v: want a full TLS 1.3 handshake with %v", state.DidResume, state.Version, state.CurveID, curve)
				}
				conn.Logout(time.Second)
			}
		}
	})
}

func TestClientServe(t *testing.T) {
	onVirtualTime(t, 1, func(t *testing.T, s *server) {
		conn := s.login(s.options(client.Direct))
		frames := make(chan string, 16)
		ended := make(chan error, 1)
		go func() {
			ended <- conn.Serve(func(frame []byte) {
				if wire.Named(frame, "message") {
					frames <- string(frame)
				}
			})
		}()
		long := strings.Repeat("x", 10_000)
		for _, body := range []string{"one", long, "three"} {
			if err := conn.Send([]byte(`<message to='` + conn.JID + `'><body>` + body + `</body></message>`)); err != nil {
				t.Fatal(err)
			}
		}
		for _, body := range []string{"one", long, "three"} {
			select {
			case frame := <-frames:
				if string(wire.Text([]byte(frame), "body")) != body {
					t.Errorf("got %.80q, want the body %.20q", frame, body)
				}
			case <-time.After(time.Minute):
				t.Fatal("a message does not arrive")
			}
		}
		_ = conn.Close()
		if err := <-ended; !fault.Is(err, fault.Unavailable) {
			t.Errorf("Serve ended with %v", err)
		}
	})
}

func TestClientRegisters(t *testing.T) {
	onVirtualTime(t, 1, func(t *testing.T, s *server) {
		o, bob := s.options(client.Direct), target.User{Local: "bob", Domain: domain, Password: password}
		if err := client.Register(t.Context(), o, bob); !fault.Is(err, fault.NotSupported) {
			t.Errorf("registration that is not offered: %v", err)
		}

		s.openRegistration()
		for _, attempt := range []string{"new", "existing"} {
			if err := client.Register(t.Context(), o, bob); err != nil {
				t.Errorf("%s account: %v", attempt, err)
			}
		}
		conn, err := client.Login(t.Context(), o, bob)
		s.must(err)
		conn.Logout(time.Second)
	})
}
