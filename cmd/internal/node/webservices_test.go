package node

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	nethttp "net/http"
	"strings"
	"sync/atomic"
	"testing"

	"muster/cmd/internal/nodetest"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	pws "muster/feature/presence/pws/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/internal/testutil/xmpptest"
)

func (l *lab) text(method, path, body string, headers ...string) string {
	res := l.https(method, path, body, headers...)
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	l.check(err)
	return fmt.Sprint(res.StatusCode, " ", res.Header.Get("Location"), " ", string(answer))
}

func (l *lab) epas(key, body string) string {
	return l.text("POST", "/EPASSoap/service/v80", `<e:Envelope xmlns:e="http://www.w3.org/2003/05/soap-envelope" xmlns="urn:cisco:epas:soap"><e:Header><session-key> `+key+
		` </session-key></e:Header><e:Body>`+body+`</e:Body></e:Envelope>`)
}

func epasLogin(name, password, attributes string) string {
	return "<login " + attributes + "><username>" + name + "</username><password>" + password + "</password></login>"
}

// enable turns a web service on and waits until it answers.
func (l *lab) enable(setting string) {
	l.set(setting, "true")
	l.await("the web services do not start", func() bool {
		return strings.Contains(l.epas("", "<logout/>")+l.rest("DELETE", "/users/x/session", "", ""), "session key is missing")
	})
}

func (l *lab) jabberKey(name, attributes string) string {
	answer := l.epas("", epasLogin(name, labPassword, attributes))
	key := submatch(`<success><session-key>(.*?)<`, answer)
	if key == "" {
		l.t.Fatalf("login of %s: %s", name, answer)
	}
	return key
}

func (l *lab) jabberSession() func() bool {
	l.enable("jabber.enabled")
	key := l.jabberKey("lea", `force="true"`)
	return func() bool { return strings.Contains(l.epas(key, "<get-onetime-password/>"), "<password>") }
}

func (l *lab) oneTimeLogin(name, password string) string {
	response := base64.StdEncoding.EncodeToString([]byte("userid=" + name + "@x.test\x00token=" + password))
	return l.streamOf(name).Exchange("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='CISCO-VTG-TOKEN'>"+response+"</auth>", "<(success|not-authorized|temporary-auth-failure)")
}

func (l *lab) rest(method, path, key, body string, headers ...string) string {
	return l.text(method, "/presence-service"+path, body, append(headers, "Presence-Session-Key", key)...)
}

func (l *lab) pwsLogin(name, key, body string) string {
	answer := l.rest("PUT", "/users/"+name+"/session", key, body)
	if key = submatch(`<sessionKey>(.*?)<`, answer); key == "" {
		l.t.Fatalf("login of %s: %s", name, answer)
	}
	return key
}

// application creates an application user and returns its session key.
func (l *lab) application(name string) string {
	l.commit(pws.CreateApplicationEntry(name, "", pws.HashPassword("secret")))
	return l.pwsLogin(name, "", "<session><password>secret</password></session>")
}

func subscription(endpoint string, contacts ...string) string {
	return `<subscription><contactsList><contact contactURI="` + strings.Join(contacts, `"/><contact contactURI="`) +
		`"/></contactsList><subscriptionType>PRESENCE_NOTIFICATION</subscriptionType><endPointID>` + endpoint + `</endPointID></subscription>`
}

// watch registers an endpoint and subscribes a user to contacts. It returns the subscription's ID.
func (l *lab) watch(app, url, name, key string, contacts ...string) string {
	endpoint := submatch(`^201 \S+/endpoints/(\d+)`, l.rest("POST", "/endpoints", app, "<endpoint><url>"+url+"</url><expiration>3600</expiration></endpoint>"))
	answer := l.rest("POST", "/users/"+name+"/subscriptions", key, subscription(endpoint, contacts...), "Presence-Expiry", "3600")
	id := submatch(`^201 \S+/subscriptions/(\d+)`, answer)
	if id == "" {
		l.t.Fatalf("subscription: %s", answer)
	}
	return id
}

// callbackServer counts the notifications that it accepts.
func (l *lab) callbackServer() (url string, calls *atomic.Int64) {
	calls = new(atomic.Int64)
	s := nodetest.HTTPServer(l.t, nethttp.HandlerFunc(func(_ nethttp.ResponseWriter, r *nethttp.Request) {
		if r.FormValue("eventType") == "PRESENCE_NOTIFICATION" && r.FormValue("id") != "" {
			calls.Add(1)
		}
	}))
	return s.URL, calls
}

