package node

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/configfile"
	"muster/cmd/internal/nodetest"
	"muster/feature/identity/directory"
	groupstate "muster/feature/identity/groups/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
)

// withholding is a secrecy with the text that the alarms must then contain; "": it leaves nothing unknown by itself.
type withholding struct {
	secrecy
	alarm string
}

func withholdings() (all []withholding) {
	add := func(entries, parts, alarm string) {
		for entry := range strings.FieldsSeq(entries) {
			for part := range strings.FieldsSeq(parts) {
				all = append(all, withholding{secrecy{entry, part}, alarm})
			}
		}
	}

	for _, attribute := range []string{"userAccountControl", "accountExpires", "pwdLastSet", "objectGUID"} {
		add("theo dora eve", attribute, attribute)
	}
	add("trading desk", "member objectSid (entry) (range)", "wall-incomplete")
	add("trading", "objectGUID info (pages)", "wall-incomplete")
	add("desk", "objectClass", "wall-incomplete")
	add("paul", "primaryGroupID objectSid (pages)", "wall-incomplete")
	add("tim", "sAMAccountName objectClass (entry)", "wall-incomplete")
	add("tara", laterPages, "directory-users")
	add("trading desk", "cn", "")
	add("tim", "objectGUID", "")
	add("nina", "userAccountControl", "")
	return all
}

// TestLDAPWithholdsAtRandom: nobody gains access or leaves a wall, and alarms last as long as something is unknown.
func TestLDAPWithholdsAtRandom(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testLDAPWithholdsAtRandom)
}

func testLDAPWithholdsAtRandom(t *testing.T) {
	b := newBank(t)
	b.set("ldap.users_interval", "1h")
	b.addUser("nina") // she has no account
	b.change("nina", "userAccountControl", "514")
	b.change("dora", "userAccountControl", "514")
	b.change("eve", "accountExpires", "120000000000000000")
	epochs := b.account("theo").Epochs

	round := func(chosen ...withholding) {
		var withheld []secrecy
		for _, w := range chosen {
			withheld = append(withheld, w.secrecy)
		}
		b.withhold(withheld...)
		_ = b.synchronize() // the alarms report a failure
		time.Sleep(5 * time.Second)

		if b.logInDisabled("nina") == nil { // a new account has no other credential
			t.Fatalf("without %v, nina logs in", withheld)
		}
		for _, name := range []string{"dora", "eve", "nina"} {
			if b.account(name).Active() {
				t.Fatalf("without %v, %s has access", withheld, name)
			}
		}
		for _, name := range []string{"theo", "dora", "tara", "tim", "paul"} {
			if !b.walled(name) {
				t.Fatalf("without %v, %s is outside the wall", withheld, name)
			}
		}
		if b.account("theo").Epochs != epochs {
			t.Fatalf("without %v, theo is logged out", withheld)
		}

		alarms := b.directoryAlarms()
		unreported := func(w withholding) bool { return !strings.Contains(alarms, w.alarm) }
		if slices.ContainsFunc(chosen, unreported) || chosen == nil && alarms != "" {
			t.Fatalf("without %v, the alarms are: %s", withheld, alarms)
		}
	}

	random, all := rand.New(rand.NewPCG(1, 2)), withholdings()
	round()
	for _, i := range random.Perm(len(all)) {
		round(all[i])
		round(all[i], all[random.IntN(len(all))], all[random.IntN(len(all))])
		if random.IntN(4) == 0 {
			round()
		}
	}
	round()
}

func TestRestrictedLDAPAccount(t *testing.T) { nodetest.Run(t, testRestrictedLDAPAccount) }

