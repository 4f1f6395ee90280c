package node

import (
	"strings"
	"testing"
	"time"

	"muster/auth/names"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/identity/aliases"
	"muster/feature/identity/sso"
	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/operation"
)

func TestInactiveAccountRefusesMessages(t *testing.T) {
	nodetest.Run(t, testInactiveAccountRefusesMessages)
}

func testInactiveAccountRefusesMessages(t *testing.T) {
	const name = "max@x.test"
	l := newLab(t, "local")
	l.commit(user.CreateEntry(user.User{Name: name, DisplayName: "Max Lang", IM: true}))
	c := l.session("desk")
	defer c.Close()
	send := func(pattern string) string {
		return c.Exchange("<message type='chat' to='"+name+"'><body>Hello</body></message><iq type='get' id='p' to='x.test'><ping xmlns='urn:xmpp:ping'/></iq>", pattern)
	}
	found := func() bool {
		return strings.Contains(c.iq("type='set' to='search.x.test'", "<query xmlns='jabber:iq:search'><last>Lang</last></query>"), name)
	}
	setStatus := func(status user.DirectoryStatus) {
		u, _ := user.Get(l.machine, name)
		l.commit(user.DirectoryEntry(u, user.Directory{ID: "1", Status: status}))
	}
	send("<iq")
	setStatus(user.DirectoryMissing)
	send("service-unavailable.*the account max@x.test is suspended")
	if found() {
		t.Error("search offers a suspended user")
	}
	if setStatus(user.DirectoryActive); !found() {
		t.Error("search omits a reactivated user")
	}
	l.commit(user.UpdateEntry(name, user.Update{IM: new(false)}))
	send("service-unavailable.*the account max@x.test is disabled")
	l.set("account.refuse_inactive", "false")
	send("<iq")
	l.await("the offline queue does not hold exactly the two accepted messages", func() bool { return len(message.Queue(l.messageMachine, name)) == 2 })
}

func TestLoginNames(t *testing.T) { nodetest.Run(t, testLoginNames) }

func testLoginNames(t *testing.T) {
	l := newLab(t, "local")
	idp := l.newIdP().enable()
	setEmail := func(role operation.Role, name, address string) {
		ctx := operation.As(t.Context(), operation.Caller{Name: "test", Role: role})
		_, err := adminapi.OpUserChange.Do(ctx, l.router.Executor(), adminapi.ChangeUser{User: name, Body: adminapi.UserChange{Email: &address}})
		l.check(err)
	}
	opens := func(address, want string) {
		t.Helper()
		if got := idp.chatAs(address); want == "" && strings.Contains(got, "token") || !strings.Contains(got, want) {
			t.Errorf("%s opens %s, want %q", address, got, want)
		}
	}
	l.createWithEmail("max@x.test", "m.lang@mail.test")
	l.createWithEmail("mia@x.test", "")
	setEmail(operation.HelpDesk, "max@x.test", "m.lang@mail.test")
	setEmail(operation.HelpDesk, "mia@x.test", "m.lang@mail.test")
	opens("m.lang@mail.test", "max@x.test")
	setEmail(operation.HelpDesk, "mia@x.test", "mia@mail.test")
	opens("mia@mail.test", "")
	setEmail(operation.Administrator, "mia@x.test", "mia@mail.test")
	opens("mia@mail.test", "mia@x.test")

	setEmail(operation.Administrator, "mia@x.test", "m.lang@mail.test")
	opens("m.lang@mail.test", "")
	l.commit(user.UpdateEntry("max@x.test", user.Update{IM: new(false)}))
	opens("m.lang@mail.test", "mia@x.test")

	l.createWithEmail("anna@x.test", "anna@x.test")
	l.createWithEmail("anna-admin@x.test", "anna@x.test")
	l.commit(user.UpdateEntry("anna@x.test", user.Update{IM: new(false)}))
	who, _, err := names.Resolver{State: l.machine, Index: partsAs[*aliases.Feature](l.Node)[0]}.Resolve(t.Context(), names.Query{Name: "anna@x.test", Kind: names.Asserted, Email: true, NoWait: true})
	if err != nil || who.String() != "anna@x.test" {
		t.Errorf("a disabled user's address leads to %s: %v", who, err)
	}
}

