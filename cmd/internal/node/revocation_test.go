package node

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"muster/cmd/internal/nodetest"
	"muster/edges/xmpp"
	"muster/feature/identity/directory"
	roles "muster/feature/identity/roles/state"
	push "muster/feature/messaging/push/state"
	"muster/feature/telephony/cucm"
	"muster/feature/telephony/phones"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
)

// A grantKind is something long-lived that the server hands out. A feature that adds one adds a row.
type grantKind struct {
	name   string
	basis  string                        // the right or secret that it depends on
	obtain func(l *lab) (ok func() bool) // returns a probe; nil if the lab's user cannot have it
}

var grantKinds = []grantKind{
	{"XMPP session", "login", func(l *lab) func() bool { return l.session("desk").pings }},
	{"resumable session", "login", func(l *lab) func() bool {
		c := l.session("mobile")
		c.Exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled")
		c.Close()
		return func() bool {
			return slices.ContainsFunc(l.Clients().Clients(labUser), func(c xmpp.Client) bool { return c.Resource == "mobile" && c.Address == "" })
		}
	}},
	{"FAST token", "login", func(l *lab) func() bool {
		const mechanism = "HT-SHA-256-NONE"
		token := l.stream().Exchange(sasl2("PLAIN", "\x00lea\x00"+labPassword, "<request-token xmlns='urn:xmpp:fast:0' mechanism='"+mechanism+"'/>"), ` token=['"](.*?)['"]`)
		mac := hmac.New(sha256.New, []byte(token))
		mac.Write([]byte("Initiator"))
		return func() bool {
			return l.stream().Exchange(sasl2(mechanism, "lea\x00"+string(mac.Sum(nil)), "<fast xmlns='urn:xmpp:fast:0'/>"), "<(success|failure)") == "success"
		}
	}},
	{"push registration", "login", func(l *lab) func() bool {
		l.session("push").Exchange("<iq type='set' id='p'><enable xmlns='urn:xmpp:push:0' jid='bot.x.test' node='n'/></iq>", "result")
		return func() bool { return len(push.List(l.State(), labUser)) > 0 }
	}},
	{"upload slot", "login", func(l *lab) func() bool {
		path := l.session("upload").Exchange("<iq type='get' id='u' to='upload.x.test'><request xmlns='urn:xmpp:http:upload:0' filename='a' size='1'/></iq>",
			`<put url=['"]https://[^/]+(.*?)['"]`)
		return func() bool { return l.https("PUT", path, "x").StatusCode < 300 }
	}},
	{"TURN allocation", "login", (*lab).turnGrant},
	{"Jabber session key", "login", (*lab).jabberSession},
	{"PWS subscription", "login", (*lab).pwsSubscription},
	{"console session", "role", func(l *lab) func() bool { return l.gets("/console/users", "Cookie", l.cookie()) }},
	{"console event stream", "role", func(l *lab) func() bool { return l.follows("/console/live", "Cookie", l.cookie()) }},
	{"API token", "token", func(l *lab) func() bool { return l.gets("/api/domains", "Authorization", l.token("plain")) }},
	{"API event stream", "token", func(l *lab) func() bool { return l.follows("/api/events", "Authorization", l.token("stream")) }},
	{"API token created with a token", "child-token", func(l *lab) func() bool {
		return l.gets("/api/domains", "Authorization", l.childToken(l.token("parent")))
	}},
	{"SIP password", "sip", func(l *lab) func() bool {
		p := l.phone()
		return func() bool { return strings.HasPrefix(p.request("OPTIONS", "", ""), "200") }
	}},
	{"SIP registration", "sip", func(l *lab) func() bool { return l.phone().register() }},
	{"SIP message session", "sip", func(l *lab) func() bool { return l.phone().invite() }},
	{"SIP subscription", "sip", func(l *lab) func() bool { return l.phone().subscribe() }},
	{"SIP publication", "sip", func(l *lab) func() bool { return l.phone().publish() }},
	{"CSTA session", "sip", func(l *lab) func() bool { return l.phone().controlCalls() }},
	{"trunk registration", "trunk-address", func(l *lab) func() bool { return l.trunk().register() }},
	{"trunk subscription", "trunk-address", func(l *lab) func() bool { return l.trunk().subscribe() }},
	{"trunk publication", "trunk-address", func(l *lab) func() bool { return l.trunk().publish() }},
	{"TLS trunk subscription", "trunk-name", func(l *lab) func() bool { return l.tlsTrunk().subscribe() }},
	{"TLS trunk publication", "trunk-name", func(l *lab) func() bool { return l.tlsTrunk().publish() }},
	{"TLS trunk connection", "trunk-ca", func(l *lab) func() bool {
		p := l.tlsTrunk()
		return func() bool { return p.request("OPTIONS", "", "") != "" }
	}},
	{"component stream", "component", func(l *lab) func() bool { return staysOpen(l.component()) }},
	{"inbound s2s stream", "s2s", func(l *lab) func() bool { return staysOpen(l.inbound()) }},
	{"outbound s2s stream", "s2s", func(l *lab) func() bool { return staysOpen(l.outbound()) }},
}

