package node

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
)

// adfsIssuer is the simulated provider's access_token_issuer.
const adfsIssuer = "http://fs.x.test/adfs/services/trust"

func testProviderTokens(t *testing.T, p *labIdP) {
	l, now := p.l, time.Now().Unix()+1
	groups := func(n int) (all []string) {
		for i := range n {
			all = append(all, fmt.Sprintf("CN=Project team %03d,OU=Security Groups,OU=Europe,DC=corp,DC=example,DC=test", i))
		}
		return all
	}
	type claims = map[string]any
	for _, c := range []struct {
		name, tolerance, refusal string
		claims                   claims
	}{
		{"AD FS access token", "5m", "", claims{"iat": now, "iss": adfsIssuer, "aud": []string{"other", "chat"}}},
		{"another AD FS", "5m", "wrong issuer", claims{"iss": adfsIssuer + "2"}},
		{"fresh Entra ID token", "5m", "", claims{"iat": now - 300, "nbf": now - 300, "tid": "t", "ver": "2.0"}},
		{"Entra ID token from before the account", "5m", "after this single sign-on", claims{"iat": l.user().Created.Unix() - 301, "tid": "t", "ver": "2.0"}},
		{"other token from before the account", "5m", "after this single sign-on", claims{"iat": l.user().Created.Unix() - 1}},
		{"150 groups", "5m", "", claims{"iat": now, "groups": groups(150)}},
		{"330 groups", "5m", "fewer groups", claims{"groups": groups(330)}},
		{"no expiry", "5m", "exp claims", claims{"exp": nil}},
		{"clock ahead", "10m", "", claims{"iat": now + 540, "nbf": now + 540}},
		{"clock too far ahead", "5m", "not yet valid", claims{"nbf": now + 540}},
	} {
		l.set("sso.clock_tolerance", c.tolerance)
		if _, failure := l.bearerLogin(p.token(p.key.Load(), c.claims)); (failure == "") != (c.refusal == "") || !strings.Contains(failure, c.refusal) {
			t.Errorf("%s: got %q, want %q", c.name, failure, c.refusal)
		}
	}
	l.expect("150 groups over WebSocket", l.webChatLogin("OAUTHBEARER", bearer(p.token(p.key.Load(), claims{"groups": groups(150), "iat": now}))), "<success")
}

func testSAMLClock(t *testing.T, p *labIdP) {
	for _, tolerance := range []string{"10m", "5m"} {
		p.l.set("sso.clock_tolerance", tolerance)
		for _, offset := range []time.Duration{-8 * time.Minute, 8 * time.Minute} {
			b := p.browser()
			r := b.start("/sso/login?for=chat", "eve")
			r.issued = r.issued.Add(offset)
			if b.finish(r); (b.chatToken() != "") != (tolerance == "10m") {
				t.Errorf("IdP clock off by %s, tolerance %s: %s", offset, tolerance, p.l.lastRefusal())
			}
		}
	}
}

func testIdPInitiated(t *testing.T, p *labIdP) {
	l := p.l
	l.set("sso.idp_initiated", "true")
	unsolicited := func(relayState string) *labResponse {
		r := p.browser().start("/sso/login", "bob")
		r.request, r.relayState = "", relayState
		return r
	}
	for relayState, want := range map[string]string{"": "/chat/", p.server.URL: "/chat/", "console": "/console/"} {
		b, r := p.browser(), unsolicited(relayState)
		if res, _ := b.finish(r); res.Header.Get("Location") != want || (b.chatToken() != "") == b.opens("/console/") {
			t.Errorf("RelayState %q leads to %q: %s", relayState, res.Header.Get("Location"), l.lastRefusal())
		}
		p.browser().finish(r)
		l.expect("second use", l.lastRefusal(), "replay")
	}
	p.browser().finish(p.browser().start("/sso/login", "bob"))
	l.expect("response to another browser's request", l.lastRefusal(), "not started in this browser")

	l.set("console.notice", "Authorized use only")
	r := unsolicited("console")
	l.set("console.notice_read", "true")
	p.browser().finish(r)
	l.expect("login banner", l.lastRefusal(), "must be acknowledged")
	l.set("console.notice_read", "false")
}

func testChatRequiresSSO(t *testing.T, p *labIdP) {
	l := p.l
	for _, required := range []bool{true, false} {
		l.set("sso.require_for_chat", fmt.Sprint(required))
		_, page := p.browser().send("GET", "/chat/", nil)
		login := l.webChatLogin("PLAIN", "\x00bob\x00"+labPassword)
		if strings.Contains(page, "data-password-login") == required || strings.Contains(login, "<success") == required {
			t.Errorf("required: %v, password login: %s", required, login)
		}
		l.expect("single sign-on", l.webChatLogin("OAUTHBEARER", bearer(p.logIn("chat", "bob", "").chatToken())), "<success")
		l.expect("XMPP client", l.plainLogin("bob", labPassword), "<success")
	}
}

// TestLDAPStatusWithoutPolling: each long-lived credential checks the LDAP entry when it is used.
func TestLDAPStatusWithoutPolling(t *testing.T) { nodetest.Run(t, testLDAPStatusWithoutPolling) }

func testLDAPStatusWithoutPolling(t *testing.T) {
	l := newLab(t, "ldap")
	l.await("the first poll does not run", func() bool { return l.user().Directory.ID != "" })
	l.set("ldap.accounts_interval", "24h")
	l.set("ldap.remember", "0s")
	session, probes := l.session("desk"), map[string]func() bool{}
	for _, kind := range grantKinds {
		switch kind.name {
		case "Jabber session key", "console session", "API token", "SIP password":
			probes[kind.name] = kind.obtain(l)
		}
	}
	p := l.newIdP().enable()
	probes["provider's token"], probes["chat token"] = l.bearerWorks(p.freshToken()), l.bearerWorks(p.logIn("chat", "lea", "").chatToken())
	expect := func(when string, want bool) {
		for name, works := range probes {
			if works() != want {
				t.Errorf("%s: %s works: %v", when, name, !want)
			}
		}
	}
	logIn := func() {
		l.expect("login, which clears the cached status", l.plainLogin("lea", labPassword), "<success")
	}
	l.set("ldap.accounts_interval", "0s")
	expect("enabled", true)
	logIn()
	restore := changeLDAP("sAMAccountName", "other")(l)
	expect("missing", false)
	restore()
	logIn()
	expect("found again", true)
	logIn()
	l.ldap.Store("userAccountControl", "514")
	expect("disabled", false)
	l.await("the XMPP session survives", func() bool { return !session.pings() })

	l.set("ldap.user_dn", "cn={user},dc=test") // without a search account
	for name, short := range map[string]bool{"lea": true, "bob": false} {
		key, err := base64.RawURLEncoding.DecodeString(l.jabberKey(name, `force="false"`))
		l.check(err)
		if left := time.Until(time.Unix(int64(binary.BigEndian.Uint64(key)), 0)); (left <= time.Minute) != short {
			t.Errorf("the Jabber session key of %s lasts %s", name, left)
		}
	}
}