func testRestrictedLDAPAccount(t *testing.T) {
	b := newBank(t)
	nodetest.Step(t, "the connection test names the attribute", func() {
		b.withhold(secrecy{"dora", "accountExpires"})
		report := b.do("directory.test", &directory.Query{}).(*operation.TestReport)
		if report.Failed || !strings.Contains(report.Failures(), "cannot read accountExpires of cn=dora") {
			t.Errorf("%+v", report)
		}
	})

	nodetest.Step(t, "a re-enabled user returns with the password", func() {
		for _, flags := range []string{"514", "512"} {
			b.change("dora", "userAccountControl", flags)
			b.check(b.synchronize())
			if b.account("dora").Active() {
				t.Errorf("active with the flags %s", flags)
			}
		}
		b.sessionOf("dora", "desk")
	})

	nodetest.Step(t, "an administrator reactivates a user whose state is unknown", func() {
		for _, flags := range []string{"514", "512"} {
			b.change("dora", "userAccountControl", flags)
			b.check(b.synchronize())

			err := b.call("directory.accept", map[string]any{"user": "dora@x.test"})
			if active := b.account("dora").Active(); active != (flags == "512") {
				t.Errorf("with the flags %s, active: %v (%v)", flags, active, err)
			}
		}
	})

	nodetest.Step(t, "only a readable primary group ends the wall", func() {
		b.withhold(secrecy{"paul", wholeEntry})
		b.check(b.synchronize())
		hidden := b.walled("paul")

		b.change("paul", "primaryGroupID", "513")
		b.withhold()
		b.check(b.synchronize())
		if !hidden || b.walled("paul") {
			t.Errorf("behind the wall while hidden: %v, after leaving: %v", hidden, b.walled("paul"))
		}
	})

	nodetest.Step(t, "the connection test tells hidden members from none", func() {
		b.withhold(secrecy{"trading", "member"})
		for _, memberOf := range []string{"", bankDNs("trading")} {
			b.change("theo", "memberOf", memberOf)
			report := b.do("directory.test", &directory.Query{}).(*operation.TestReport)
			if strings.Contains(report.Failures(), "cannot read member of cn=trading") != (memberOf != "") {
				t.Errorf("with memberOf %q: %+v", memberOf, report)
			}
		}
	})

	nodetest.Step(t, "a new user with an unknown state can use single sign-on", func() {
		b.withhold(secrecy{"una", "userAccountControl"})
		b.addUser("una")
		b.check(b.synchronize())
		b.check(part[ldapStatus](b.Node).ConfirmAccount("una@x.test"))
		if !b.account("una").Active() {
			t.Errorf("%+v", b.account("una"))
		}
	})

	nodetest.Step(t, "an unknown state is shown beside the stored one", func() {
		_ = b.logInDisabled("una") // it suspends her
		list := b.do("directory.suspended", &operation.None{}).(*directory.SuspendedList)
		if !slices.Contains(list.Suspended, directory.Suspended{User: "una@x.test", Status: "disabled", Unreadable: true}) {
			t.Errorf("%+v", list)
		}
	})

	nodetest.Step(t, "built-in and disabled accounts raise no alarm", func() {
		b.withhold(secrecy{"una", "userAccountControl"}, secrecy{"krbtgt", "userAccountControl"})
		b.addUser("krbtgt")
		b.change("krbtgt", "objectSid", "sid-\xf6\x01\x00\x00")
		b.commit(user.UpdateEntry("una@x.test", user.Update{IM: new(false)}))
		b.check(b.synchronize())
		if report := b.do("directory.poll", &directory.PollRequest{}).(*directory.AccountReport); report.Problem != "" {
			t.Error(report.Problem)
		}
	})

	nodetest.Step(t, "a hung poll names the server and the timeout", func() {
		b.hangs.Store(true)
		text := fault.Public(b.call("directory.poll", nil))
		if !strings.Contains(text, "ldaps://") || !strings.Contains(text, "ldap.timeout") {
			t.Error(text)
		}
	})
}

func TestLDAPLoginsWithoutPolling(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testLDAPLoginsWithoutPolling)
}

