package node

import (
	"encoding/base64"
	"fmt"
	"html"
	"maps"
	nethttp "net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/identity/sso"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/ssoapi"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
)

// TestSSO runs its parts in order on one node.
func TestSSO(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testSSO)
}

func testSSO(t *testing.T) {
	l := newLab(t, "local")
	p := l.newIdP()
	l.commit(user.CreateEntry(user.User{Name: "eve@x.test", IM: true}))
	if err := l.router.Executor().Call(operation.As(t.Context(), operation.Caller{Name: "test", Role: operation.Administrator}), "sso.enable", nil, nil); err == nil || !strings.Contains(err.Error(), "no test login") {
		t.Errorf("enabling without a test login: %v", err)
	}
	p.enable()
	for _, part := range []func(*testing.T, *labIdP){testSAMLRefusals, testSAMLRedirects, testSAMLRoles, testSAMLLogout, testRecovery, testProviderTokens, testSAMLClock,
		testIdPInitiated, testChatRequiresSSO, testBearerTokens, testSAMLRollover, testSSORevocation} {
		part(t, p)
	}
}

func TestBearerSessionEnds(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "local")
		p := l.newIdP()
		l.set("sso.session_lifetime", "2m")
		withToken, withPassword := l.bearerSession(p.freshToken()), l.session("password")

		time.Sleep(110 * time.Second)
		if !withToken.pings() {
			t.Error("the session ends early")
		}

		time.Sleep(20 * time.Second)
		withToken.Exchange("", "<reset .*log in again")
		if !withPassword.pings() || !l.bearerSession(p.freshToken()).pings() {
			t.Error("another login has ended too")
		}
	})
}

func TestUserClaimHasNoDefault(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "local")
		p := l.newIdP()
		l.commit(config.ResetEntry("sso.oidc_user_claim", 0))

		if l.bearerWorks(p.freshToken())() {
			t.Error("preferred_username is trusted")
		}
		l.expect("the login history", l.lastRefusal(), "sso.oidc_user_claim is empty")
		l.expect("the health check", l.healthReport(), "sso.oidc_user_claim is empty")
	})
}

func (l *lab) lastRefusal() string { return l.logins.Recent()[0].Reason }

