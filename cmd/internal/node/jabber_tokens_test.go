package node

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/clients/jabber"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/testutil/slow"
	"muster/internal/testutil/xmpptest"
)

const (
	tokenRefused = "the access token is not valid"
	bindJabber   = "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>jabber_1</resource></bind></iq>"
)

func newTokenLab(t *testing.T) *lab {
	l := newLab(t, "cucm")
	l.enable("jabber.enabled")
	l.set("jabber.cucm_tokens", "true")
	return l
}

func (l *lab) tokenLogin(name, token string) string {
	return l.epas("", epasLogin(name, token, `auth-type="USERNAME_OAUTHTOKEN"`))
}

func (l *lab) jabberUser(name string) string {
	var compact bytes.Buffer
	l.check(json.Compact(&compact, []byte(l.admin("POST", "/operations/jabber.user", `{"user":"`+name+`@x.test"}`))))
	return compact.String()
}

// jabberProfile is lea's jabber.user without the login trace, which is not persisted.
func (l *lab) jabberProfile() string {
	profile, _, _ := strings.Cut(l.jabberUser("lea"), `"last_login_step"`)
	return profile
}

// classicBearer authenticates as in RFC 6120, on a stream that names no user. The connection is nil after a failure.
func (l *lab) classicBearer(authzid, token string) *labConn {
	header := xmpptest.Header("client", "to='x.test'")
	c := l.dial(l.o.Config.ClientTLSListen, 1, true)
	c.Exchange(header, "OAUTHBEARER.*</stream:features>")

	message := base64.StdEncoding.EncodeToString([]byte("n," + authzid + ",\x01auth=Bearer " + token + "\x01\x01"))
	if c.Exchange("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='OAUTHBEARER'>"+message+"</auth>", "<(success|challenge|failure)") != "success" {
		return nil
	}

	c.Exchange(header, "</stream:features>")
	return c
}

func TestJabberTokens(t *testing.T) { nodetest.Run(t, testJabberTokens) }

func testJabberTokens(t *testing.T) {
	l := newTokenLab(t)
	token := l.cm.IssueToken("lea", time.Hour)
	if l.classicBearer("", token) != nil {
		t.Error("a token was accepted without any user name")
	}

	l.contains("discovery", l.text("GET", "/ssosp/ws/public/singleSignOn", ""), "200 ", `<Status enabled="true"/>`)
	l.contains("SOAP", l.tokenLogin("lea", token), "<session-key>")
	if l.classicBearer("", token) == nil || l.classicBearer("a=lea@x.test", token) == nil || !l.bearerWorks(token)() {
		t.Error("OAUTHBEARER must take the user from the SOAP login, the authorization identity or the stream")
	}
	if n := l.cm.Requests("uds"); n != 3 {
		t.Errorf("%d requests to UDS for one token", n)
	}

	if l.classicBearer("a=user00001@x.test", token) != nil {
		t.Error("a verified token opened another account")
	}
	l.contains("a local user", l.tokenLogin("bob", token), tokenRefused)
	l.contains("an unknown user", l.tokenLogin("nobody", token), tokenRefused)
	l.contains("a line break", l.tokenLogin("lea", "a\nb"), tokenRefused)

	for _, c := range []struct {
		fault, owner       string
		lifetime           time.Duration
		soap, sasl, reason string
	}{
		{"", "user00001", time.Hour, tokenRefused, "not-authorized", "HTTP 403"},
		{"", "lea", 0, tokenRefused, "not-authorized", "HTTP 401"},
		{"uds-open", "user00002", time.Hour, tokenRefused, "not-authorized", "does not prove"},
		{"uds-open", "lea", time.Hour, tokenRefused, "not-authorized", "does not prove"},
		{"uds-busy", "lea", time.Hour, "503 ", "temporary-auth-failure", "HTTP status 503"},
		{"uds-slow", "lea", time.Hour, "503 ", "temporary-auth-failure", l.cm.Address + ": a request took longer than 6s"},
	} {
		l.cm.Set(c.fault, true)
		token := l.cm.IssueToken(c.owner, c.lifetime)
		l.contains(c.reason, l.tokenLogin("lea", token), c.soap)
		l.contains(c.reason, l.jabberUser("lea"), `"last_login_step":"SOAP login"`, c.reason)

		_, failure := l.bearerLogin(token)
		l.contains(c.reason, failure, c.sasl)
		l.contains(c.reason, l.jabberUser("lea"), `"last_login_step":"XMPP authentication"`)
		if recorded := fmt.Sprint(l.logins.Of("lea@x.test")); !strings.Contains(recorded, c.reason) || strings.Contains(recorded, token[:20]) {
			t.Errorf("the history must have %q and no token: %s", c.reason, recorded)
		}

		l.cm.Set(c.fault, false)
		l.contains("recovery", l.tokenLogin("lea", l.cm.IssueToken("lea", time.Hour)), "<session-key>")
	}
	l.await("no alarm for a permissive UDS", func() bool { return l.alarm("jabber-token-unconfined") })

	for i := range 5 {
		l.tokenLogin("user00002", fmt.Sprint("guess", i))
	}
	before := l.cm.Requests("uds")
	l.contains("lockout", l.tokenLogin("user00002", l.cm.IssueToken("user00002", time.Hour)), "too many failed logins")

	l.set("jabber.cucm_tokens", "false")
	l.contains("off", l.tokenLogin("lea", token), tokenRefused)
	l.contains("off", l.jabberUser("lea"), "jabber.cucm_tokens is off")
	l.contains("off", l.text("GET", "/ssosp/ws/public/singleSignOn", ""), "404 ")
	if l.bearerWorks(token)() || l.cm.Requests("uds") != before {
		t.Error("a token was used during a lockout or with the setting off")
	}
}