func TestSubjectBinding(t *testing.T) { nodetest.Run(t, testSubjectBinding) }

func testSubjectBinding(t *testing.T) {
	l := newLab(t, "local")
	idp := l.newIdP().enable()
	token := func(name, subject, client string, want bool) {
		t.Helper()
		claims := map[string]any{"preferred_username": name, "sub": subject, "azp": client, "iat": time.Now().Unix() + 1}
		c, failure := l.bearerLogin(idp.token(idp.key.Load(), claims))
		if _ = c.Close(); (failure == "") != want {
			t.Errorf("%s as %s with client %s: %q", subject, name, client, failure)
		}
	}
	token("lea", "1", "phone", true)
	token("lea", "2", "phone", false)
	l.expect("login history", l.lastRefusal(), "muster sso unbind")
	token("lea", "1", "phone", true)
	token("lea", "2", "desk", false)
	token("lea", `CORP\lea`, "desk", true)
	l.asAdministrator("sso.unbind", &sso.Unbind{User: "lea@x.test"}, nil)
	token("lea", "2", "phone", true)
	token("lea", "1", "phone", false)
	l.set("sso.bind_subjects", "false")
	token("lea", "1", "phone", true)
	l.set("sso.bind_subjects", "true")

	assertion := func(name, subject string, want bool) {
		t.Helper()
		b := idp.browser()
		r := b.start("/sso/login?for=chat", name)
		r.nameID = `<NameID Format="urn:oasis:names:tc:SAML:2.0:nameid-format:persistent">` + subject + `</NameID>`
		b.finish(r)
		if _, session := b.send("POST", "/sso/chat/session", nil); strings.Contains(session, "token") != want {
			t.Errorf("%s as %s: %s", subject, name, session)
		}
	}
	assertion("bob", "G-1", true)
	assertion("bob", "G-2", false)
	l.asAdministrator("user.rename", map[string]string{"user": "bob@x.test", "to": "rob"}, nil)
	assertion("rob", "G-2", false)
	l.asAdministrator("sso.unbind", &sso.Unbind{All: true}, nil)
	assertion("rob", "G-2", true)
	token("lea", "3", "phone", true)
}

func TestSuccessorCannotUseResumptionID(t *testing.T) {
	nodetest.Run(t, testSuccessorCannotUseResumptionID)
}

func testSuccessorCannotUseResumptionID(t *testing.T) {
	l := newLab(t, "local")
	l.createWithEmail("max@x.test", "")
	old := l.sessionOf("max", "desk")
	id := old.Exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", `<enabled[^>]* id=['"](.*?)['"]`)
	old.Exchange("<presence/><r xmlns='urn:xmpp:sm:3'/>", "<a ")
	l.commit(user.EraseEntry("max@x.test"))
	l.createWithEmail("max@x.test", "")
	_ = old.Close()
	l.Kill() // only the record remains, as at another node
	l.restart(l.o.Config)
	c := l.streamOf("max")
	defer c.Close()
	c.Exchange(sasl2("PLAIN", "\x00max\x00"+labPassword, ""), "</success>")
	if got := c.Exchange("<resume xmlns='urn:xmpp:sm:3' h='0' previd='"+id+"'/>", "<resumed|<failed"); got != "<failed" {
		t.Errorf("the next holder of the JID gets %s", got)
	}
}

func TestSuccessorHasNoLoginHistory(t *testing.T) { nodetest.Run(t, testSuccessorHasNoLoginHistory) }

func testSuccessorHasNoLoginHistory(t *testing.T) {
	l := newLab(t, "local")
	u, key := l.user(), []byte("l"+labUser.String())
	l.session("desk")
	l.await("the login is not recorded", func() bool { return len(l.logins.Of(u.Name).Logins) > 0 })
	record, _, err := l.presence.Get(key)
	l.check(err)
	l.commit(user.EraseEntry(u.Name))
	time.Sleep(time.Second)
	l.commit(user.CreateEntry(u))
	l.check(l.presence.Apply([]fsm.Op{{Key: key, Value: record}})) // as on a node that has missed the deletion
	if got := l.logins.Of(u.Name); len(record) == 0 || len(got.Logins) > 0 {
		t.Errorf("the new account has the logins %+v of the record %s", got.Logins, record)
	}
}