func testSAMLRefusals(t *testing.T, p *labIdP) {
	l := p.l
	replace := func(old, with string) func(*labResponse) {
		return func(r *labResponse) { r.alter = func(s string) string { return strings.ReplaceAll(s, old, with) } }
	}
	forged := func(signed string) string {
		return strings.ReplaceAll(regexp.MustCompile(`(?s)<ds:Signature.*</ds:Signature>`).ReplaceAllString(signed, ""), ">lea<", ">bob<")
	}
	before := l.rows()["sso.replays"]
	for _, c := range []struct {
		reason string
		change func(*labResponse)
	}{
		{"not signed", func(r *labResponse) { r.key = nil }},
		{"not in the IdP metadata", func(r *labResponse) { r.key = l.newKey(year) }},
		{"signature is invalid", replace(">lea<", ">bob<")},
		{"XML comment", func(r *labResponse) { r.user = "lea.x"; replace("lea.x", "lea<!---->.x")(r) }},
		{"signature wrapping", func(r *labResponse) { r.alter = func(s string) string { return forged(s) + s } }},
		{"signature wrapping", func(r *labResponse) {
			r.alter = func(s string) string {
				return strings.Replace(forged(s), "</Assertion>", "<Advice>"+s+"</Advice></Assertion>", 1)
			}
		}},
		{"has expired", func(r *labResponse) { r.issued = time.Now().Add(-time.Hour) }},
		{"not yet valid", func(r *labResponse) { r.issued = time.Now().Add(time.Hour) }},
		{"wrong audience", func(r *labResponse) { r.audience = "urn:test:other" }},
		{"destination or recipient", func(r *labResponse) { r.acs = p.server.URL }},
		{"does not answer this login request", func(r *labResponse) { r.request = "id-other" }},
		{"IdP-initiated login is off", func(r *labResponse) { r.request, r.relayState = "", "" }},
		{"not started in this browser", func(r *labResponse) { *r = *p.browser().start("/sso/login", "lea") }},
		{"there is no user", func(r *labResponse) { r.user = "nobody" }},
		{`"a<b" from uid is empty or not valid`, func(r *labResponse) { r.user = "a&lt;b" }},
		{"not an IM domain", func(r *labResponse) { r.user = "lea@peer.test" }},
		{"no administrative role", func(r *labResponse) { r.user = "eve" }},
		{"malformed XML", replace("</Assertion>", "")},
		{"deeply nested", replace("<Issuer>", strings.Repeat("<a>", 100))},
		{"larger than 256 KiB", replace("<Issuer>", strings.Repeat("a", 300<<10))},
		{"too large", replace("<Issuer>", strings.Repeat("a", 400<<10))},
	} {
		b := p.browser()
		r := b.start("/sso/login", "lea")
		c.change(r)
		res, page := b.finish(r)
		if res.StatusCode/100 != 4 || b.opens("/console/") || !strings.Contains(l.lastRefusal(), c.reason) || !strings.Contains(strings.ToLower(html.UnescapeString(page)), strings.ToLower(c.reason)) {
			t.Errorf("want %q, got %s and %q", c.reason, res.Status, l.lastRefusal())
		}
	}
	if !maps.Equal(before, l.rows()["sso.replays"]) {
		t.Error("refused logins changed the replay cache")
	}

	b := p.browser()
	r := b.start("/sso/login", "lea")
	copied := &labBrowser{p, maps.Clone(b.cookies)}
	b.finish(r)
	if copied.finish(r); !b.opens("/console/") || copied.opens("/console/") || !strings.Contains(l.logins.Of("lea@x.test").Refusals[0].Reason, "replay") {
		t.Errorf("a replayed assertion: %q", l.lastRefusal())
	}

	l.commit(user.CreateEntry(user.User{Name: "max@x.test", IM: true}))
	for i := range 6 {
		r := b.start("/sso/login?for=chat", "max")
		if i < 5 {
			r.key = l.newKey(year)
		}
		b.finish(r)
	}
	if b.chatToken() == "" || len(l.auth.Locks()) > 0 {
		t.Errorf("an unknown IdP certificate causes a lockout: %q", l.lastRefusal())
	}
	if len(b.cookies) > 5 {
		t.Errorf("abandoned logins leave %d cookies", len(b.cookies))
	}
}

func testSAMLRedirects(t *testing.T, p *labIdP) {
	for next, want := range map[string]string{"/console/users": "/console/users", p.server.URL + "/console/": "/console/", strings.TrimPrefix(p.server.URL, "https:"): "/console/"} {
		b := p.browser()
		if res, _ := b.finish(b.start("/sso/login?next="+url.QueryEscape(next), "lea")); res.Header.Get("Location") != want {
			t.Errorf("next=%s leads to %q", next, res.Header.Get("Location"))
		}
	}
	b := p.browser()
	if res, _ := b.send("GET", "/sso/slo?SAMLResponse=x&RelayState="+url.QueryEscape(p.server.URL), nil); res.Header.Get("Location") != "/console/login" {
		t.Errorf("RelayState leads to %q", res.Header.Get("Location"))
	}
	r := b.start("/sso/login", "lea")
	r.relayState = p.server.URL
	if res, _ := b.finish(r); res.Header.Get("Location") != "" {
		t.Errorf("RelayState leads to %q", res.Header.Get("Location"))
	}
}

