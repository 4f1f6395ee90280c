package node

import (
	"bytes"
	"fmt"
	"io"
	nethttp "net/http"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	roles "muster/feature/identity/roles/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
)

func TestSuspensionIsShownAndOnlyAdministratorsOverrideIt(t *testing.T) {
	nodetest.Run(t, testSuspensionIsShownAndOnlyAdministratorsOverrideIt)
}

func testSuspensionIsShownAndOnlyAdministratorsOverrideIt(t *testing.T) {
	l := newLab(t, "ldap")
	no := false
	l.commit(user.UpdateEntry(labUser.String(), user.Update{Admin: &no}))
	l.commit(roles.TokenEntry(roles.Token{Hash: roles.HashToken("desk"), Name: "desk", Owner: "bob@x.test", Role: operation.HelpDesk, Expires: time.Now().Add(time.Hour)}))
	if got := l.post("phone.rotate", "Bearer desk", `{"user":"Lea"}`); !strings.Contains(got, `"password"`) {
		t.Errorf("a user name without a domain: %s", got)
	}
	if got := l.post("phone.rotate", "Bearer desk", `{"user":"Bob"}`); !strings.Contains(got, "administrative rights") {
		t.Errorf("an administrator's name without a domain: %s", got)
	}
	reset := func(token string) int {
		return l.https("PATCH", "/api/users/lea@x.test", `{"password":"local password"}`, "Authorization", token, "Content-Type", "application/json").StatusCode
	}
	if status := reset("Bearer desk"); status != nethttp.StatusOK || !l.user().HasPassword() {
		t.Errorf("help desk, for an active account: status %d", status)
	}
	l.expect("the password from help desk", l.plainLogin("lea", "local password"), "<success")
	l.setPassword("her own password")
	l.ldap.Store("userAccountControl", "514")
	l.await("the user is not suspended", func() bool { return !l.user().Active() })

	login := l.https("POST", "/console/login", "name=bob&password="+labPassword, "Content-Type", "application/x-www-form-urlencoded")
	page, err := io.ReadAll(l.https("GET", "/console/users/lea@x.test", "", "Cookie", submatch("(.*?);", login.Header.Get("Set-Cookie"))).Body)
	if err != nil || !strings.Contains(string(page), "The LDAP entry is disabled") || !strings.Contains(string(page), "still ends access") {
		t.Errorf("the console does not show the suspension: %v\n%s", err, page)
	}
	form, err := io.ReadAll(l.https("GET", "/console/users/lea@x.test/password", "", "Cookie", submatch("(.*?);", login.Header.Get("Set-Cookie"))).Body)
	if err != nil || !strings.Contains(string(form), "detaches the account") || !strings.Contains(string(form), `name="password"`) {
		t.Errorf("the administrator's form: %v\n%s", err, form)
	}
	if status := reset("Bearer desk"); status != nethttp.StatusForbidden || l.user().Active() {
		t.Errorf("help desk: status %d, active %v", status, l.user().Active())
	}
	if status := reset(l.tokenOf("bob@x.test", "admin")); status != nethttp.StatusOK || !l.user().Active() || l.user().FollowsDirectory() {
		t.Errorf("administrator: status %d, active %v", status, l.user().Active())
	}
}

func TestAttachmentLastsWhileLDAPIsOff(t *testing.T) {
	nodetest.Run(t, testAttachmentLastsWhileLDAPIsOff)
}

func testAttachmentLastsWhileLDAPIsOff(t *testing.T) {
	b := newBank(t)
	reset := func(password string) { b.check(b.resetAsHelpDesk("eve", password)) }

	reset("the first password")
	b.set("ldap.servers", "")
	b.await("LDAP stays on", func() bool { return !b.people.Serves("x.test") })
	reset("the second password")

	b.commit(user.PasswordEntry("eve@x.test", user.Verifier{}, user.Verifier{}))
	reset("a first password while LDAP is off")

	if u := b.account("eve"); !u.HasPassword() || !u.Directory.Attached || u.Directory.ID == "" {
		t.Errorf("help desk has detached the account: %+v", u.Directory)
	}
}

func (b *bank) resetAsHelpDesk(name, password string) error {
	desk := operation.As(b.t.Context(), operation.Caller{Name: "local:0", Role: operation.HelpDesk})
	in := map[string]any{"user": name + "@x.test", "body": map[string]any{"password": password}}
	return b.router.Executor().Call(desk, "user.change", in, nil)
}

func TestHelpDeskPasswordStaysWithEntry(t *testing.T) {
	nodetest.Run(t, testHelpDeskPasswordStaysWithEntry)
}

func testHelpDeskPasswordStaysWithEntry(t *testing.T) {
	const password = "from the help desk"
	b := newBank(t)
	b.addUser("nina")
	b.check(b.create("nina"))
	b.check(b.create("no-entry"))
	b.check(b.resetAsHelpDesk("no-entry", password))

	b.hangs.Store(true)
	if err := b.resetAsHelpDesk("nina", password); !fault.Is(err, fault.Forbidden) || b.account("nina").HasPassword() {
		t.Errorf("an entry that was never read: %v", err)
	}
	b.check(b.resetAsHelpDesk("eve", password))

	b.hangs.Store(false)
	time.Sleep(time.Minute)
	b.check(b.resetAsHelpDesk("nina", password))

	b.change("eve", "objectGUID", "another")
	b.await("the entry is not replaced", func() bool { return b.synchronize() == nil && !b.account("eve").Active() })
	b.check(b.call("directory.accept", map[string]any{"user": "eve@x.test"}))
	if u := b.account("eve"); !u.Active() || u.Directory.ID == "" {
		t.Errorf("an accepted entry: %+v", u.Directory)
	}

	exported := b.export("nina")
	if _, outside, closed := strings.Cut(exported, "</account>"); !closed || strings.Contains(outside, "scram") {
		t.Errorf("other servers would import the password: %s", exported)
	}

	b.check(b.call("user.import", map[string]any{"user": "copy@x.test", "xml": exported}))
	if u := b.account("copy"); !u.Directory.Attached || !bytes.Equal(u.SHA256.StoredKey, b.account("nina").SHA256.StoredKey) {
		t.Errorf("imported as %+v", u)
	}
}

