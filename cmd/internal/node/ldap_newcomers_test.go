package node

import (
	"encoding/hex"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	groupstate "muster/feature/identity/groups/state"
	"muster/feature/operations/migration"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
	"muster/router"
)

func (b *bank) create(name string) error {
	return b.call("user.create", map[string]any{"body": []any{map[string]any{"jid": name + "@x.test", "directory": true}}})
}

func (b *bank) register(name string) error {
	return b.newRegistrar().Register(b.t.Context(), jid.MustParse(name+"@x.test"), "her own password", "")
}

func (b *bank) export(name string) string {
	var exported migration.Part
	admin := operation.As(b.t.Context(), operation.Caller{Name: "local:0", Role: operation.Administrator})
	b.check(b.router.Executor().Call(admin, "user.export", migration.Place{User: name + "@x.test"}, &exported))
	return exported.XML
}

func TestLDAPNameCannotBeRegistered(t *testing.T) { nodetest.Run(t, testLDAPNameCannotBeRegistered) }

func testLDAPNameCannotBeRegistered(t *testing.T) {
	b := newBank(t)
	b.set("register.enabled", "true")
	b.addUser("nina")
	b.commit(user.DeleteEntry(b.State(), "theo@x.test"))

	for _, name := range []string{"nina", "theo"} {
		if err := b.register(name); !fault.Is(err, fault.Conflict) || b.account(name).Active() {
			t.Errorf("%s: %v", name, err)
		}
	}
	b.check(b.register("guest"))

	b.hangs.Store(true)
	if err := b.register("nina"); !fault.Is(err, fault.Unavailable) || b.account("nina").Active() {
		t.Errorf("while LDAP hangs: %v", err)
	}
}

func TestRegistrationsCauseFewSearches(t *testing.T) {
	nodetest.Run(t, testRegistrationsCauseFewSearches)
}

func testRegistrationsCauseFewSearches(t *testing.T) {
	b := newBank(t)
	b.set("register.enabled", "true")
	b.addUser("nina")
	registrar := b.newRegistrar()

	refusals := map[fault.Code]int{}
	for range 20 {
		err := registrar.Register(t.Context(), jid.MustParse("nina@x.test"), "her own password", "192.0.2.1")
		refusals[fault.CodeOf(err)]++
	}
	if refusals[fault.Conflict] != 5 || refusals[fault.Overloaded] != 15 {
		t.Errorf("refusals: %v", refusals)
	}
}

func TestNewAccountsStartBehindUnknownWalls(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testNewAccountsStartBehindUnknownWalls)
}

func testNewAccountsStartBehindUnknownWalls(t *testing.T) {
	b := newBank(t)
	b.set("ldap.make_accounts", "true")
	b.set("register.enabled", "true")
	paths := map[string]func(name string) error{
		"login":    b.logIn,
		"create":   b.create,
		"sync":     func(string) error { return b.call("directory.sync-users", nil) },
		"import":   func(name string) error { return b.call("user.import", map[string]any{"user": name + "@x.test"}) },
		"register": b.register,
	}

	for cause, damage := range map[string]func(){
		"hidden":           func() { b.withhold(secrecy{"trading", wholeEntry}) },
		"failing":          func() { b.withhold(secrecy{"trading", laterPages}) },
		"truncated":        func() { b.withhold(secrecy{"trading", laterRange}) },
		"nested-hidden":    func() { b.withhold(secrecy{"desk", wholeEntry}) },
		"nested-truncated": func() { b.withhold(secrecy{"desk", laterRange}) },
		"nested-emptied":   func() { b.withhold(secrecy{"desk", "member"}) },
		"renamed": func() {
			b.withhold(secrecy{"trading", "objectGUID"})
			b.change("trading", "cn", "markets")
		},
		"refilled": func() {
			b.change("trading", "member", "")
			b.check(b.synchronize())
			b.change("trading", "member", bankDNs("theo"))
		},
	} {
		expect := func(when string, walled bool, name string) {
			if !b.account(name).Active() || b.walled(name) != walled {
				t.Errorf("%s, %s: active: %v, behind the wall: %v", name, when, b.account(name).Active(), b.walled(name))
			}
		}

		damage()
		for path, create := range paths {
			if path != "register" {
				b.addUser(cause + path)
			}
			b.check(create(cause + path))
			time.Sleep(time.Millisecond)
			expect("at first", true, cause+path)
		}
		b.check(b.synchronize())
		for path := range paths {
			expect("after a synchronization", true, cause+path)
		}

		b.withhold()
		b.addGroup("trading", 1, "theo", "dora", "desk")
		b.check(b.synchronize())
		for path := range paths {
			expect("after the repair", false, cause+path)
		}
		time.Sleep(10 * time.Second)
	}
}