func testSAMLRoles(t *testing.T, p *labIdP) {
	const admins = "CN=IM Admins,DC=test"
	l := p.l
	l.set("sso.role_attribute", "groups")
	l.set("sso.administrator_groups", "other; "+admins)
	l.set("sso.reader_groups", "staff")
	b := p.logIn("console", "eve", admins)
	if u, _ := user.Get(l.State(), "eve@x.test"); u.Admin || !b.opens("/console/tokens") {
		t.Errorf("the role is stored (%v), or missing in the session", u.Admin)
	}
	if _, page := b.send("POST", "/console/tokens", url.Values{"name": {"t"}, "role": {"administrator"}, "days": {"1"}}); !strings.Contains(page, "cannot own an API token") {
		t.Error("a role from an attribute can create an API token")
	}
	reader := p.logIn("console", "eve", "staff")
	if b.opens("/console/") || reader.opens("/console/tokens") || !reader.opens("/console/") {
		t.Error("the role outlives its removal at the IdP")
	}
	if l.set("sso.reader_groups", ""); reader.opens("/console/") {
		t.Error("the role outlives its mapping")
	}
}

func testSAMLLogout(t *testing.T, p *labIdP) {
	l := p.l
	chat := p.logIn("chat", "lea", "")
	token := chat.chatToken()
	stream := l.bearerSession(token)
	if chat.opens("/console/") {
		t.Error("a chat login opens the console")
	}
	if _, body := chat.send("POST", "/sso/chat/logout", nil); !strings.Contains(body, p.server.URL+"/logout?SAMLRequest=") {
		t.Errorf("no logout at the IdP: %s", body)
	}
	l.await("the XMPP session outlives the logout", func() bool { return !stream.pings() })
	if l.bearerWorks(token)() {
		t.Error("the token outlives the logout")
	}

	b, other := p.logIn("console", "lea", ""), p.logIn("console", "bob", "")
	request := fmt.Sprintf(`<p:LogoutRequest %s ID="_l" Destination="https://%s/sso/slo" IssueInstant=%q><Issuer>urn:test:idp</Issuer><NameID>id-lea</NameID></p:LogoutRequest>`,
		samlNamespaces, l.HTTPS(), time.Now().UTC().Format(time.RFC3339))
	post := func(document string) *nethttp.Response {
		res, _ := p.browser().send("POST", "/sso/slo", url.Values{"SAMLRequest": {base64.StdEncoding.EncodeToString([]byte(document))}})
		return res
	}
	if post(request); !b.opens("/console/") {
		t.Error("an unsigned logout request ends the session")
	}
	if res := post(p.sign(request, p.key.Load())); b.opens("/console/") || !other.opens("/console/") || !strings.Contains(res.Header.Get("Location"), "/logout?SAMLResponse=") {
		t.Errorf("the IdP's logout: %s", res.Status)
	}

	// Every assertion has another SessionIndex. A browser has separate cookies for each node.
	logIn := func(b *labBrowser, application string, loginAge time.Duration) (*labBrowser, *labResponse) {
		r := b.start("/sso/login?for="+application, "lea")
		r.loginAge = loginAge
		if res, _ := b.finish(r); res.StatusCode/100 != 3 {
			t.Fatalf("login to the %s: %s", application, res.Status)
		}
		return b, r
	}
	elsewhere, _ := logIn(p.browser(), "console", 5*time.Hour)
	console, first := logIn(p.browser(), "console", time.Hour)
	sameLogin := func() time.Duration { return time.Since(first.issued) + time.Hour }
	chat, _ = logIn(p.browser(), "chat", sameLogin())
	if chat.send("POST", "/sso/chat/logout", nil); console.opens("/console/") {
		t.Error("the console outlives the web chat's logout on another node")
	}
	console, _ = logIn(p.browser(), "console", sameLogin())
	_, last := logIn(p.browser(), "chat", sameLogin())
	request = fmt.Sprintf(`<p:LogoutRequest %s ID="_m" Destination="https://%s/sso/slo" IssueInstant=%q><Issuer>urn:test:idp</Issuer><NameID>id-lea</NameID><p:SessionIndex>%s</p:SessionIndex></p:LogoutRequest>`,
		samlNamespaces, l.HTTPS(), time.Now().UTC().Format(time.RFC3339), last.id)
	if post(p.sign(request, p.key.Load())); console.opens("/console/") {
		t.Error("the console outlives the IdP's logout of the later assertion")
	}
	both, _ := logIn(p.browser(), "chat", 2*time.Hour)
	token = both.chatToken()
	logIn(both, "console", 0)
	if both.send("POST", "/console/logout", nil); l.bearerWorks(token)() {
		t.Error("the web chat outlives the console's logout in the same browser")
	}
	if !elsewhere.opens("/console/") {
		t.Error("a logout ends the session of another login")
	}
}