func testLDAPLoginsWithoutPolling(t *testing.T) {
	b := newBank(t)
	b.set("ldap.accounts_interval", "0s")
	b.set("ldap.make_accounts", "true")
	b.addUser("nina")
	for _, name := range []string{"tara", "tim", "dora", "paul", "nina"} { // the node caches these logins
		b.check(b.logIn(name))
	}

	b.change("theo", "objectGUID", "successor of theo")
	b.change("tara", "objectGUID", "successor of tara")
	b.withhold(secrecy{"tim", "objectGUID"}, secrecy{"nina", wholeEntry})
	b.commit(user.EraseEntry("nina@x.test"))
	for _, name := range []string{"theo", "tara", "tim", "nina"} {
		if b.logIn(name) == nil {
			t.Errorf("%s logs in", name)
		}
	}
	b.change("dora", "userAccountControl", "514")
	if b.logInDisabled("dora") == nil {
		t.Error("the disabled user logs in")
	}

	b.hangs.Store(true)
	b.check(b.logIn("paul"))
	b.hangs.Store(false)

	time.Sleep(6 * time.Minute)
	if !strings.Contains(b.directoryAlarms(), "directory-replaced") {
		t.Errorf("alarms: %s", b.directoryAlarms())
	}
}

func TestUnreadableIDs(t *testing.T) { nodetest.Run(t, testUnreadableIDs) }

func testUnreadableIDs(t *testing.T) {
	b := newBank(t)
	nodetest.Step(t, "nobody logs in to an account whose entry cannot be identified", func() {
		password := func(name string) error { return b.people.Check(t.Context(), jid.MustParse(name), labPassword) }
		singleSignOn := part[ldapStatus](b.Node).ConfirmAccount
		b.withhold(secrecy{"eve", "objectGUID"})
		if err := password("eve@x.test"); !fault.Is(err, fault.Unavailable) {
			t.Errorf("with a password: %v", err)
		}

		b.check(b.synchronize())
		if err := singleSignOn("eve@x.test"); !fault.Is(err, fault.Unavailable) {
			t.Errorf("without a password: %v", err)
		}
		b.check(singleSignOn("theo@x.test"))

		b.withhold()
		b.check(password("eve@x.test"))
		b.check(singleSignOn("eve@x.test"))
	})

	nodetest.Step(t, "a wall stays with a group that loses its ID", func() {
		groups := len(groupstate.All(b.State()))
		b.withhold(secrecy{"trading", "objectGUID"})
		b.addUser("nina")
		b.change("trading", "member", bankDNs("dora", "desk", "eve", "nina"))
		b.check(b.synchronize())
		time.Sleep(5 * time.Second)

		for _, name := range []string{"theo", "eve", "nina"} {
			m, _ := groupstate.MemberOf(b.State(), hex.EncodeToString([]byte("trading")), name+"@x.test")
			if !b.walled(name) || !m.Restricted {
				t.Errorf("%s is outside the wall, or has the group's rights: %+v", name, m)
			}
		}
		if all := groupstate.All(b.State()); len(all) != groups {
			t.Errorf("groups: %+v", all)
		}
		report := b.do("directory.test", &directory.Query{}).(*operation.TestReport)
		if !strings.Contains(report.Failures(), "objectGUID of cn=trading") || !strings.Contains(b.directoryAlarms(), "objectGUID") {
			t.Errorf("%+v, alarms: %s", report, b.directoryAlarms())
		}
	})

	nodetest.Step(t, "a wall stays with a group that gains its ID", func() {
		b.withhold(secrecy{"sales", "objectGUID"})
		b.addGroup("sales", 4, "dora")
		b.check(b.synchronize())
		b.apply(`walls: {deal: {side_a: ["group:sales"], side_b: ["ldap:research"]}}`)

		b.withhold()
		b.change("sales", "member", bankDNs("dora", "theo"))
		b.check(b.synchronize())
		if !b.walled("theo") {
			t.Error("the new member is outside the wall")
		}
	})
}

func TestRestoreOfRecreatedLDAPUser(t *testing.T) { nodetest.Run(t, testRestoreOfRecreatedLDAPUser) }

