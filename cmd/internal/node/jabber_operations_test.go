package node

import (
	"fmt"
	"strings"
	"testing"

	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/nodetest"
)

const statusOK, statusFailed = `ret-code="0"`, `ret-code="1"`

func TestJabberPrivacy(t *testing.T) { nodetest.Run(t, testJabberPrivacy) }

func testJabberPrivacy(t *testing.T) {
	l := newLab(t, "local")
	l.enable("jabber.enabled")
	l.set("presence.auto_approve", "true")
	lea, bob := l.jabberKey("lea", ""), l.jabberKey("bob", "")
	l.session("desk").Exchange("<presence/>", "<presence")
	watcher := l.sessionOf("bob", "desk")
	watcher.Exchange("<presence/><presence type='subscribe' to='lea@x.test'/>", "lea@x.test/desk[^>]*>")

	acl := func(verb, rule, watcher string) string {
		return fmt.Sprintf(`<%s-acl><rule name="%s"><watcher>%s</watcher></rule></%[1]s-acl>`, verb, rule, watcher)
	}
	policy := func(name string) string {
		return "<set-privacy-policy><default-policy>" + name + "</default-policy></set-privacy-policy>"
	}
	listed := func() bool {
		return strings.Contains(l.epas(bob, `<get-user-login-info><users><user id="lea"/></users></get-user-login-info>`), "<info")
	}

	shown := true
	for _, c := range []struct {
		request, want string
		visible       bool
	}{
		{acl("add", "politeblocking", "bob"), statusOK, false},
		{acl("add", "allowed", "x.test"), statusOK, false},
		{acl("delete", "politeblocking", "sip:bob@x.test"), statusOK, true},
		{acl("delete", "allowed", "x.test"), statusOK, true},
		{acl("add", "blocked", "eve@peer.test"), statusOK, true},
		{policy("politeblocking"), statusOK, false},
		{"<get-privacy-policy/>", ">politeblocking<", false},
		{acl("add", "allowed", "bob@x.test"), statusOK, true},
		{"<get-acl/>", `<acl>bob@x.test</acl></rule><rule name="politeblocking"/><rule name="blocked"><acl>eve@peer.test<`, true},
		{acl("add", "blocked", "bob@x.test"), statusOK, false},
		{acl("add", "allowed", "bob@x.test"), statusFailed, false},
		{policy("allowed"), statusOK, false},
		{acl("delete", "blocked", "bob@x.test"), statusOK, true},
		{acl("add", "blocked", ".partner.example"), statusFailed, true},
		{acl("add", "vip", "bob@x.test"), statusFailed, true},
	} {
		l.contains(c.request, l.epas(lea, c.request), c.want)
		for shown != c.visible {
			shown = !strings.Contains(watcher.Exchange("", "<presence[^>]*lea@x.test/desk[^>]*>"), "unavailable")
		}
		l.await("wrong login information after "+c.request, func() bool { return listed() == c.visible })
	}

	const lookup, search = "<lookup-contact><persona-id>lea</persona-id></lookup-contact>", `<search-profile><persona id="lea"/></search-profile>`
	l.contains("lookup", l.epas(bob, lookup), `persona-id="lea" domain="x.test" `+statusOK)
	l.contains("search", l.epas(bob, search), `<property name="User.JID"/>`)

	l.admin("POST", "/operations/wall.add-members", `{"group":"research","users":["lea@x.test"]}`)
	l.admin("POST", "/operations/wall.add-members", `{"group":"trading","users":["bob@x.test"]}`)
	l.admin("POST", "/operations/wall.set", `{"name":"deal","side_a":["group:research"],"side_b":["group:trading","domain:peer.test"]}`)
	l.await("sessions are listed across a wall", func() bool { return !listed() })
	l.contains("lookup across a wall", l.epas(bob, lookup), statusFailed)
	l.contains("search across a wall", l.epas(bob, search), `<search-profile-resp xmlns="urn:cisco:epas:soap"/>`)
	l.contains("watcher across a wall", l.epas(lea, acl("add", "allowed", "bob@x.test")), statusFailed)
	l.contains("domain behind a wall", l.epas(lea, "<get-federated-domains/>"), `name="peer.test" auth-policy="blocked"`)
	l.contains("domain for others", l.epas(bob, "<get-federated-domains/>"), `name="peer.test" auth-policy="allowed"`)

	before := l.epas(lea, "<get-contact-info/>")
	l.contains("contact across a wall", l.epas(lea, epasContact("add", "G", "zoe@peer.test")), statusFailed, "ethical wall")
	l.contains("the roster", l.epas(lea, "<get-contact-info/>"), before)

	l.set("search.who", "nobody")
	for _, request := range []string{lookup, search} {
		l.contains("search.who", l.epas(lea, request), "not allowed to search")
	}
}