func TestJabberTokenDestinations(t *testing.T) { nodetest.Run(t, testJabberTokenDestinations) }

func testJabberTokenDestinations(t *testing.T) {
	l := newTokenLab(t)
	l.set("cucm.servers", nodetest.Address(t)+","+l.cm.Address)
	l.contains("the first server is down", l.tokenLogin("lea", l.cm.IssueToken("lea", time.Hour)), "<session-key>")

	issuer := "https://" + nodetest.Address(t)
	l.set("sso.oidc_audience", "muster")
	l.set("sso.oidc_issuer", issuer)
	if !l.bearerWorks(l.cm.IssueToken("lea", time.Hour))() {
		t.Error("CUCM's tokens depend on the OpenID Connect provider")
	}

	before, encode := l.cm.Requests("uds"), base64.RawURLEncoding.EncodeToString
	providers := encode([]byte(`{"alg":"RS256"}`)) + "." + encode([]byte(`{"iss":"`+issuer+`"}`)) + ".AAAA"
	l.tokenLogin("lea", providers)
	l.bearerLogin(providers)

	l.set("cucm.certificate", l.settings["sip.authorities"])
	l.contains("an untrusted certificate", l.tokenLogin("lea", l.cm.IssueToken("lea", time.Hour)), "503 ")
	if l.cm.Requests("uds") != before {
		t.Error("CUCM received the provider's token, or a token over untrusted TLS")
	}
}

func TestJabberTokenRevocation(t *testing.T) { nodetest.Run(t, testJabberTokenRevocation) }

func testJabberTokenRevocation(t *testing.T) {
	l := newTokenLab(t)
	for what, revoke := range map[string]func(){
		"a new password": func() { l.setPassword("another password") },
		"disabling": func() {
			l.changeCUCM("disable")
			l.await("lea stays enabled", func() bool { return !l.user().Active() })
			l.contains("while disabled", l.tokenLogin("lea", l.cm.IssueToken("lea", time.Hour)), tokenRefused)
			l.changeCUCM("enable")
			l.await("lea stays disabled", func() bool { return l.user().Active() })
		},
	} {
		token := l.cm.IssueToken("lea", time.Hour)
		session := l.bearerSession(token)
		revoke()
		session.Exchange("", "<stream:error")

		l.contains(what, l.tokenLogin("lea", token), tokenRefused)
		time.Sleep(31 * time.Second) // CUCM would be asked again
		l.contains(what+", padded", l.tokenLogin("lea", token+"="), tokenRefused)
		l.contains(what+", padded", l.jabberUser("lea"), "was in use before")
		l.contains(what+", later", l.tokenLogin("lea", token), tokenRefused)
	}

	token := l.cm.IssueToken("lea", time.Hour)
	l.contains("a new token", l.tokenLogin("lea", token), "<session-key>")
	l.commit(user.EraseEntry("lea@x.test"), user.CreateEntry(user.User{Name: "lea@x.test", IM: true, Presence: true}))
	l.contains("the next holder's trace", l.jabberUser("lea"), `"login_steps":[]`)
	l.contains("the next holder of the JID", l.tokenLogin("lea", token), tokenRefused)
}

func TestJabberTokenResumption(t *testing.T) { nodetest.Run(t, testJabberTokenResumption) }

