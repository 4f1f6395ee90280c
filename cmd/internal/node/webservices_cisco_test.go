package node

import (
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/format/xmltree"
)

// TestCiscoPresenceForms uses the Presence Web Service as applications that were written for Cisco's server do.
func TestCiscoPresenceForms(t *testing.T) { nodetest.Run(t, testCiscoPresenceForms) }

func testCiscoPresenceForms(t *testing.T) {
	l := newLab(t, "local")
	l.enable("pws.enabled")
	l.set("pws.callback_networks", "127.0.0.1")
	call := func(key, body string) string {
		return l.text("POST", "/presence-service/soap", `<e:Envelope xmlns:e="http://schemas.xmlsoap.org/soap/envelope/" xmlns="urn:cisco:cup:presence:soap">`+
			`<e:Header><session-key>`+key+`</session-key></e:Header><e:Body>`+body+`</e:Body></e:Envelope>`)
	}
	const succeeded, contacts = `<status>SUCCESS</status>`, `<contactsList><contact contactURI="lea@x.test"/></contactsList>`
	app := l.application("crm")
	l.contains("repeated login", call("", epasLogin("crm", "secret", "")), `<loginResponse xmlns="urn:cisco:cup:presence:soap"><success><session-key>`+app)
	l.contains("wrong password", call("", epasLogin("crm", "wrong", "")), `<description xmlns="urn:cisco:cup:presence:soap"><code>111<`, "<fix>")
	replaced := submatch(`(?s)^201 .*<sessionKey>(.*?)<`, l.rest("PUT", "/users/lea/session", app, ""))
	key := submatch(`<session-key>(.*?)<`, call("", `<login force="true"><username>lea</username><app-session-id>`+app+`</app-session-id></login>`))
	l.contains("replaced key", l.rest("GET", "/users/lea/presence/basic", replaced, ""), "<description", "<code>101<", `<code xmlns="">101<`)
	l.contains("repeated REST login", l.rest("POST", "/users/lea/sessions", app, ""), "201 ", "<sessionKey>"+key+"<")

	poll := func(typ string) string {
		return call(key, "<getPolledPresence>"+contacts+"<presenceType>"+typ+"_PRESENCE</presenceType></getPolledPresence>")
	}
	document := func(activity string) string {
		return `<presence entity="lea@x.test"><person id="p"><activities><` + activity + `/></activities></person><tuple id="t"><status><basic>open</basic></status></tuple></presence>`
	}
	for _, c := range []struct{ typ, value, want string }{
		{"BASIC", "<basicPresence>DND</basicPresence><richPresence/>", "DND"},
		{"RICH", "<richPresence>" + document("available") + "</richPresence>", "AVAILABLE"},
		{"RICH", "<richPresence>" + document("clear") + "</richPresence>", "UNAVAILABLE"},
		{"RICH", "<richPresence>" + xmltree.Escape(document("meeting")) + "</richPresence>", "BUSY"},
	} {
		l.contains(c.value, call(key, "<setPresence><presenceType>"+c.typ+"_PRESENCE</presenceType><presenceInfo>"+c.value+
			"<override>true</override></presenceInfo><expiration>3600</expiration></setPresence>"), succeeded)
		l.await("the presence does not become "+c.want, func() bool {
			return strings.Contains(poll("BASIC"), `<basicPresenceList><contact contactURI="lea@x.test" presenceStatus="`+c.want+`"/>`)
		})
	}
	l.contains("rich presence", poll("RICH"), "<presenceType>RICH_PRESENCE</presenceType><richPresenceList><presence", "meeting")

	url, _ := l.callbackServer()
	id := l.watch(app, url, "lea", key, "lea@x.test", "bob@x.test")
	for _, c := range []struct{ what, after string }{{contacts, `<presenceList type="basic"><contact contactURI="bob@x.test"`}, {"<unsubscribeAll/>", "<code>133<"}} {
		l.contains(c.what, call(key, "<unsubscribe><unsubscribeRequest><subscriptionID>"+id+"</subscriptionID>"+c.what+"</unsubscribeRequest></unsubscribe>"), succeeded)
		l.contains(c.what, l.rest("GET", "/users/lea/presence/basic/subscriptions/"+id, key, ""), c.after)
	}
	l.contains("logout", call(key, "<logout/>"), succeeded)
	l.contains("after the logout", poll("BASIC"), "<code>101<")
}

func TestJabberUserConfig(t *testing.T) { nodetest.Run(t, testJabberUserConfig) }

func testJabberUserConfig(t *testing.T) {
	l := newLab(t, "local")
	l.enable("pws.enabled")
	l.enable("jabber.enabled")
	app, key := l.application("crm"), l.jabberKey("bob", "")
	property := func(name, value string) string {
		return `<property name="` + name + `" is-public="false">` + value + "</property>"
	}
	set := func(properties string) string {
		return l.epas(key, "<set-user-config>"+properties+"</set-user-config>")
	}
	stored := func(name string) string {
		return submatch(`"User.ServiceProfile" is-public="false"/>(.*</get-user-config-resp>)`, l.epas(l.pwsLogin(name, app, ""), "<get-user-config/>"))
	}
	expect := func(name, want string) {
		t.Helper()
		if got := stored(name); got != want+"</get-user-config-resp>" {
			t.Errorf("configuration of %s: got %.200s, want %s", name, got, want)
		}
	}
	large := strings.Repeat("x", 40<<10)
	l.contains("first change", set(property("A", "R&amp;D")+property("B", large)+property("User.JID", "bob@x.test")), `name="A" status-code="0"`)
	l.contains("total size", set(property("A", "lost")+property("C", large)), "64 KiB")
	l.contains("read-only", set(property("user.jid", "lea@x.test")), "read-only")
	l.contains("no name", set(property("", "x")), "needs a name")
	l.contains("deletion", set(property("B", "")), `name="B" status-code="0"`)
	expect("bob", property("A", "R&amp;D"))
	expect("lea", "")
	l.commit(user.EraseEntry("bob@x.test"), user.CreateEntry(user.User{Name: "bob@x.test", IM: true, Presence: true}))
	expect("bob", "")
}
