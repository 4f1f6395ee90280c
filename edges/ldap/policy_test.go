package ldap

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/outside"
	"muster/internal/testutil/loopback"
)

func (f *fake) change(fn func(*fake)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn(f)
}

// twoServers returns a directory that has served a login.
func twoServers(t *testing.T) (w *world, first, second *fake) {
	people := append(staff(), fakePerson{dn: "cn=team,dc=corp", attributes: map[string]string{"cn": "team", "member": aliceDN + "\ncn=eva,dc=child,dc=corp"}})
	first, one := newFake(t, valid(), people...)
	second, two := newFake(t, valid(), people...)
	w = newWorld(t, "ldap.authorities", one+two, "ldap.remember", "0s", "ldap.groups", "(cn=team)", "ldap.timeout", "1s",
		"ldap.servers", "ldap://127.0.0.1:"+first.port+",ldap://127.0.0.1:"+second.port)
	if _, err := w.check("alice", "wonder land"); err != nil {
		t.Fatal(err)
	}
	return w, first, second
}

func TestFailureClasses(t *testing.T) {
	t.Parallel()
	result := func(code int) func(*fake) { return func(f *fake) { f.result = code } }
	newPassword := func(f *fake) { f.people = append([]fakePerson{{dn: bindDN, password: "new"}}, f.people[1:]...) }
	for _, tt := range []struct {
		name          string
		first, second func(*fake)
		drop          bool
		code          fault.Code
		state         outside.State
	}{
		{"hung", func(f *fake) { f.mute = true }, nil, false, 0, outside.Degraded},
		{"pooled connections reset", func(*fake) {}, nil, true, 0, outside.Healthy},
		{"busy", result(ldap.LDAPResultBusy), nil, false, 0, outside.Degraded},
		{"unavailable", result(ldap.LDAPResultUnavailable), nil, true, 0, outside.Degraded},
		{"other", result(ldap.LDAPResultOther), nil, false, 0, outside.Degraded},
		{"search account unknown to one server", result(ldap.LDAPResultNoSuchObject), nil, true, 0, outside.Degraded},
		{"credentials rejected", newPassword, newPassword, true, fault.Unavailable, outside.Suspended},
		{"item refused", result(ldap.LDAPResultInsufficientAccessRights), nil, false, fault.Unavailable, outside.Healthy},
		{"no recent success", result(ldap.LDAPResultBusy), result(ldap.LDAPResultBusy), false, fault.Unavailable, outside.Stale},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			loopback.Simulate(t, func(t *testing.T) {
				w, first, second := twoServers(t)
				if first.change(tt.first); tt.second != nil {
					second.change(tt.second)
				}
				if tt.drop {
					first.drop()
				}
				if _, err := w.check(`o\27brien`, "x"); fault.CodeOf(err) != tt.code {
					t.Errorf("login: %v", err)
				}
				time.Sleep(5 * time.Minute)
				if s := w.system.Status(); s.State != tt.state {
					t.Errorf("status: %+v", s)
				}
			})
		})
	}
}

func TestRejectedAccountIsTriedOnce(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		w, first, second := twoServers(t)
		first.change(func(f *fake) { f.people, f.binds = staff()[1:], nil })
		second.change(func(f *fake) { f.people = staff()[1:] })
		first.drop()
		w.plan().servers[0].bound = time.Time{}
		expect := func(when string, want int) {
			t.Helper()
			if got := first.tried(bindDN) + second.tried(bindDN); got != want {
				t.Fatalf("%s: %d binds, want %d", when, got, want)
			}
		}
		var logins sync.WaitGroup
		for i := range 16 {
			logins.Go(func() { _, _ = w.check(fmt.Sprint("user", i), "x") })
		}
		logins.Wait()
		w.watch(t.Context())
		w.Examine(outside.AsRoutine(t.Context()), jid.JID{}, "")
		expect("a burst of logins, the watch and the Troubleshooter", 1)
		if a := w.alarms.Active(); len(a) != 1 || !strings.Contains(a[0].Reason, "muster secret set ldap") {
			t.Errorf("alarms: %+v", a)
		}
		w.Examine(t.Context(), jid.JID{}, "")
		expect("an administrator's test", 2)
		time.Sleep(outside.DefaultPause + time.Second)
		_, _ = w.check("alice", "wonder land")
		expect("after the pause", 3)

		w.set("ldap.user_dn", "uid={user},ou=people,dc=corp")
		if _, err := w.check("alice", "wonder land"); err != nil || w.system.Suspended() == nil {
			t.Errorf("a direct bind does not need the suspended search account: %v", err)
		}
		first.change(func(f *fake) { f.people = staff() })
		second.change(func(f *fake) { f.people = staff() })
		if w.Examine(t.Context(), jid.JID{}, ""); w.system.Suspended() != nil {
			t.Error("a successful test did not end the suspension")
		}
	})
}

func TestNewPasswordIsUsedAtOnce(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		w, _, _ := twoServers(t)
		w.o.Secret = func() (string, error) { return "wrong", nil }
		if _, err := w.check(`o\27brien`, "x"); !fault.Is(err, fault.Unavailable) || w.system.Suspended() == nil {
			t.Errorf("a pooled connection hides the wrong password: %v", err)
		}
	})
}

func TestReferredMemberIsSkipped(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		w, _, _ := twoServers(t)
		groups, err := w.ReadGroups(t.Context(), []string{"corp.test"}, true, func(int, int) {})
		if err != nil || len(groups) != 1 || len(groups[0].Members) != 1 || !strings.Contains(groups[0].Problem, "another domain") {
			t.Errorf("got %+v, %v", groups, err)
		}
		if s := w.system.Status(); s.State != outside.Healthy || !strings.Contains(s.LastRefusal, "cn=eva") {
			t.Errorf("status: %+v", s)
		}
	})
}
