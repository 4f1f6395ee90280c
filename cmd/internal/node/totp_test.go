package node

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"muster/cmd/internal/nodetest"
	roles "muster/feature/identity/roles/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/router/stanza"
)

func TestTOTP(t *testing.T) { nodetest.Run(t, testTOTP) }

func testTOTP(t *testing.T) {
	l := newLab(t, "local")
	logIn := func() (b *labBrowser, ticket string) {
		b = (&labIdP{l: l}).browser()
		_, page := b.send("POST", "/console/login", url.Values{"name": {"lea"}, "password": {labPassword}})
		return b, submatch(`name="ticket" value="([^"]+)"`, page)
	}
	post := func(b *labBrowser, path string, form url.Values, want string) {
		t.Helper()
		if res, page := b.send("POST", "/console/"+path, form); !strings.Contains(res.Status+page, want) {
			t.Fatalf("%s: want %q, got %s: %s", path, want, res.Status, submatch(`(?s)<main(.*)`, page))
		}
	}
	const accepted, sessionCookie = "303 See Other", "__Host-muster"
	// enroll returns the code that it used, and the next one.
	enroll := func(b *labBrowser) (used, next string) {
		_, page := b.send("GET", "/console/totp", nil)
		key, nonce := submatch(`id="key"[^>]*>(\w+)`, page), submatch(`name="nonce" value="(\w+)"`, page)
		post(b, "totp", url.Values{"nonce": {nonce}, "password": {"wrong"}}, "Incorrect password")
		post(b, "totp", url.Values{"nonce": {nonce}, "password": {labPassword}, "code": {"1"}}, "incorrect verification code")
		now := time.Now()
		used, _ = totp.GenerateCode(key, now)
		next, _ = totp.GenerateCode(key, now.Add(30*time.Second))
		post(b, "totp", url.Values{"nonce": {nonce}, "password": {labPassword}, "code": {used}}, accepted)
		return used, next
	}
	l.admin("POST", "/operations/room.create", `{"room":"`+labRoom+`","owner":"bob@x.test"}`)
	client := l.session("desk")
	wantClientRights := func(want string) {
		t.Helper()
		for _, iq := range []string{
			"type='set' to='x.test'><command xmlns='" + stanza.NSCommands + "' node='" + stanza.NSAdmin + "#add-user'/>",
			"type='get' to='" + labRoom + "'><query xmlns='http://jabber.org/protocol/muc#owner'/>",
		} {
			if got := client.Exchange("<iq id='q' "+iq+"</iq>", `(?s)<iq [^>]*type=['"](result|error).*?</iq>`); got != want {
				t.Errorf("%s: got %s, want %s", iq, got, want)
			}
		}
	}
	wantClientRights("result")
	client.Exchange("<presence to='"+labRoom+"/lea'><x xmlns='http://jabber.org/protocol/muc'/></presence>", `role=.(moderator)`)

	first, _ := logIn()
	earlier, _ := logIn()
	used, next := enroll(first)
	client.Exchange(" ", `role=.(participant)`)
	if !first.opens("/console/") || earlier.opens("/console/") {
		t.Error("enrollment must end exactly the other sessions")
	}
	b, ticket := logIn()
	if b.cookies[sessionCookie] = ticket; ticket == "" || b.opens("/console/") {
		t.Fatal("the password alone opens the console")
	}
	enter := func(code, want string) {
		t.Helper()
		post(b, "login", url.Values{"ticket": {ticket}, "code": {code}}, want)
	}
	post(b, "login", url.Values{"ticket": {first.cookies[sessionCookie]}, "code": {next}}, "has expired")
	enter(used, "already used")
	if enter(next[:3]+" "+next[3:], accepted); !b.opens("/console/") {
		t.Error("the code does not open the console")
	}
	wantClientRights("error")

	for range roles.MaxFailures {
		enter("1", "check that the device")
	}
	enter(next, "too many")
	post(b, "totp/remove", url.Values{"code": {next}}, "too many")
	if !strings.Contains(l.lastRefusal(), "verification code") {
		t.Errorf("the login history has %q", l.lastRefusal())
	}
	l.await("no alarm", func() bool { return strings.Contains(l.admin("GET", "/alarms", ""), "totp-locked") })

	for _, surface := range []string{"web", "https", "xmpp", "cli"} {
		ctx := operation.As(t.Context(), operation.Caller{Name: "bob@x.test", Surface: surface, Role: operation.Administrator})
		if err := l.router.Executor().Call(ctx, "totp.reset", map[string]string{"user": "lea"}, nil); fault.Is(err, fault.Forbidden) == (surface == "cli") {
			t.Errorf("reset through %s: %v", surface, err)
		}
	}
	if b.opens("/console/") || earlier.opens("/console/") {
		t.Error("a session survives the reset")
	}
	b, _ = logIn()
	_, next = enroll(b)
	post(b, "totp/remove", url.Values{"code": {next}}, accepted)
	wantClientRights("result")
}

