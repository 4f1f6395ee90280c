package xmpp

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	msasl "mellium.im/sasl"

	"muster/auth"
	"muster/feature/clients/ping"
	"muster/feature/identity/register"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/security/scram"
	"muster/internal/testutil/routertest"
	"muster/internal/testutil/xmpptest"
	"muster/router"
)

// startReal runs the edge on a real router and real users.
func startReal(t *testing.T) *fixture {
	t.Helper()
	n := routertest.Alone(t, []fsm.Module{cluster.Module(), config.Module(), user.Module()}, nil)
	control := n.Cluster.Control
	control.Must(config.AddDomainEntry(testDomain))
	for _, name := range []string{"alice", "bob", "carol"} {
		v256, v1, err := scram.Derive(testPassword, []byte("salt of "+name), scram.MinIterations)
		if err != nil {
			t.Fatal(err)
		}
		control.Must(user.CreateEntry(user.User{Name: name + "@" + testDomain, IM: name != "carol", Presence: true,
			SHA256: user.Verifier(v256),
			SHA1:   user.Verifier(v1)}))
	}

	r, err := router.New(router.Options{NodeID: 1, State: n.Control.M, Live: n.Live, Proposer: control, PresenceStore: n.Presence,
		Features: []router.Feature{ping.New()}, Incarnation: n.Incarnation, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	n.Control.M.OnApply(r.Changes)
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testPatience)
		defer cancel()
		if err := r.Stop(ctx); err != nil {
			t.Error(err)
		}
	})

	return startOn(t, n, func(o *Options, a *auth.Options) {
		o.Router, o.Registrar = ForRouter(r), register.NewRegistrar(n.Control.M, n.Live, control)
		*a = auth.Options{}
	})
}

// TestOnTheRealRouter: the edge and the router fit.
func TestOnTheRealRouter(t *testing.T) {
	f := startReal(t)
	alice, bob := f.online("alice", "desk"), f.online("bob", "phone")
	alice.Send(`<iq type='get' id='p1' to='example.com'><ping xmlns='urn:xmpp:ping'/></iq>`)
	alice.Expect(`<iq [^>]*type="result" id="p1"`)
	alice.Send(`<message to='bob@example.com/phone' type='chat' id='m1'><body>hello</body></message>`)
	bob.Expect(`<message from="alice@example.com/desk" to="bob@example.com/phone" type="chat" id="m1"><body>hello</body></message>`)
	alice.Send(`<message to='carol@example.com' type='chat' id='m2'><body>hello</body></message>`)
	alice.Expect(`<message [^>]*type="error" id="m2".*<service-unavailable`)
	t.Run("a disabled account", func(t *testing.T) {
		c := f.in(t).dial()
		c.startTLS(f)
		c.Send(xmpptest.Plain("carol", testPassword))
		c.Expect(`<failure [^>]*><account-disabled/>`)
	})
	t.Run("a conflict", func(t *testing.T) {
		f := f.in(t)
		old := f.online("alice", "twice")
		f.online("alice", "twice")
		old.Expect(`<stream:error><conflict`)
		old.Closed()
	})
}

func TestRealRouterBouncesAfterExpiry(t *testing.T) {
	timed(t, func(t *testing.T) {
		f := startReal(t)
		alice, bob := f.online("alice", "desk"), f.online("bob", "phone")
		f.set("c2s.resume_timeout", "1s")
		bob.Send(enableResume)
		bob.Expect(`<enabled `)
		f.drop(bob)
		alice.Send(`<message to='bob@example.com/phone' type='chat' id='m3'><body>too late</body></message>`)
		alice.Expect(`<message [^>]*type="error" id="m3".*<service-unavailable`)
	})
}

// TestRegisterThenLogIn: off, on and off again, live, with real accounts.
func TestRegisterThenLogIn(t *testing.T) {
	f := startReal(t)
	c, features := f.beforeLogin()
	if strings.Contains(features, registerFeature) {
		t.Errorf("offered by default: %s", features)
	}
	c.Send(registerRequest("dora", testPassword))
	c.Expect(`<stream:error><not-authorized `)
	f.set("register.enabled", "true")
	f.set("register.per_address_per_hour", "2")
	f.set("account.min_password_length", "6") // for testPassword
	c, features = f.beforeLogin()
	if !strings.Contains(features, registerFeature) {
		t.Errorf("not offered: %s", features)
	}
	for _, tt := range []struct{ name, want string }{
		{"dora", `type="result" id="r"/>`}, {"Dora", `<conflict `}, {"alice", `<conflict `}, {"emil", `type="result" id="r"/>`}, {"frieda", `type="wait"><resource-constraint `},
	} {
		c.Send(registerRequest(tt.name, testPassword))
		c.Expect(tt.want)
	}
	f.online("dora", "desk")
	if _, err := foreign(t, f, "emil", testPassword, msasl.ScramSha256Plus, f.tlsConfig()); err != nil {
		t.Errorf("a foreign client cannot log in: %v", err)
	}
	f.set("register.enabled", "false")
	if _, features = f.beforeLogin(); strings.Contains(features, registerFeature) {
		t.Errorf("offered after it was turned off: %s", features)
	}
}

func TestNewRefuses(t *testing.T) {
	f := start(t)
	for name, change := range map[string]func(*Options){
		"no router":       func(o *Options) { o.Router = nil },
		"no certificates": func(o *Options) { o.Certs = nil },
		"short key":       func(o *Options) { o.Key = []byte("short") },
	} {
		t.Run(name, func(t *testing.T) {
			o := f.srv.o
			change(&o)
			if _, err := New(o); !fault.Is(err, fault.BadRequest) {
				t.Errorf("got %v", err)
			}
		})
	}
	t.Run("an address in use", func(t *testing.T) {
		o := f.srv.o
		o.StartTLS = []string{f.srv.Addresses()[0].String()}
		s, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Start(context.Background()); !fault.Is(err, fault.Unavailable) {
			t.Errorf("got %v", err)
		}
		if err := f.srv.Start(context.Background()); !fault.Is(err, fault.Conflict) {
			t.Errorf("started twice: %v", err)
		}
	})
}

func TestStartAgain(t *testing.T) {
	f := start(t)
	f.online("alice", "desk")
	f.stop()
	if err := f.srv.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	f.online("alice", "desk")
	if h := f.srv.Health(); h.State != "STARTED" || f.srv.Name() != ServiceName || len(f.srv.Needs()) == 0 {
		t.Errorf("health %+v", h)
	}
}