func TestJabberConfiguration(t *testing.T) { nodetest.Run(t, testJabberConfiguration) }

func testJabberConfiguration(t *testing.T) {
	l := newLab(t, "cucm")
	l.enable("jabber.enabled")
	key := l.jabberKey("lea", "")
	received := func() string { return l.epas(key, "<get-system-config/>") }

	const bases = `"Directory.SearchContext2">ou=R&amp;D,dc=x<`
	l.cm.Configure(func(c *callmanager.Config) {
		c.VoicemailPilot = `\+4930500`
		c.Profiles[0].SearchBases = []string{"ou=a,dc=x", "ou=R&D,dc=x"}
	})
	l.cm.Restart()
	l.wake()
	l.await("no voicemail pilot", func() bool { return strings.Contains(received(), `"VoiceMail.PilotNumber">+4930500<`) })
	l.await("no search bases", func() bool { return strings.Contains(received(), bases) })

	if strings.Contains(received(), "TFTP.") {
		t.Error("a profile from CUCM has TFTP properties")
	}

	l.cm.DropColumn("x.xml")
	l.cm.Configure(func(*callmanager.Config) {})
	l.wake()
	l.await("the failure is not reported", func() bool { return strings.Contains(fmt.Sprint(l.status().Problems), "search bases") })
	l.contains("the last known state", received(), bases, `"IM.enable">TRUE<`, `"Presence.enableGlobal">TRUE<`, `"AdhocSubscriptions.Enabled">FALSE<`)

	l.set("presence.auto_approve", "true")
	l.admin("POST", "/operations/profile.create", `{"profile":"Lab","softphone":["a.x.test","b.x.test"],"tftp":["t.x.test"]}`)
	l.admin("POST", "/operations/profile.assign", `{"profile":"Lab","users":["lea"]}`)
	l.contains("a local profile", received(), `"CCMCIP.Host">a.x.test<`, `"CCMCIP.Host.Backup">b.x.test<`, `"TFTP.Primary">t.x.test<`,
		`"AdhocSubscriptions.Enabled">TRUE<`, `"AdhocSubscriptions.MaxNum">200<`)

	l.contains("the default policies", received(), `"IM.AllowLocalTranscript">TRUE<`, `"IM.AllowCutAndPaste">TRUE<`,
		`"CUP.SRM.LowerFailoverLoginRetryLimit">5<`, `"CUP.SRM.UpperFailoverLoginRetryLimit">10<`)
	l.set("jabber.local_history", "false")
	l.contains("no history", received(), `"IM.AllowLocalTranscript">FALSE<`, `"IM.AllowCutAndPaste">TRUE<`)
	l.set("jabber.cut_and_paste", "false")
	l.contains("no cut and paste", received(), `"IM.AllowCutAndPaste">FALSE<`)
	l.epas(key, `<set-user-config><property name="IM.AllowCutAndPaste">true</property></set-user-config>`)
	if all := l.epas(key, "<get-all-config/>"); strings.Count(all, "IM.AllowCutAndPaste") != 1 {
		t.Errorf("a user's own value contradicts the policy: %s", all)
	}

	l.contains("without calendars", l.epas(key, "<set-calendaring>true</set-calendaring>"), "Fault", "calendar.kind")
	l.set("calendar.kind", "exchange")
	for _, value := range []string{"false", "true"} {
		l.contains("set-calendaring", l.epas(key, "<set-calendaring>"+value+"</set-calendaring>"), "SUCCESS")
		l.contains("get-calendaring", l.epas(key, "<get-calendaring/>"), ">"+value+"<")
	}
}