func TestTOTPAlarmEndsWithTheAccount(t *testing.T) { nodetest.Run(t, testTOTPAlarmEndsWithTheAccount) }

func testTOTPAlarmEndsWithTheAccount(t *testing.T) {
	l := newLab(t, "local")
	name, seed := labUser.String(), make([]byte, roles.SeedSize)
	l.commit(roles.EnrollEntry(name, seed, 1))
	for range roles.MaxFailures {
		l.commit(roles.AttemptEntry(name, seed, 0))
	}
	l.awaitAlarmText("totp-locked", true)
	l.commit(user.DeleteEntry(l.State(), name))
	l.awaitAlarmText("totp-locked", false)
	if len(user.DeletedWith(l.State(), name)) != 1 {
		t.Error("the account was erased, so the test proves nothing")
	}
}

func TestRequiredTOTP(t *testing.T) { nodetest.Run(t, testRequiredTOTP) }

func testRequiredTOTP(t *testing.T) {
	l := newLab(t, "local")
	type login struct {
		*labBrowser
		ticket, key string
	}
	read := func(b *labBrowser, page string) login {
		return login{b, submatch(`name="ticket" value="([^"]+)"`, page), submatch(`id="key"[^>]*>(\w+)`, page)}
	}
	logIn := func(name string) login {
		b := (&labIdP{l: l}).browser()
		_, page := b.send("POST", "/console/login", url.Values{"name": {name}, "password": {labPassword}})
		return read(b, page)
	}
	enter := func(in login, key string) (login, string) {
		code, _ := totp.GenerateCode(key, time.Now())
		_, page := in.send("POST", "/console/login", url.Values{"ticket": {in.ticket}, "code": {code}})
		return read(in.labBrowser, page), page
	}
	require := func(roles string) { l.commit(config.SetEntry("console.require_totp", roles, 0)) }

	l.admin("POST", "/operations/room.create", `{"room":"`+labRoom+`","owner":"bob@x.test"}`)
	client, before, token := l.session("desk"), logIn("lea"), l.token("script")
	command := func(c *labConn) string {
		return c.Exchange("<iq id='q' type='set' to='x.test'><command xmlns='"+stanza.NSCommands+"' node='"+stanza.NSAdmin+"#get-online-users-num'/></iq>", `(?s)<iq [^>]*type=['"](result|error).*?</iq>`)
	}
	client.Exchange("<presence to='"+labRoom+"/lea'><x xmlns='http://jabber.org/protocol/muc'/></presence>", `role=.(moderator)`)
	l.expect("command before", command(client), "result")
	require("administrators")
	client.Exchange(" ", `role=.(participant)`)
	l.expect("command", command(client), "error")
	if before.opens("/console/") || !l.gets("/api/users", "Authorization", token)() {
		t.Error("the requirement must end password sessions, and no API token")
	}

	first, second := logIn("lea"), logIn("lea")
	if first.cookies["__Host-muster"] = first.ticket; first.key == "" || first.key == second.key || first.opens("/console/totp") {
		t.Fatal("the password must give a new key, and no session")
	}
	if again, _ := enter(first, second.key); again.key != first.key || first.opens("/console/") {
		t.Error("a wrong code must show the same key again")
	}
	if enter(first, first.key); !first.opens("/console/") {
		t.Fatal("enrollment does not open the console")
	}
	for _, stale := range []login{first, second} {
		if again, page := enter(stale, second.key); again.key != "" || !strings.Contains(page, "has expired") {
			t.Error("a ticket from before the enrollment still works")
		}
	}
	l.contains("audit log", l.admin("POST", "/operations/audit.list", `{"text":"totp.enroll"}`), "lea@x.test", "done", "refused")

	enrolled := logIn("lea")
	l.admin("POST", "/operations/totp.reset", `{"user":"lea"}`)
	if again, _ := enter(enrolled, first.key); enrolled.key != "" || again.key != "" || first.opens("/console/") || logIn("lea").key == "" {
		t.Error("a reset must end sessions and tickets, and lead to a new enrollment")
	}

	no := false
	l.commit(user.UpdateEntry(labUser.String(), user.Update{Admin: &no}), roles.SetEntry(labUser.String(), operation.HelpDesk))
	helpDesk := logIn("lea")
	if !helpDesk.opens("/console/") {
		t.Error("the help desk needs no second factor yet")
	}
	l.expect("help desk command before", command(client), "result")
	if require("all"); helpDesk.opens("/console/") || logIn("lea").key == "" {
		t.Error("the help desk needs a second factor")
	}
	l.expect("help desk command", command(client), "error")
	if l.commit(roles.SetEntry(labUser.String(), "")); logIn("lea").ticket != "" {
		t.Error("a user without a role can enroll")
	}
}