func TestAttachedAccountStaysInLDAPDomains(t *testing.T) {
	nodetest.Run(t, testAttachedAccountStaysInLDAPDomains)
}

func testAttachedAccountStaysInLDAPDomains(t *testing.T) {
	b := newBank(t)
	b.commit(config.AddDomainEntry("ldap.test"))
	b.commit(config.AddDomainEntry("local.test"))
	b.set("ldap.domains", "x.test,ldap.test")
	b.set("cucm.domain", "x.test")
	b.addUser("lea")
	b.commit(user.DeleteEntry(b.State(), labUser.String()))
	b.startCUCM()
	for _, name := range []string{"eve", "theo", "lea"} {
		b.check(b.resetAsHelpDesk(name, "from the help desk"))
	}

	if err := b.call("user.rename", map[string]any{"user": "eve@x.test", "to": "eve@local.test"}); !fault.Is(err, fault.NotAllowed) {
		t.Errorf("a rename: %v", err)
	}
	b.check(b.call("user.rename", map[string]any{"user": "eve@x.test", "to": "eve@ldap.test"}))

	b.commit(user.DeleteEntry(b.State(), "theo@x.test"))
	if err := b.call("user.restore", map[string]any{"user": "theo@x.test", "as": "theo@local.test"}); !fault.Is(err, fault.NotAllowed) {
		t.Errorf("a restore: %v", err)
	}

	b.set("cucm.domain", "local.test")
	b.check(b.cm.Update("lea", "newUserid", "leah"))
	b.wake()
	b.await("CUCM's rename is not refused", func() bool {
		return strings.Contains(fmt.Sprint(b.status().Problems), "LDAP does not cover local.test")
	})
	if !b.account("lea").Active() || user.Exists(b.State(), "leah@local.test") {
		t.Errorf("after CUCM's rename: %+v", b.account("lea"))
	}

	b.set("ldap.domains", "ldap.test")
	b.await("no check reports the account outside LDAP's domains", func() bool {
		var report any
		admin := operation.As(t.Context(), operation.Caller{Name: "local:0", Role: operation.Administrator})
		b.check(b.router.Executor().Call(admin, "system.check", nil, &report))
		return strings.Contains(fmt.Sprint(report), "no longer checked: 1.")
	})
}

func TestHelpDeskCannotAdmitLeaver(t *testing.T) { nodetest.Run(t, testHelpDeskCannotAdmitLeaver) }

func testHelpDeskCannotAdmitLeaver(t *testing.T) {
	b := newBank(t)
	b.change("dora", "userAccountControl", "514")
	b.change("theo", "userAccountControl", "514")
	b.change("tara", "objectGUID", "another")
	b.withhold(secrecy{"dora", "userAccountControl"}, secrecy{"rita", "accountExpires"}, secrecy{"eve", wholeEntry})

	for _, name := range []string{"dora", "theo", "tara", "rita", "eve"} {
		if err := b.resetAsHelpDesk(name, "from the help desk"); !fault.Is(err, fault.Forbidden) || b.account(name).HasPassword() {
			t.Errorf("%s: %v", name, err)
		}
	}
	b.check(b.resetAsHelpDesk("tim", "from the help desk"))
}

func TestCredentialsWithoutSearchAccount(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "ldap")
		l.commit(roles.TokenEntry(roles.Token{Hash: roles.HashToken("own"), Name: "own", Owner: labUser.String(), Role: operation.Reader, Expires: time.Now().Add(time.Hour)}))
		useToken := func() string { return l.https("GET", "/api/nodes", "", "Authorization", "Bearer own").Status }
		l.expect("the API token with a search account", useToken(), "200")
		l.set("ldap.user_dn", "cn={user},dc=test")

		l.expect("the API token", useToken(), "401")
		asOwner := operation.As(t.Context(), operation.Caller{Name: labUser.String(), Role: operation.Administrator})
		for name, in := range map[string]map[string]string{"token.create": {"name": "new"}, "phone.password": {"user": labUser.String()}} {
			l.expect(name, fmt.Sprint(l.router.Executor().Call(asOwner, name, in, nil)), "without a search account")
		}
		l.expect("a password from help desk", l.resetByHelpDeskToken(), "reset its password there")
		l.expect("the health check", l.healthReport(), "disabled accounts cannot be detected")
	})
}

// resetByHelpDeskToken resets the user's password as help desk, and returns the response.
func (l *lab) resetByHelpDeskToken() string {
	no := false
	l.commit(user.UpdateEntry(labUser.String(), user.Update{Admin: &no}))
	l.commit(roles.TokenEntry(roles.Token{Hash: roles.HashToken("desk"), Name: "desk", Owner: "bob@x.test", Role: operation.HelpDesk, Expires: time.Now().Add(time.Hour)}))

	reset := l.https("PATCH", "/api/users/lea@x.test", `{"password":"local password"}`, "Authorization", "Bearer desk", "Content-Type", "application/json")
	body, err := io.ReadAll(reset.Body)
	l.check(err)
	return string(body)
}

func (l *lab) healthReport() string {
	var report any
	l.asAdministrator("system.check", nil, &report)
	return fmt.Sprint(report)
}