func testRecovery(t *testing.T, p *labIdP) {
	b := p.browser()
	logsIn := func(path string) bool {
		b.send("POST", path, url.Values{"name": {"lea"}, "password": {labPassword}})
		return b.opens("/console/")
	}
	if logsIn("/console/login") || logsIn("/console/recovery") {
		t.Error("the console accepts a password")
	}
	p.l.do("sso.recovery", &sso.Recovery{State: "on"})
	if logsIn("/console/login") || !logsIn("/console/recovery") {
		t.Error("the password must work at the recovery URL alone")
	}
	if p.l.do("sso.recovery", &sso.Recovery{State: "off"}); b.opens("/console/") {
		t.Error("the session outlives the recovery URL")
	}
	if !p.l.session("password").pings() {
		t.Error("an XMPP client cannot use its password")
	}
}

func testBearerTokens(t *testing.T, p *labIdP) {
	l, key, fresh := p.l, p.key.Load(), time.Now().Unix()+1
	good := p.freshToken()
	if got := l.stream().Exchange(sasl2("OAUTHBEARER", bearer(good), "<request-token xmlns='urn:xmpp:fast:0' mechanism='HT-SHA-256-NONE'/>"), "<success.*</success>|<failure|<challenge"); !strings.Contains(got, "lea@x.test") || strings.Contains(got, "<token") {
		t.Errorf("want a login without a FAST token: %s", got)
	}
	classic := func(response string) string {
		return "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='OAUTHBEARER'>" + base64.StdEncoding.EncodeToString([]byte(response)) + "</auth>"
	}
	c := l.stream()
	challenge, _ := base64.StdEncoding.DecodeString(c.Exchange(classic("n,,\x01auth=\x01\x01"), ">(.*?)</challenge>"))
	if want := `{"status":"invalid_token","scope":"openid profile","openid-configuration":"` + p.server.URL + `/.well-known/openid-configuration"}`; string(challenge) != want {
		t.Errorf("the error challenge is %s", challenge)
	}
	c.Exchange("<response xmlns='urn:ietf:params:xml:ns:xmpp-sasl'>AQ==</response>", "<not-authorized")
	c.Exchange(classic("n,a=bob@x.test,\x01auth=Bearer "+good+"\x01\x01"), "<invalid-authzid")
	c.Exchange(classic("n,a=lea@x.test,\x01host=x.test\x01auth=bearer "+good+"\x01\x01"), "<success")

	l.enable("jabber.enabled")
	for name, want := range map[string]bool{"lea": true, "bob": false} {
		if answer := l.epas("", epasLogin(name, good, `force="true"`)); strings.Contains(answer, "<session-key>") != want {
			t.Errorf("the Jabber login of %s with lea's token: %s", name, answer)
		}
	}

	impostor := l.newKey(year)
	impostor.id = key.id
	parts := strings.Split(good, ".")
	fetches := p.fetches.Load()
	for _, c := range []struct{ reason, token string }{
		{"wrong issuer", p.token(key, map[string]any{"iss": p.server.URL + "/other"})},
		{"wrong audience", p.token(key, map[string]any{"aud": "other"})},
		{"has expired", p.token(key, map[string]any{"exp": fresh - 60})},
		{"after this single sign-on", p.token(key, map[string]any{"iat": fresh - 3600})},
		{"no claim", p.token(key, map[string]any{"preferred_username": nil})},
		{"there is no user", p.token(key, map[string]any{"preferred_username": "nobody"})},
		{"signature is invalid", p.token(impostor, nil)},
		{"not a signed JWT", base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + "."},
		{"signature is invalid", "muster-sso." + parts[1] + "." + parts[2]},
	} {
		if _, failure := l.bearerLogin(c.token); failure == "" || !strings.Contains(l.lastRefusal(), c.reason) {
			t.Errorf("want %q, got %q and %q", c.reason, failure, l.lastRefusal())
		}
	}
	if p.fetches.Load() != fetches {
		t.Error("invalid tokens cause requests to the provider")
	}

	p.key.Store(l.newKey(year))
	defer p.key.Store(key)
	rotated := p.freshToken()
	if !l.bearerWorks(rotated)() {
		t.Errorf("a token with the new key: %s", l.lastRefusal())
	}
	p.down.Store(true)
	defer p.down.Store(false)
	if _, failure := l.bearerLogin(good); !strings.Contains(failure, "temporary-auth-failure") || !l.bearerWorks(rotated)() {
		t.Errorf("while the provider is down, only the cached key must work: %q", failure)
	}
}