// A revocationTrigger removes a right, and returns a function that restores it.
type revocationTrigger struct {
	name    string
	account string // the kind of the lab's user: local, help-desk, ldap or cucm
	revokes string // bases, separated by spaces
	fire    func(l *lab) (restore func())
}

const wholeAccount = "login role token child-token sip"

var revocationTriggers = []revocationTrigger{
	{"password reset", "local", wholeAccount, func(l *lab) func() {
		l.setPassword("another password")
		return func() { l.setPassword(labPassword) }
	}},
	{"disable", "local", wholeAccount, toggle(func(on *bool) user.Update { return user.Update{IM: on} })},
	{"deletion", "local", wholeAccount, func(l *lab) func() {
		u := l.user()
		l.commit(user.EraseEntry(u.Name))
		return func() { l.commit(user.CreateEntry(u)) }
	}},
	{"administrator demoted", "local", "role token child-token", toggle(func(on *bool) user.Update { return user.Update{Admin: on} })},
	{"role removed", "help-desk", "role", func(l *lab) func() {
		l.commit(roles.SetEntry(labUser.String(), ""))
		return func() { l.commit(roles.SetEntry(labUser.String(), operation.HelpDesk)) }
	}},
	{"token revoked", "local", "token", func(l *lab) func() {
		for _, name := range []string{"plain", "stream", "parent"} {
			l.commit(roles.RevokeEntry(name))
		}
		return func() { l.token("plain") }
	}},
	{"SIP password rotated", "ldap", "sip", func(l *lab) func() {
		l.do("phone.rotate", &phones.Who{User: labUser.String()})
		return func() {}
	}},
	{"disabled in LDAP", "ldap", wholeAccount, changeLDAP("userAccountControl", "514")},
	{"expired in LDAP", "ldap", wholeAccount, changeLDAP("accountExpires", "130000000000000000")},
	{"password changed in LDAP", "ldap", wholeAccount, changeLDAP("pwdLastSet", "134000000000000000")},
	{"bind refused by Active Directory", "ldap", wholeAccount, refuseBind(ldap.LDAPResultInvalidCredentials, "AcceptSecurityContext error, data 533, v1db1")},
	{"bind refused by 389 Directory Server", "ldap", wholeAccount, refuseBind(ldap.LDAPResultUnwillingToPerform, "Account inactivated. Contact system administrator.")},
	{"replaced in LDAP", "ldap", wholeAccount, func(l *lab) func() {
		l.ldap.Store("sAMAccountName", "other")
		return func() {
			l.ldap.Store("objectGUID", "second")
			l.ldap.Store("sAMAccountName", "lea")
			l.await("the new entry is not noticed", func() bool { return l.user().Directory.Status == user.DirectoryReplaced })
			l.stream().Exchange(sasl2("PLAIN", "\x00lea\x00"+labPassword, ""), "account-disabled")
			l.do("directory.accept", &directory.Account{User: labUser.String()})
		}
	}},
	{"disabled in CUCM", "cucm", wholeAccount, func(l *lab) func() {
		l.changeCUCM("disable")
		return func() { l.changeCUCM("enable") }
	}},
	{"new UUID in CUCM, kept", "cucm", wholeAccount, reuseUserID("keep")},
	{"new UUID in CUCM, replaced", "cucm", wholeAccount, reuseUserID("replace")},
	{"trunk address removed", "local", "trunk-address", changeSetting("sip.trunks", "")},
	{"trunk name removed", "local", "trunk-name", changeSetting("sip.trunk_names", "other.test")},
	{"trunk CA removed", "local", "trunk-name trunk-ca", changeSetting("sip.authorities", "")},
	{"component secret replaced", "local", "component", changeSetting("components.domains", "bot.x.test#2")},
	{"federation CA removed", "local", "s2s", changeSetting("federation.authorities", "")},
	{"partner removed", "local", "s2s", changeSetting("federation.partners", "other.test")},
}