func (l *lab) pwsSubscription() func() bool {
	l.enable("pws.enabled")
	l.set("pws.callback_networks", "127.0.0.1")
	app := l.application("crm")
	url, _ := l.callbackServer()
	key := l.pwsLogin("lea", app, "")
	id := l.watch(app, url, "lea", key, "bob@x.test")
	return func() bool {
		return strings.HasPrefix(l.rest("GET", "/users/lea/presence/basic/subscriptions/"+id, key, ""), "200")
	}
}

func (l *lab) contains(what, got string, want ...string) {
	l.t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			l.t.Errorf("%s: want %s, got %s", what, w, got)
		}
	}
}

func TestJabberLogin(t *testing.T) { nodetest.Run(t, testJabberLogin) }

func testJabberLogin(t *testing.T) {
	l := newLab(t, "cucm")
	l.contains("disabled", l.epas("", epasLogin("lea", labPassword, "")), "404 ", "jabber.enabled")
	l.contains("disabled", l.stream().Exchange(sasl2("CISCO-VTG-TOKEN", "userid=lea\x00token=1", ""), "<failure.*</failure>"), "invalid-mechanism")
	l.enable("jabber.enabled")
	for _, name := range []string{"lea", "nobody"} {
		features := l.dial(l.o.Config.ClientTLSListen, 1, true).Exchange(xmpptest.Header("client", "to='x.test' from='"+name+"@x.test'"), "<mechanisms.*</mechanisms>")
		l.contains("features for "+name, features, "CISCO-VTG-TOKEN", "<hostname xmlns='urn:xmpp:domain-based-name:0'>")
	}
	l.contains("DNS", l.admin("POST", "/operations/federation.dns", "{}"), "_cuplogin._tcp.x.test.", "only for Cisco Jabber before 12.9")

	key := l.jabberKey("LEA@X.test", "")
	again := l.jabberKey("lea", `force="false"`)
	shared := again == key || l.jabberKey("lea", "") == again // the shared key may just have rotated
	if !shared || l.jabberKey("lea", `force="true"`) == key {
		t.Error("only force=true must give a new key")
	}
	l.contains("CUCM's profile", l.epas(key, "<get-all-config><system-config/></get-all-config>"), `"Presence.Domain">x.test<`,
		`"CallControl.Backup1.Address">cucm2.example.test<`, `"VoiceMail.Primary.Port">443<`, `<property name="VoiceMail.PilotNumber"/>`)
	l.await("lea has no primary line", func() bool {
		return submatch(`"User.PrimaryLine" is-public="false">(.+?)<`, l.epas(key, "<get-user-config/>")) != ""
	})
	l.admin("POST", "/operations/profile.create", `{"profile":"Lab","cti":["tls://CTI.x.test"],"voicemail_pilot":"<5000>","search_bases":"ou=a,dc=x; ou=b,dc=x"}`)
	l.admin("POST", "/operations/profile.set", `{"profile":"Lab","directory":["ldaps://[::1]"]}`)
	l.admin("POST", "/operations/profile.assign", `{"profile":"LAB","users":["lea","bob@x.test"]}`)
	l.contains("local profile", l.epas(key, "<get-system-config/>"), `"CallControl.Primary.Address">cti.x.test<`, `"CallControl.Primary.Port">2749<`,
		`>&lt;5000&gt;<`, `"Directory.SearchContext2">ou=b,dc=x<`, `"Directory.Primary.Port">636<`)
	if check := l.admin("POST", "/operations/jabber.check", "{}"); !strings.Contains(check, "bob@x.test") || strings.Contains(check, "lea@") {
		t.Errorf("only bob lacks a primary line: %s", check)
	}
	l.contains("console", l.text("GET", "/console/integrations/jabber", "", "Cookie", l.cookie()), "Minimum client versions", "Lab")
	l.contains("user page", l.text("GET", "/console/users/lea@x.test", "", "Cookie", l.cookie()), ">Lab</a>", "Primary line ")
	l.set("federation.policy", "off") // else the page waits for the simulated partner
	l.contains("Troubleshooter", l.text("GET", "/console/checks", "", "Cookie", l.cookie()), "Users lack a CTI-enabled primary line", "bob@x.test")

	oneTime := func() string { return submatch(`<password>(.*?)<`, l.epas(key, "<get-onetime-password/>")) }
	password := oneTime()
	for _, c := range [][3]string{{"bob", password, "not-authorized"}, {"lea", key, "not-authorized"}, {"lea", password, "success"}, {"lea", password, "not-authorized"}} {
		l.contains("one-time login of "+c[0], l.oneTimeLogin(c[0], c[1]), c[2])
	}
	l.contains("history", fmt.Sprint(l.logins.Of("lea@x.test")), "already used", "EPAS SOAP")

	withFAST := sasl2("CISCO-VTG-TOKEN", "userid=lea\x00token="+oneTime(), "<request-token xmlns='urn:xmpp:fast:0' mechanism='HT-SHA-256-NONE'/>")
	if got := l.stream().Exchange(withFAST, "<success.*</success>|<failure"); got == "<failure" || strings.Contains(got, "<token") {
		t.Errorf("want a login without a FAST token: %s", got)
	}

	l.testJabberContacts(key)
	l.set("jabber.min_versions", "cupc=12.8, *=2")
	for _, c := range []struct{ key, body, want string }{
		{"", epasLogin("lea", "wrong", `client-version="2"`), "<failure><reason>wrong user name or password"},
		{"", epasLogin("lea", labPassword, `client-type="CUPC" client-version="12.7.9"`), "minimal version requirement"},
		{"", epasLogin("lea", labPassword, `client-type="CUPC" client-version="12.10"`), "<success>"},
		{"", epasLogin("lea", "", `client-version="2"`), "password is empty"},
		{"", "<login", "Invalid request"},
		{key, "<unknown/>", "Invalid request"},
		{key, "<a>" + strings.Repeat("x", 520<<10) + "</a>", "larger than 512 KiB"},
		{password, "<get-all-config/>", "session key is not valid"},
		{key, "<logout/>", "<success/>"},
		{key, "<get-all-config/>", "session key is not valid"},
	} {
		l.contains(c.body[:min(len(c.body), 80)], l.epas(c.key, c.body), "200 ", c.want)
	}
	l.set("jabber.min_versions", "")

	key = l.jabberKey("lea", "")
	password = oneTime()
	l.setPassword("another password")
	l.contains("after a password change", l.oneTimeLogin("lea", password), "not-authorized")
	key = l.jabberKey("bob", "")
	stream := l.sessionOf("bob", "desk")
	l.commit(user.RenameEntry("bob@x.test", "rob@x.test"))
	l.contains("stream error", stream.Exchange("", "<stream:error.*</stream:error>"), "renamed to rob@x.test")
	l.contains("after a rename", l.epas(key, "<get-all-config/>"), "session key is not valid")
	for i := range 5 {
		l.epas("", epasLogin("rob", fmt.Sprint("guess", i), ""))
	}
	l.contains("lockout", l.epas("", epasLogin("rob", labPassword, "")), "503 ", "too many failed logins")
}