func TestJabberContactIDs(t *testing.T) { nodetest.Run(t, testJabberContactIDs) }

func testJabberContactIDs(t *testing.T) {
	l := newLab(t, "local")
	l.enable("jabber.enabled")
	key := l.jabberKey("lea", "")

	for _, id := range []string{"bob", "bob@x.test", "eve@peer.test"} {
		l.contains(id, l.epas(key, `<modify-contact-info><contact-info persona-id="`+id+`">x</contact-info></modify-contact-info>`), statusFailed)
	}
	l.contains("add", l.epas(key, `<add-contact><group name="A"><persona-id>bob</persona-id></group></add-contact>`), statusOK)

	const arranged = `<persona-id index="2" display-on-phone="true" nickname="Bobby">bob</persona-id>`
	l.contains("modify", l.epas(key, `<modify-contact><group name="B">`+arranged+`</group></modify-contact>`), statusOK)
	l.contains("the roster", l.epas(key, "<get-contact-info/>"), `domain="x.test"`, "NICKNAME:Bobby", "CATEGORIES:B")

	l.contains("move", l.epas(key, epasContact("modify", "C", "bob")), statusOK)
	l.contains("the moved contact", l.epas(key, "<get-contact-info/>"), "NICKNAME:Bobby", "CATEGORIES:C")

	l.contains("modify without a nickname", l.epas(key, epasContact("modify", "C", "bob")), statusOK)
	if strings.Contains(l.epas(key, "<get-contact-info/>"), "Bobby") {
		t.Error("the nickname was not cleared")
	}
}

func epasContact(verb, group, id string) string {
	return fmt.Sprintf(`<%s-contact><group name="%s"><persona-id>%s</persona-id></group></%[1]s-contact>`, verb, group, id)
}

func TestJabberRefusedChanges(t *testing.T) { nodetest.Run(t, testJabberRefusedChanges) }

func testJabberRefusedChanges(t *testing.T) {
	l := newLab(t, "local")
	l.enable("jabber.enabled")
	key, c := l.jabberKey("lea", ""), l.session("desk")
	for _, group := range []string{"Boss", "Team"} {
		l.contains("add", l.epas(key, epasContact("add", group, "bob")), statusOK)
	}

	const list = `<list name='l'><item type='group' value='Boss' action='deny' order='1'><presence-out/></item>` +
		`<item type='subscription' value='both' action='allow' order='2'/></list>`
	for _, change := range []string{list, "<default name='l'/>"} {
		c.Exchange("<iq type='set' id='p'><query xmlns='jabber:iq:privacy'>"+change+"</query></iq>", "type=.result.")
	}

	stored := func() string { return l.epas(key, "<get-contact-info/>") + l.epas(key, "<get-privacy-policy/>") }
	before := stored()
	for _, request := range []string{
		`<modify-group><group old-name="Boss" new-name="Other"/></modify-group>`,
		`<modify-group><group old-name="Team" new-name="Boss"/></modify-group>`,
		"<set-privacy-policy><default-policy>politeblocking</default-policy></set-privacy-policy>",
		epasContact("add", "New", "@x.test"), // the server refuses subscriptions to itself
	} {
		l.contains(request, l.epas(key, request), statusFailed)
		l.contains(request, stored(), before)
	}
	l.contains("a group without a rule", l.epas(key, `<modify-group><group old-name="Team" new-name="Other"/></modify-group>`), statusOK)

	c.Exchange("<iq type='set' id='r'><query xmlns='jabber:iq:roster'><item jid='x.test'/></query></iq>", "id=.r.[ /]")
	before = stored()
	l.contains("an existing contact", l.epas(key, epasContact("add", "New", "@x.test")), statusFailed)
	l.contains("an existing contact", stored(), before)
}