func testRestoreOfRecreatedLDAPUser(t *testing.T) {
	b := newBank(t)
	sender := b.sessionOf("bob", "desk")
	write := func(name string) {
		sender.Exchange("<message type='chat' to='"+name+"@x.test'><body>for "+name+"</body></message>", "")
		time.Sleep(time.Second)
	}

	write("theo")
	original := b.account("theo").ID()
	b.check(b.call("user.delete", map[string]any{"user": "theo@x.test"}))
	b.check(b.call("user.delete", map[string]any{"user": "tara@x.test"}))
	b.await("the accounts are not re-created", func() bool {
		return b.synchronize() == nil && b.account("theo").Active() && b.account("tara").Active()
	})

	b.check(b.call("user.restore", map[string]any{"user": "theo"}))
	b.sessionOf("theo", "desk").Exchange("<presence/>", "for theo")
	if b.account("theo").ID() != original || !b.walled("theo") {
		t.Errorf("restored: %+v, behind the wall: %v", b.account("theo"), b.walled("theo"))
	}

	write("tara")
	if err := b.call("user.restore", map[string]any{"user": "tara"}); !fault.Is(err, fault.Conflict) {
		t.Errorf("restoring over an account with a message: %v", err)
	}

	b.check(b.call("user.delete", map[string]any{"user": "eve@x.test"}))
	b.change("desk", "member", bankDNs("tara", "tim", "eve"))
	b.await("the account is not re-created", func() bool { return b.synchronize() == nil && b.account("eve").Active() })
	if err := b.call("user.restore", map[string]any{"user": "eve"}); !fault.Is(err, fault.Conflict) || !b.walled("eve") {
		t.Errorf("restoring over an account behind a new wall: %v", err)
	}
}

func TestConfigurationFileFollowsRenamedGroup(t *testing.T) {
	nodetest.Run(t, testConfigurationFileFollowsRenamedGroup)
}

func testConfigurationFileFollowsRenamedGroup(t *testing.T) {
	b := newBank(t)
	exportIsCurrent := func() {
		var export configfile.Export
		var diff struct{ Changes []any }
		ctx := operation.As(t.Context(), operation.Caller{Name: "local:0", Role: operation.Administrator})
		b.check(b.router.Executor().Call(ctx, "config.export", nil, &export))
		b.check(b.router.Executor().Call(ctx, "config.diff", map[string]any{"body": export}, &diff))
		if len(diff.Changes) > 0 {
			t.Errorf("a fresh export differs: %v", diff.Changes)
		}
	}

	b.addGroup("other", 4, "eve")
	for _, names := range [][2]string{{"trading", "markets"}, {"markets", "dealers"}} {
		file := strings.Replace(bankWall, "trading", names[0], 1) + "\ngroup_rights: {" + names[0] + ": {role: auditor}}"
		b.apply(fmt.Sprintf(file, "first"))
		b.change("trading", "cn", names[1])
		b.change("other", "cn", names[0])
		b.check(b.synchronize())

		for _, reason := range []string{"first", "second", "first"} {
			b.apply(fmt.Sprintf(file, reason))
			if !b.walled("theo") || b.walled("eve") {
				t.Errorf("renamed to %s, with the %s reason: the wall has moved", names[1], reason)
			}
			if other, _ := groupstate.Get(b.State(), hex.EncodeToString([]byte("other"))); other.Role != "" {
				t.Errorf("renamed to %s: the role has moved", names[1])
			}
		}
		exportIsCurrent()
	}

	b.apply(`walls: {deal: {side_a: ["group:dealers", "group:markets"], side_b: ["ldap:research"]}}`)
	if !b.walled("theo") || !b.walled("eve") {
		t.Error("the wall lacks one of the two groups")
	}

	b.apply(`group_rights: {dealers: {role: auditor}, markets: {role: reader}}`)
	if other, _ := groupstate.Get(b.State(), hex.EncodeToString([]byte("other"))); other.Role != operation.Reader {
		t.Errorf("the group that took the name: %+v", other)
	}
	exportIsCurrent()
}