func testSAMLRollover(t *testing.T, p *labIdP) {
	l, old, next := p.l, p.key.Load(), p.l.newKey(24*time.Hour)
	accepted := func(key *labKey) bool {
		b := p.browser()
		r := b.start("/sso/login", "lea")
		r.key = key
		b.finish(r)
		return b.opens("/console/")
	}
	alarmed := func() bool { return len(partsAs[*sso.Feature](l.Node)[0].Alarms()) > 0 }
	reported := func() bool {
		return strings.Contains(l.admin("POST", "/operations/sso.check", "{}"), "new signing certificate")
	}
	before := reported()
	if p.key.Store(next); before || !reported() {
		t.Error("the check must report a published certificate only if it is not stored")
	}
	if l.do("sso.import", &ssoapi.Import{Metadata: p.metadata(next), Keep: true}); !accepted(old) || !accepted(next) || alarmed() {
		t.Error("both certificates must work during a rollover")
	}
	if l.do("sso.import", &ssoapi.Import{Metadata: p.metadata(next)}); accepted(old) || !accepted(next) || !alarmed() {
		t.Error("only the new certificate must work, and its expiry must raise the alarm")
	}
}

func testSSORevocation(t *testing.T, p *labIdP) {
	l, name := p.l, labUser.String()
	rename := revocationTrigger{"rename", "local", wholeAccount, func(l *lab) func() {
		l.commit(user.RenameEntry(name, "leah@x.test"))
		return func() {
			l.await("the JID stays reserved", func() bool { return l.router.Propose(t.Context(), user.RenameEntry("leah@x.test", name)) == nil })
		}
	}}
	for _, trigger := range append([]revocationTrigger{rename}, revocationTriggers...) {
		if trigger.account != "local" || trigger.revokes != wholeAccount {
			continue
		}
		l.await("no new token works", func() bool { return l.bearerWorks(p.token(p.key.Load(), nil))() })
		token, console, chat := p.token(p.key.Load(), nil), p.logIn("console", "lea", ""), p.logIn("chat", "lea", "")
		chatToken, withheld := chat.chatToken(), p.browser()
		response := withheld.start("/sso/login", "lea")
		probes := map[string]func() bool{
			"console session": func() bool { return console.opens("/console/") }, "chat token": l.bearerWorks(chatToken), "provider's token": l.bearerWorks(token),
			"chat stream": l.bearerSession(chatToken).pings, "OAUTHBEARER stream": l.bearerSession(token).pings,
			"unfinished login": func() bool { withheld.finish(response); return withheld.opens("/console/") },
		}
		time.Sleep(time.Millisecond) // a revocation applies to what was issued before its instant
		trigger.fire(l)()
		for what, works := range probes {
			l.await(what+" survives "+trigger.name, func() bool { return !works() })
		}
	}
}