func TestPresumedMemberGainsNothing(t *testing.T) { nodetest.Run(t, testPresumedMemberGainsNothing) }

func testPresumedMemberGainsNothing(t *testing.T) {
	b := newBank(t)
	trading := hex.EncodeToString([]byte("trading"))
	b.apply(`walls: {deal: {side_a: ["group:trading"], side_b: ["domain:x.test"]}}`)
	b.check(b.call("compliance.hold", map[string]any{"name": "case", "group": "trading"}))
	governed := func() (retained, held bool) {
		return slices.Contains(groupstate.Users(b.State(), trading), "nina@x.test"), slices.Contains(compliance.Holds(b.State())[0].JIDs, "nina@x.test")
	}
	reachesTraders := func() bool {
		return b.router.May(jid.MustParse("nina@x.test"), router.Route, jid.MustParse("theo@x.test"))
	}

	b.hangs.Store(true)
	b.check(b.create("nina"))
	time.Sleep(time.Second)
	if retained, held := governed(); retained || held || reachesTraders() || !b.walled("nina") || !b.account("nina").Active() {
		t.Errorf("presumed: retained %v, held %v, reaches traders %v, walled %v", retained, held, reachesTraders(), b.walled("nina"))
	}

	b.addUser("nina")
	b.change("desk", "member", bankDNs("tara", "tim", "nina"))
	b.hangs.Store(false)
	time.Sleep(time.Minute)
	if retained, held := governed(); !retained || !held || !reachesTraders() {
		t.Errorf("listed: retained %v, held %v, reaches traders %v", retained, held, reachesTraders())
	}
}

func TestImportKeepsMemberPresumed(t *testing.T) { nodetest.Run(t, testImportKeepsMemberPresumed) }

func testImportKeepsMemberPresumed(t *testing.T) {
	b := newBank(t)
	b.withhold(secrecy{"trading", wholeEntry})
	b.check(b.create("nina"))

	exported := b.export("nina")
	b.check(b.call("user.import", map[string]any{"user": "eve@x.test", "xml": exported}))

	if m, _ := groupstate.MemberOf(b.State(), hex.EncodeToString([]byte("trading")), "eve@x.test"); !m.Presumed() {
		t.Errorf("after an import of %s: %+v", exported, m)
	}
}

func TestFirstLoginsShareReadings(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testFirstLoginsShareReadings)
}

func testFirstLoginsShareReadings(t *testing.T) {
	const users, groupSearches = 1000, 60
	b := newBank(t)
	b.set("ldap.make_accounts", "true")
	for i := range users {
		b.addUser(fmt.Sprint("new", i))
	}
	b.change("desk", "member", bankDNs("tara", "tim", "new0"))

	b.searches.Store(0)
	var logins sync.WaitGroup
	for i := range users {
		logins.Go(func() {
			time.Sleep(time.Duration(i) * time.Millisecond)
			if err := b.logIn(fmt.Sprint("new", i)); err != nil {
				t.Error(err)
			}
		})
	}
	logins.Wait()

	t.Log("searches:", b.searches.Load())
	if b.searches.Load() > users+groupSearches || !b.walled("new0") || b.walled("new1") {
		t.Errorf("behind the wall: the member %v, another user %v", b.walled("new0"), b.walled("new1"))
	}
}

func TestCUCMAccountsStartBehindLDAPWalls(t *testing.T) {
	nodetest.Run(t, testCUCMAccountsStartBehindLDAPWalls)
}

func testCUCMAccountsStartBehindLDAPWalls(t *testing.T) {
	b := newBank(t)
	b.commit(user.DeleteEntry(b.State(), labUser.String()))
	b.withhold(secrecy{"trading", wholeEntry})

	b.startCUCM()
	if !b.account("lea").Active() || !b.walled("lea") {
		t.Errorf("active: %v, behind the wall: %v", b.account("lea").Active(), b.walled("lea"))
	}
}