func (l *lab) testJabberContacts(key string) {
	change := func(verb, group string) {
		l.contains(verb, l.epas(key, "<"+verb+`><group name="`+group+`"><persona-id domain="x.test">bob</persona-id></group></`+verb+">"), statusOK)
	}
	change("add-contact", "Team")
	change("add-contact", "R&amp;D")
	change("delete-contact", "Team")
	if item, _ := roster.Get(l.State(), labUser, jid.MustParse("bob@x.test")); fmt.Sprint(item.Groups) != "[R&D]" || !item.Ask && !item.Sub.HasTo() {
		l.t.Errorf("roster item: %+v", item)
	}
	id := submatch(`id="(\w+)"`, l.epas(key, "<add-non-presence-aware-contact><contact><display-name>Taxi</display-name></contact></add-non-presence-aware-contact>"))
	l.epas(key, `<modify-non-presence-aware-contact><contact id="`+id+`"><work-phone>555</work-phone></contact></modify-non-presence-aware-contact>`)
	l.contains("contacts", l.epas(key, "<get-contact-info/>"), `persona-id="bob"`, "CATEGORIES:R&amp;D", `persona-id="`+id, "TEL;TYPE=WORK:555")
	remove := `<delete-non-presence-aware-contact><contact id="` + id + `"/></delete-non-presence-aware-contact>`
	l.contains("another user's contact", l.epas(l.jabberKey("bob", ""), remove), "<failure>")
	l.contains("deletion", l.epas(key, remove), "<success/>")
	change("delete-contact", "R&amp;D")
	if got := l.epas(key, "<get-contact-info/>"); strings.Contains(got, "persona-id") || strings.Contains(got, id) {
		l.t.Errorf("contacts remain: %s", got)
	}
}

