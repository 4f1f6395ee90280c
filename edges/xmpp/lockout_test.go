package xmpp

import (
	"fmt"
	"strings"
	"testing"

	"muster/auth"
	"muster/auth/history"
	"muster/fsm/fsmtest"
	"muster/internal/testutil/xmpptest"
)

// The documented lockout thresholds.
const (
	pairLimit    = 5
	addressLimit = 20
	accountLimit = 50
)

// guess records n failed logins of alice from unknown IP addresses.
func (f *fixture) guess(n int) {
	for range n {
		f.srv.o.Auth.Guard(auth.Password).Failed("alice@"+testDomain, "", 0)
	}
}

// TestBruteForce goes through the whole server (S13): the reasons that clients get, the alarm, the log, the history.
func TestBruteForce(t *testing.T) {
	book := history.New(fsmtest.NewStore())
	f := startWithAuth(t, func(_ *Options, o *auth.Options) { o.History = book })
	alarms := f.srv.o.Auth.Alarms
	f.set("c2s.unlimited_networks", "")
	try := func(user, password string) string {
		c := f.dial()
		c.startTLS(f)
		c.Send(xmpptest.Plain(user, password))
		return c.Expect(`<(?:failure [^>]*><([a-z-]+/>(?:<text [^>]*>[^<]*)?)|success)`)
	}
	f.online("bob", "desk")
	for i := range pairLimit {
		if got := try("alice", fmt.Sprint("guess", i)); !strings.Contains(got, "not-authorized") {
			t.Fatalf("%d: %s", i, got)
		}
	}
	if got := try("alice", testPassword); !strings.HasPrefix(got, "temporary-auth-failure") || !strings.Contains(got, "too many failed logins of this account from your address: try again in ") {
		t.Errorf("held back: %s", got)
	}
	for i := range addressLimit {
		try(fmt.Sprint("nobody", i), "guess")
	}
	if got := try("carol", testPassword); !strings.Contains(got, "too many failed logins of different users from your address") {
		t.Errorf("somebody who was never there: %s", got)
	}
	f.online("bob", "laptop") // who was there before
	active := alarms()
	if len(active) != 1 || !strings.Contains(active[0].Reason, "muster login unlock 127.0.0.1") {
		t.Errorf("alarms %+v", active)
	}
	if f.srv.o.Auth.Unlock("127.0.0.1") == 0 || len(alarms()) != 0 {
		t.Errorf("after unlocking: %+v", alarms())
	}
	f.guess(accountLimit)
	if len(alarms()) != 1 || strings.Contains(alarms()[0].Name, "@") || !strings.Contains(alarms()[0].Reason, "alice@"+testDomain) {
		t.Errorf("alarms about an account that is guessed: %+v", alarms())
	}
	f.online("alice", "desk")
	if logs := f.logs.String(); !strings.Contains(logs, "login_failed") || !strings.Contains(logs, "address=127.0.0.1") || !strings.Contains(logs, "wrong password") ||
		strings.Contains(logs, "guess0") || strings.Contains(logs, testPassword) {
		t.Error("the log lacks the failures or their reason, or holds passwords")
	}
	if r := book.Of("bob@" + testDomain); len(r.Logins) != 2 || r.Logins[0].Client != "laptop" || r.Logins[0].Mechanism != "PLAIN" || r.Logins[0].Address != "127.0.0.1" {
		t.Errorf("logins of bob: %+v", r)
	}
}

// TestClientsAreNamed: a help desk sees what client it was, as far as that says so.
func TestClientsAreNamed(t *testing.T) {
	book := history.New(fsmtest.NewStore())
	f := startWithAuth(t, func(_ *Options, o *auth.Options) { o.History = book })
	c, _ := f.secured("")
	c.Send(plain("alice", userAgent(agentOne), bind2()))
	c.welcomed()
	f.until("it is on record", func() bool { return len(book.Of("alice@"+testDomain).Logins) == 1 })
	if v := book.Of("alice@" + testDomain).Logins[0]; v.Client != "Muster's test on desk" {
		t.Errorf("remembered %+v", v)
	}
}