func testJabberTokenResumption(t *testing.T) {
	l := newTokenLab(t)
	token, second := l.cm.IssueToken("lea", 35*time.Second), l.cm.IssueToken("lea", 35*time.Second)
	l.tokenLogin("lea", second)
	c := l.classicBearer("a=lea", token)
	c.Exchange(bindJabber+"<presence/>", "<presence")
	id := submatch(` id='(.*?)'`, c.Exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled.*?>"))

	before := l.cm.Requests("uds")
	for range 10 {
		time.Sleep(4 * time.Second)
		l.classicBearer("", token).Exchange("<resume xmlns='urn:xmpp:sm:3' h='0' previd='"+id+"'/>", "<resumed")
	}
	if n := l.cm.Requests("uds") - before; n != 0 {
		t.Errorf("resumptions cost %d requests to UDS", n)
	}

	// Both tokens have expired. They get no new session, whichever way the client asks for one.
	l.contains("bind", l.classicBearer("", token).Exchange(bindJabber, "</jid>|<stream:error.*</stream:error>"), "not-authorized")
	inline := "<resume xmlns='urn:xmpp:sm:3' h='0' previd='unknown'/><bind xmlns='urn:xmpp:bind:0'/>"
	l.contains("Bind 2", l.stream().Exchange(sasl2("OAUTHBEARER", bearer(second), inline), "<success|<stream:error.*</stream:error>"), "not-authorized")
	l.contains("SOAP", l.tokenLogin("lea", token), tokenRefused)
	if l.classicBearer("", token) != nil {
		t.Error("SASL accepts a token that CUCM has rejected")
	}
}

func TestJabberTokenResumptionIsGuarded(t *testing.T) {
	nodetest.Run(t, testJabberTokenResumptionIsGuarded)
}

func testJabberTokenResumptionIsGuarded(t *testing.T) {
	l := newTokenLab(t)
	token := l.cm.IssueToken("lea", time.Hour)
	l.classicBearer("a=lea", token).Exchange(bindJabber+"<presence/>", "<presence")

	time.Sleep(2 * time.Second)
	before := fmt.Sprint(l.logins.Of("lea@x.test"))
	l.classicBearer("", token).Exchange("</stream:stream>", "</stream:stream>")
	l.await("a login without a session is not recorded", func() bool { return fmt.Sprint(l.logins.Of("lea@x.test")) != before })

	for i := range 5 {
		l.classicBearer("a=lea", fmt.Sprint("guess", i))
	}
	if l.classicBearer("", token) != nil {
		t.Error("a known token bypasses the lockout")
	}
}

func TestJabberTokenLateRevocation(t *testing.T) { nodetest.Run(t, testJabberTokenLateRevocation) }

// The account check of a login can discover a password change, as it does with LDAP.
func testJabberTokenLateRevocation(t *testing.T) {
	l := newTokenLab(t)
	discover := func(string) error {
		l.setPassword(fmt.Sprint("password ", l.user().Revision))
		return nil
	}
	verify := func(token string) error {
		return part[*jabber.Feature](l.Node).VerifyCUCMToken(t.Context(), labUser, token, discover)
	}

	for _, age := range []time.Duration{0, 31 * time.Second} {
		token := l.cm.IssueToken("lea", time.Hour)
		l.check(verify(token))

		time.Sleep(age)
		if err := verify(token); !fault.Is(err, fault.Unauthorized) {
			t.Errorf("a token known for %v: %v", age, err)
		}
	}
}

func TestJabberTokenLockouts(t *testing.T) { nodetest.Run(t, testJabberTokenLockouts) }

func testJabberTokenLockouts(t *testing.T) {
	l := newTokenLab(t)
	expiring := func(in time.Duration) string {
		return "eyJ9." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(in).Unix())) + ".AAAA"
	}

	for i := range 22 {
		token := expiring(-time.Duration(i+1) * time.Hour)
		l.contains("a past exp", l.tokenLogin("lea", token), tokenRefused)
		l.contains("a past exp of an unknown user", l.tokenLogin(fmt.Sprint("nobody", i), token), tokenRefused)
	}
	if n := l.cm.Requests("uds"); n != 0 {
		t.Errorf("%d requests to UDS for tokens with a past exp", n)
	}

	for _, in := range []time.Duration{-time.Minute, time.Hour} {
		l.contains("CUCM decides", l.tokenLogin("lea", expiring(in)), tokenRefused)
		l.contains("CUCM decides", l.jabberUser("lea"), "HTTP 401")
	}

	used := make([]string, 7)
	for i := range used {
		used[i] = l.cm.IssueToken("lea", 10*time.Second)
		l.contains("a valid token", l.tokenLogin("lea", used[i]), "<session-key>")
	}

	time.Sleep(31 * time.Second)
	l.cm.Set("uds-open", true)
	for _, token := range used {
		l.contains("expired since its use", l.tokenLogin("lea", token), tokenRefused)
		l.contains("a permissive UDS", l.tokenLogin("lea", l.cm.IssueToken("lea", time.Hour)), tokenRefused)
	}

	l.cm.Set("uds-open", false)
	l.contains("afterwards", l.tokenLogin("lea", l.cm.IssueToken("lea", time.Hour)), "<session-key>")
}

func TestJabberTokenDiagnoses(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testJabberTokenDiagnoses)
}

func testJabberTokenDiagnoses(t *testing.T) {
	l := newTokenLab(t)
	token := l.cm.IssueToken("lea", time.Hour)
	l.epas("", epasLogin("lea", token, `auth-type="NEW"`))
	l.contains("an undeclared token", l.jabberUser("lea"), "unknown auth-type NEW", "looks like an access token")

	test := func() string { return l.admin("POST", "/operations/sync.preflight", "{}") }
	l.contains("a working UDS", test(), "the UDS service responds")

	l.cm.Set("uds-busy", true)
	l.contains("an outage", test(), "access tokens cannot be verified: HTTP status 503")
	l.tokenLogin("lea", token)
	time.Sleep(5 * time.Minute)
	l.await("no alarm for the outage", func() bool { return l.alarm("no-recent-success/uds") })

	l.cm.Set("uds-busy", false)
	l.contains("recovery", l.tokenLogin("lea", token), "<session-key>")
	l.await("the alarm stays", func() bool { return !l.alarm("no-recent-success/uds") })
}