func toggle(update func(on *bool) user.Update) func(*lab) func() {
	return func(l *lab) func() {
		off, on := false, true
		l.commit(user.UpdateEntry(labUser.String(), update(&off)))
		return func() { l.commit(user.UpdateEntry(labUser.String(), update(&on))) }
	}
}

func changeSetting(name, value string) func(*lab) func() {
	return func(l *lab) func() {
		l.set(name, value)
		return func() { l.set(name, l.settings[name]) }
	}
}

func changeLDAP(attribute, value string) func(*lab) func() {
	return func(l *lab) func() {
		old, _ := l.ldap.Swap(attribute, value)
		return func() { l.ldap.Store(attribute, old) }
	}
}

// refuseBind disables the user in a directory that has no search account, so that only a login can notice it.
func refuseBind(code uint16, diagnostic string) func(*lab) func() {
	return func(l *lab) func() {
		l.set("ldap.remember", "0s")
		l.set("ldap.user_dn", "cn={user},dc=test")
		checks := part[*directory.Feature](l.Node).Checks()
		l.expect("health check", fmt.Sprint(checks[len(checks)-1].Run(l.t.Context())), "disabled accounts cannot be detected")
		l.bindError.Store(&ldap.Error{ResultCode: code, Err: errors.New(diagnostic)})
		l.expect("login while disabled", l.plainLogin("lea", labPassword), "<failure")
		return func() {
			l.bindError.Store(nil)
			l.expect("login while enabled", l.plainLogin("lea", labPassword), "<success")
			l.set("ldap.user_dn", "") // so that new SIP passwords and API tokens work
		}
	}
}

func reuseUserID(decision string) func(*lab) func() {
	return func(l *lab) func() {
		l.changeCUCM("remove", "add")
		return func() {
			l.await("no decision is requested", func() bool { return strings.Contains(fmt.Sprint(l.status().Problems), "muster cucm resolve") })
			if l.user().IM {
				l.t.Error("the account is enabled before the decision")
			}
			l.do("sync.resolve", &cucm.Resolution{Decision: decision, User: "Lea@x.test"})
			l.await("the decision has no effect", func() bool { return l.user().IM })
			if u, kept := l.user(), decision == "keep"; u.Admin != kept || u.HasPassword() != kept {
				l.t.Errorf("administrator: %v, has a password: %v", u.Admin, u.HasPassword())
			}
			l.setPassword(labPassword)
		}
	}
}

// TestRevocation fires every trigger on a node that has granted one of everything. What depends on the lost right must
// end and stay ended when the right is restored; everything else must keep working.
func TestRevocation(t *testing.T) {
	slow.Test(t)
	for _, trigger := range revocationTriggers {
		nodetest.Subtest(t, trigger.name, func(t *testing.T) { testRevocation(newLab(t, trigger.account), trigger) })
	}
}

func testRevocation(l *lab, trigger revocationTrigger) {
	revoked, kept := map[string]func() bool{}, map[string]func() bool{}
	for _, kind := range grantKinds {
		if strings.HasSuffix(kind.basis, "token") && !l.user().Admin {
			continue
		}
		works := kind.obtain(l)
		if works == nil {
			continue
		}
		l.await(kind.name+" never works", works)
		if slices.Contains(strings.Fields(trigger.revokes), kind.basis) {
			revoked[kind.name] = works
		} else {
			kept[kind.name] = works
		}
	}
	restore := trigger.fire(l)
	for name, works := range revoked {
		l.await(name+" survives", func() bool { return !works() })
	}
	restore()
	l.await("the user is not enabled again", func() bool { return l.user().Active() })
	if !l.session("again").pings() || !strings.HasPrefix(l.phone().request("OPTIONS", "", ""), "200") {
		l.t.Error("the user cannot log in again")
	}
	for name, works := range revoked {
		if works() {
			l.t.Error(name, "was revived")
		}
	}
	for name, works := range kept {
		if !works() {
			l.t.Error(name, "ended although it does not depend on the lost right")
		}
	}
}

