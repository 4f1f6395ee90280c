package xmpp

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/xmppo/go-xmpp"
)

// foreign logs in with go-xmpp, a client that this project did not write.
func foreign(t *testing.T, f *fixture, user, password, mechanism string, conf *tls.Config) (*xmpp.Client, error) {
	t.Helper()
	c, err := xmpp.Options{Host: f.srv.Addresses()[0].String(), User: user + "@" + testDomain, Password: password, Resource: "foreign",
		NoTLS: true, StartTLS: true, TLSConfig: conf, Mechanism: mechanism, DialTimeout: testPatience}.NewClient()
	if err == nil {
		t.Cleanup(func() { c.Close() })
	}
	return c, err
}

// go-xmpp refuses SCRAM without channel binding when the server offers it; TestAuthenticateBySteps covers that with another library.
func TestForeignClientLogsIn(t *testing.T) {
	f := start(t)
	old := f.tlsConfig()
	old.MaxVersion = tls.VersionTLS12
	for _, tt := range []struct {
		name      string
		mechanism string
		conf      *tls.Config
		password  string
		ok        bool
	}{
		{"SCRAM-SHA-256-PLUS over TLS 1.3", xmpp.SCRAM_SHA_256_PLUS, f.tlsConfig(), testPassword, true},
		{"SCRAM-SHA-1-PLUS over TLS 1.3", xmpp.SCRAM_SHA_1_PLUS, f.tlsConfig(), testPassword, true},
		{"SCRAM-SHA-1-PLUS over TLS 1.2", xmpp.SCRAM_SHA_1_PLUS, old, testPassword, true},
		{"PLAIN", "PLAIN", f.tlsConfig(), testPassword, true},
		{"wrong password", "PLAIN", f.tlsConfig(), "pen", false},
		{"wrong password with binding", xmpp.SCRAM_SHA_256_PLUS, f.tlsConfig(), "pen", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := foreign(t, f.in(t), "alice", tt.password, tt.mechanism, tt.conf)
			if (err == nil) != tt.ok {
				t.Fatalf("login: %v", err)
			}
			if err == nil && c.JID() != f.router.bound[len(f.router.bound)-1].full.String() {
				t.Errorf("bound %s", c.JID())
			}
		})
	}
}

func TestForeignClientsChat(t *testing.T) {
	f := start(t)
	alice, err := foreign(t, f, "alice", testPassword, xmpp.SCRAM_SHA_256_PLUS, f.tlsConfig())
	if err != nil {
		t.Fatal(err)
	}
	bob, err := foreign(t, f, "bob", testPassword, xmpp.SCRAM_SHA_1_PLUS, f.tlsConfig())
	if err != nil {
		t.Fatal(err)
	}
	got := make(chan xmpp.Chat, 1)
	go func() {
		for {
			stanza, err := bob.Recv()
			if chat, ok := stanza.(xmpp.Chat); ok || err != nil {
				got <- chat
				return
			}
		}
	}()
	want := "<ö> & so on"
	if _, _, err := alice.Send(xmpp.Chat{Remote: bob.JID(), Type: "chat", Text: want}); err != nil {
		t.Fatal(err)
	}
	select {
	case m := <-got:
		if m.Remote != alice.JID() || m.Text != want {
			t.Errorf("got %+v", m)
		}
	case <-time.After(testPatience):
		for _, p := range f.router.packets() {
			t.Logf("%s", p.AppendTo(nil))
		}
		t.Fatal("no message")
	}
}
