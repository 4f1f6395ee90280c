package xmpp

import (
	"context"
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"muster/auth"
	"muster/auth/history"
	"muster/auth/sasl"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/testutil/xmpptest"
)

// organisation has a directory that knows dora, and takes its time.
type organisation struct{ wait chan struct{} }

func (organisation) Serves(string) bool { return true }

func (o organisation) Check(ctx context.Context, who jid.JID, password string) error {
	select {
	case <-o.wait:
	case <-ctx.Done():
		return fault.New(fault.Unavailable, "directory", "", "no answer")
	}
	if who.Local != "dora" || password != "theirs" {
		return fault.New(fault.Unauthorized, "directory", "", "wrong password (rejected by LDAP)")
	}
	return nil
}

// familiar knows that bob has logged in from everywhere.
type familiar struct{}

func (familiar) Entered(history.Visit)                  {}
func (familiar) Refused(history.Visit, bool)            {}
func (familiar) Forget(string)                          {}
func (familiar) Disconnected(string, string, time.Time) {}
func (familiar) Knows(user, _ string, _ time.Time) bool {
	return user == "bob@"+testDomain
}

func TestMechanismsBesideADirectory(t *testing.T) {
	t.Parallel()
	wait := make(chan struct{})
	f := startWithAuth(t, func(_ *Options, o *auth.Options) {
		o.Elsewhere, o.History = organisation{wait}, familiar{}
		dora := jid.MustParse("dora@" + testDomain)
		o.Accounts.(accounts)[dora.String()] = sasl.Account{User: dora}
	}, "c2s.login_share", "1")
	for from, scram := range map[string]bool{"": false, "alice": false, "bob": true, "dora": false, "nobody": false} {
		c := f.dial()
		c.Send(openStream)
		c.Expect(`</stream:features>`)
		c.Send(`<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>`)
		c.Expect(`<proceed [^>]*/>`)
		c.Conn = tls.Client(c.Conn, f.tlsConfig())
		header := "<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' version='1.0' to='" + testDomain + "'"
		if from != "" {
			header += " from='" + from + "@" + testDomain + "'"
		}
		c.Send(header + ">")
		got := c.Expect(`(<mechanisms.*)</stream:features>`)
		if strings.Contains(got, "<mechanism>SCRAM") != scram || strings.Count(got, "<mechanism>PLAIN<") != 2 {
			t.Errorf("%q is offered %s", from, got)
		}
	}

	dora, bob := f.dial(), f.dial()
	dora.startTLS(f)
	dora.Send(xmpptest.Plain("dora", "theirs"))
	bob.startTLS(f) // the directory takes its time for dora, and the node has one turn for all
	bob.login("bob")
	bob.bind("desk")
	close(wait)
	dora.Expect(`<success [^>]*/>`)
}