// TestLDAPTokensRequirePolling: without polling, nothing would revoke the token of an LDAP user.
func TestLDAPTokensRequirePolling(t *testing.T) { nodetest.Run(t, testLDAPTokensRequirePolling) }

func testLDAPTokensRequirePolling(t *testing.T) {
	l := newLab(t, "ldap")
	l.set("ldap.make_accounts", "true")
	l.commit(user.EraseEntry(labUser.String())) // the login that creates the account gets a token too
	works := grantKinds[slices.IndexFunc(grantKinds, func(k grantKind) bool { return k.name == "FAST token" })].obtain(l)
	l.await("the token never works", works)
	l.set("ldap.accounts_interval", "0s")
	l.await("the token works without polling", func() bool { return !works() })
	request := "<request-token xmlns='urn:xmpp:fast:0' mechanism='HT-SHA-256-NONE'/>"
	if got := l.stream().Exchange(sasl2("PLAIN", "\x00lea\x00"+labPassword, request), "(?s)(<success.*</success>)"); strings.Contains(got, "token=") {
		t.Errorf("a token is issued without polling: %s", got)
	}
}

// TestLDAPLoginCreatesNoDuplicate: peers that share an LDAP directory accept the same password.
func TestLDAPLoginCreatesNoDuplicate(t *testing.T) { nodetest.Run(t, testLDAPLoginCreatesNoDuplicate) }

func testLDAPLoginCreatesNoDuplicate(t *testing.T) {
	l := newLab(t, "ldap")
	l.set("ldap.make_accounts", "true")
	l.commit(user.EraseEntry(labUser.String()), user.RemoteEntry(labUser.String(), "peer"))
	if err := l.people.Check(t.Context(), labUser, labPassword); err == nil || !strings.Contains(err.Error(), "another cluster") {
		t.Errorf("got %v", err)
	}
}

// TestReusedNameInheritsNothing covers what is stored outside the deleted user's own rows.
func TestReusedNameInheritsNothing(t *testing.T) { nodetest.Run(t, testReusedNameInheritsNothing) }

func testReusedNameInheritsNothing(t *testing.T) {
	l := newLab(t, "local")
	bob := l.sessionOf("bob", "desk")
	bob.Exchange("<presence type='subscribed' to='lea@x.test'/><message type='chat' to='lea@x.test'><body>confidential</body></message>"+
		"<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq>", "approved")
	u := l.user()
	l.commit(user.EraseEntry(u.Name))
	l.commit(user.CreateEntry(u))
	bob.Exchange("", `subscription=['"]remove`)
	if got := l.session("new").Exchange("<presence/><iq type='set' id='q'><query xmlns='urn:xmpp:mam:2'/></iq>", "(.*)<fin"); strings.Contains(got, "confidential") {
		t.Errorf("the new account received %s", got)
	}
}

func TestSelfDeletionIsAnsweredBeforeTheStreamEnds(t *testing.T) {
	nodetest.Run(t, testSelfDeletionIsAnsweredBeforeTheStreamEnds)
}

func testSelfDeletionIsAnsweredBeforeTheStreamEnds(t *testing.T) {
	l := newLab(t, "local")
	l.commit(config.SetEntry("register.enabled", "true", 0))
	l.sessionOf("bob", "desk").Exchange("<iq type='set' id='bye'><query xmlns='jabber:iq:register'><remove/></query></iq>", `id=['"]bye.*not-authorized`)
}

// TestPushHidesRecipient also checks that the reply to the domain reaches the user's registration.
func TestPushHidesRecipient(t *testing.T) { nodetest.Run(t, testPushHidesRecipient) }

func testPushHidesRecipient(t *testing.T) {
	l := newLab(t, "local")
	gateway, bob := l.component(), l.sessionOf("bob", "desk")
	l.commit(push.EnableEntry(labUser, push.Service{JID: jid.MustParse("bot.x.test"), Node: "n"}))
	bob.Exchange("<message type='chat' to='lea@x.test'><body>hello</body></message>", "")
	request := gateway.Exchange("", "(<iq.*</iq>)")
	if strings.Contains(request, "lea@") {
		t.Errorf("the notification names the user: %s", request)
	}
	gateway.Exchange("<iq type='error' from='bot.x.test' to='x.test' id='"+submatch(` id=['"](.*?)['"]`, request)+
		"'><error type='cancel'><item-not-found xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></iq>", "")
	l.await("the refused registration remains", func() bool { return len(push.List(l.State(), labUser)) == 0 })
}