func TestPresenceWebService(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testPresenceWebService)
}

func testPresenceWebService(t *testing.T) {
	l := newLab(t, "local")
	l.enable("pws.enabled")
	l.enable("jabber.enabled")
	bobJID := jid.MustParse("bob@x.test")
	app, other := l.application("crm"), l.application("other")
	lea, bob := l.pwsLogin("lea", app, ""), l.pwsLogin("bob@x.test", app, "")
	url, calls := l.callbackServer()
	endpoint := func(url string) string { return "<endpoint><url>" + url + "</url></endpoint>" }
	l.contains("empty allow list", l.rest("POST", "/endpoints", app, endpoint(url), "Presence-Expiry", "3600"), "<code>130<", "pws.callback_networks")
	l.set("pws.callback_networks", "127.0.0.1")
	l.watch(other, "http://"+nodetest.Listen(l.t).Addr().String(), "lea", l.pwsLogin("lea", other, ""), "bob@x.test") // never answers
	id := l.watch(app, url, "lea", lea, "sip:Bob@x.test", "nobody@x.test")

	notified := int64(0)
	expect := func(what string, want ...string) string {
		t.Helper()
		notified++
		l.await("no callback for "+what, func() bool { return calls.Load() >= notified })
		got := l.rest("GET", "/users/lea/presence/basic/subscriptions/"+id, lea, "")
		l.contains(what, got, want...)
		return got
	}
	set := func(basic, override string) {
		l.contains(basic, l.rest("PUT", "/users/bob/presence/basic", bob, "<presence>"+basic+"</presence>", "Presence-Expiry", "3600", "Presence-Override", override), "200 ")
	}
	expect("the subscription", `"bob@x.test" presenceStatus="UNKNOWN"><basicPresence>UNKNOWN`, `"nobody@x.test" presenceStatus="UNKNOWN"><basicPresence>UNKNOWN`)
	set("BUSY", "false")
	l.commit(roster.SubscriptionEntry(roster.Request{From: labUser, To: bobJID, Type: roster.Subscribe}), roster.SubscriptionEntry(roster.Request{From: bobJID, To: labUser, Type: roster.Subscribed}))
	if got := expect("the approval", "AWAY"); strings.Contains(got, "nobody") {
		t.Errorf("an unchanged contact is reported: %s", got)
	}
	set("dnd", "TRUE")
	expect("the override", "DND")
	const rich = `<presence xmlns="urn:ietf:params:xml:ns:pidf" entity="sip:bob@x.test"><person xmlns="urn:ietf:params:xml:ns:pidf:data-model">` +
		`<activities xmlns="urn:ietf:params:xml:ns:pidf:rpid"><on-the-phone/></activities><note>K` + "\xf6" + `ln</note></person></presence>`
	l.rest("PUT", "/users/bob/presence/rich", bob, strings.Replace(rich, "on-the-phone", "holiday", 1), "Presence-Expiry", "3600", "Content-Type", "text/xml; charset=ISO-8859-1")
	expect("out of office", "VACATION")
	l.contains("its RPID activities", l.rest("GET", "/users/lea/presence/rich/contacts/bob@x.test", lea, ""), "away/>", "vacation/>")
	l.rest("PUT", "/users/bob/presence/rich", bob, rich, "Presence-Expiry", "3600", "Content-Type", "text/xml; charset=ISO-8859-1")
	expect("rich presence", "BUSY")
	l.contains("polling", l.rest("GET", "/users/lea/presence/rich/contacts/bob@x.test", lea, ""), "on-the-phone", "Köln")
	l.commit(blocking.AddEntry(bobJID, []jid.JID{labUser}))
	expect("blocking", "UNKNOWN")
	l.commit(blocking.RemoveEntry(bobJID, []jid.JID{labUser}))
	expect("unblocking", "BUSY")
	l.commit(blocking.PutListEntry(bobJID, "hidden", []blocking.Item{{Order: 1, Deny: true}}), blocking.DefaultEntry(bobJID, "hidden"))
	expect("a privacy list that denies everything", "UNAVAILABLE")
	l.commit(blocking.DefaultEntry(bobJID, ""))
	expect("its end", "BUSY")
	l.commit(blocking.PutListEntry(labUser, "quiet", []blocking.Item{{Order: 1, Deny: true}}), blocking.DefaultEntry(labUser, "quiet"))
	expect("the watcher's own privacy list", "UNKNOWN")
	l.commit(blocking.DefaultEntry(labUser, ""))
	expect("its end", "BUSY")

	for _, c := range []struct{ request, key, body, expiry, override, want string }{
		{"GET /users/lea/presence/basic", "", "", "", "", "401 100"},
		{"GET /users/lea/presence/basic", bob, "", "", "", "401 101"},
		{"POST /endpoints", app, "<endpoint>", "", "", "400 102"},
		{"POST /endpoints", app, "<!DOCTYPE endpoint []><endpoint/>", "", "", "400 102"},
		{"POST /endpoints", app, "<session/>", "", "", "400 103"},
		{"GET /users/lea/presence/odd", lea, "", "", "", "400 110"},
		{"POST /users/crm/sessions", "", "<session><password>wrong</password></session>", "", "", "400 111"},
		{"DELETE /users/lea/session", l.jabberKey("lea", ""), "", "", "", "400 112"},
		{"POST /users/nobody/sessions", app, "", "", "", "404 113"},
		{"PUT /users/lea/presence/basic", lea, "<presence/>", "3600", "", "400 115"},
		{"PUT /users/lea/presence/basic", lea, "<presence>UNKNOWN</presence>", "3600", "", "400 120"},
		{"PUT /users/lea/presence/basic", lea, "<presence>AVAILABLE</presence>", "3600", "true", "400 121"},
		{"PUT /users/lea/presence/basic", lea, "<presence>DND</presence>", "3600", "", "400 122"},
		{"PUT /endpoints/2", app, endpoint(url), "3600", "", "400 123"},
		{"GET /users/lea/presence/basic/contacts/bob", lea, "", "", "", "400 124"},
		{"PUT /users/lea/presence/basic", lea, "<presence>DND</presence>", "3600", "maybe", "400 125"},
		{"POST /endpoints", app, endpoint("http://127.0.0.2:1/"), "3600", "", "400 130"},
		{"POST /endpoints", app, endpoint(url), "3599", "", "400 131"},
		{"DELETE /endpoints/9", app, "", "", "", "400 132"},
		{"DELETE /users/lea/subscriptions/9", lea, "", "", "", "400 133"},
		{"POST /users/lea/subscriptions", lea, strings.Replace(subscription("2", "bob@x.test"), "PRESENCE_", "", 1), "3600", "", "400 134"},
		{"POST /users/lea/subscriptions", lea, subscription("2", strings.Fields(strings.Repeat("a@x.test ", 5001))...), "3600", "", "400 135"},
		{"DELETE /endpoints/1", app, "", "", "", "400 136"},
		{"DELETE /users/bob/subscriptions/" + id, bob, "", "", "", "400 137"},
		{"POST /users/lea/subscriptions", app, subscription("2", "bob@x.test"), "3600", "", "400 140"},
		{"POST /users/bob/sessions", lea, "", "", "", "400 141"},
		{"POST /endpoints", app, endpoint(url + "/a b"), "3600", "", "400 142"},
		{"POST /users/lea/subscriptions", lea, subscription("2", ""), "3600", "", "400 143"},
		{"DELETE /users/lea/subscriptions/" + id, lea, subscription("2", "eve@x.test"), "", "", "400 144"},
		{"PUT /users/lea/subscriptions/" + id, lea, "", "0", "", "400 145"},
		{"PUT /users/lea/presence/rich", lea, "<presence/>", "3600", "", "400 161"},
		{"PUT /users/lea/presence/rich", lea, strings.Replace(rich, "\xf6", "", 1), "3600", "", "400 162"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		got := l.rest(method, path, c.key, c.body, "Presence-Expiry", c.expiry, "Presence-Override", c.override)
		if got[:4]+submatch(`<code>(\d+)`, got) != c.want {
			t.Errorf("%s: want %s, got %s", c.request, c.want, got)
		}
	}
	l.contains("one-time password on behalf", l.epas(lea, "<get-onetime-password/>"), "<failure>")
	l.contains("on behalf through EPAS", l.epas("", "<login><username>lea</username><app-session-id>"+app+"</app-session-id></login>"), lea)
	l.rest("DELETE", "/users/bob/session", bob, "")
	expect("the logout", "UNAVAILABLE")

	setDND := func(name, key string) {
		l.contains("DND of "+name, l.rest("PUT", "/users/"+name+"/presence/basic", key, "<presence>DND</presence>", "Presence-Expiry", "3600", "Presence-Override", "true"), "200 ")
	}
	l.set("presence.auto_approve", "true")
	l.commit(user.CreateEntry(user.User{Name: "nobody@x.test", IM: true, Presence: true}))
	expect("a new contact", `"nobody@x.test" presenceStatus="UNAVAILABLE"><basicPresence>UNAVAILABLE`)
	setDND("nobody", l.pwsLogin("nobody", app, ""))
	expect("its presence", "DND")
	on, off := true, false
	l.commit(user.UpdateEntry("nobody@x.test", user.Update{IM: &off, Presence: &off}))
	expect("disabling it", `"nobody@x.test" presenceStatus="UNKNOWN"><basicPresence>UNKNOWN`)
	l.await("presence outlives the revocation", func() bool {
		return !strings.Contains(l.admin("POST", "/operations/presence.explain", `{"user":"nobody@x.test"}`), "pws:crm")
	})
	l.commit(user.UpdateEntry("nobody@x.test", user.Update{IM: &on, Presence: &on}))
	expect("enabling it", `"nobody@x.test" presenceStatus="UNAVAILABLE"><basicPresence>UNAVAILABLE`)

	own := l.jabberKey("lea", `force="true"`)
	setDND("lea", own)
	l.epas(own, "<logout/>")
	l.contains("after the EPAS logout", l.rest("GET", "/users/lea/presence/basic", lea, ""), "UNAVAILABLE")
	if calls.Load() != notified {
		t.Errorf("%d callbacks for %d reads", calls.Load(), notified)
	}
	l.testCallbackLimits(app, lea, url, calls)
	l.admin("POST", "/operations/application.password", `{"application":"crm"}`)
	l.contains("after a new password", l.rest("GET", "/users/lea/presence/basic", lea, ""), "<code>101<")
	guess := func(i int) string {
		return l.rest("POST", "/users/ghost/sessions", "", fmt.Sprint("<session><password>", i, "</password></session>"))
	}
	for i := range 5 {
		l.contains("unknown application", guess(i), "<code>111<")
	}
	l.contains("lockout", guess(5), "too many failed logins")
	cookie := l.cookie()
	for page, want := range map[string]string{"integrations/pws": "http://127.0.0.1:", "features/application": "crm", "do/pws.sessions": "lea@x.test", "do/pws.subscriptions": "other"} {
		l.contains(page, l.text("GET", "/console/"+page, "", "Cookie", cookie), "200 ", want)
	}
	setDND("lea", l.pwsLogin("lea", other, ""))
	l.set("pws.enabled", "false")
	l.await("presence outlives the service", func() bool {
		return !strings.Contains(l.admin("POST", "/operations/presence.explain", `{"user":"lea@x.test"}`), "pws:other")
	})
	l.enable("pws.enabled")
	l.set("pws.request_rate", "1")
	l.await("no rate limit", func() bool { return strings.Contains(l.rest("DELETE", "/endpoints/9", other, ""), "<code>212<") })
}

// testCallbackLimits checks that neither a redirect nor a host name leads a callback to an address that is not allowed.
func (l *lab) testCallbackLimits(app, key, url string, calls *atomic.Int64) {
	before := calls.Load()
	fails := func(want string) {
		l.await("no failure "+want, func() bool { return strings.Contains(l.admin("POST", "/operations/pws.status", "{}"), want) })
	}
	redirect := nodetest.HTTPServer(l.t, nethttp.RedirectHandler(url+"?id=1&eventType=PRESENCE_NOTIFICATION", nethttp.StatusFound))
	l.watch(app, redirect.URL, "lea", key, "bob@x.test")
	fails("HTTP status 302")
	l.set("pws.callback_networks", "127.0.0.2")
	_, port, _ := net.SplitHostPort(strings.TrimPrefix(url, "http://"))
	l.watch(app, "http://localhost:"+port, "lea", key, "bob@x.test")
	fails(port + ": the address is not in pws.callback_networks")
	if calls.Load() != before {
		l.t.Error("the endpoint was called")
	}
}
