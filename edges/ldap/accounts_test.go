package ldap

import (
	"maps"
	"slices"
	"testing"
	"time"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/testutil/loopback"
)

func reports(a person.Account, d user.Directory) bool {
	if d.Status == user.DirectoryMissing {
		return a.Exists == fact.No
	}
	return a.Blocked() == fact.Of(d.Status == user.DirectoryDisabled) && a.PasswordSet == d.PasswordSet && a.Unread == nil
}

func TestAccounts(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		people := staff()
		address := func(name string) jid.JID { return jid.MustParse(name + "@corp.test") }
		want := map[jid.JID]user.Directory{address("alice"): {}, address("nobody"): {Status: user.DirectoryMissing}, address("a*"): {Status: user.DirectoryMissing}}
		disabled := user.Directory{Status: user.DirectoryDisabled}
		for _, tt := range []struct {
			name, attribute, value string
			want                   user.Directory
		}{
			{"disabled", "userAccountControl", "66050", disabled},
			{"expired", "accountExpires", "120000000000000000", disabled}, // 1981; virtual time starts in 2000
			{"unlimited", "accountExpires", "0", user.Directory{}},
			{"locked", "pwdAccountLockedTime", "000001010000Z", disabled},
			{"lockout", "pwdAccountLockedTime", "20260101000000Z", user.Directory{}},
			{"inactivated", "nsAccountLock", "TRUE", disabled},
			{"lds", ldsDisabled, "TRUE", disabled},
			{"windows", "pwdLastSet", "116444736600000000", user.Directory{PasswordSet: 60}},
			{"reset", "pwdLastSet", "0", user.Directory{PasswordSet: user.MustChangePassword}},
			{"ppolicy", "pwdChangedTime", "19700101000100Z", user.Directory{PasswordSet: 60}},
			{"garbage", "pwdChangedTime", "Z", user.Directory{}},
		} {
			people = append(people, fakePerson{dn: "uid=" + tt.name, attributes: map[string]string{"uid": tt.name, tt.attribute: tt.value}})
			want[address(tt.name)] = tt.want
		}
		f, authority := newFake(t, valid(), people...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		users := append(slices.Collect(maps.Keys(want)), address("twin"))
		for _, sizeLimit := range []int{0, 3} {
			f.mu.Lock()
			f.most = sizeLimit
			f.mu.Unlock()
			got, err := w.Accounts(t.Context(), users)
			if got[address("twin")].Exists != fact.Unknown {
				t.Errorf("an ambiguous name: %+v", got[address("twin")])
			}
			delete(got, address("twin"))
			if err != nil || !maps.EqualFunc(got, want, reports) {
				t.Errorf("size limit %d: %v, %v", sizeLimit, got, err)
			}
		}
		f.silence(true)
		w.set("ldap.timeout", "100ms")
		if got, err := w.Accounts(t.Context(), users); !fault.Is(err, fault.Unavailable) {
			t.Errorf("unresponsive server: %v, %v", got, err)
		}
	})
}

// TestSearchAccountBindsAgain: Active Directory grants the rights of a new group membership only to a new bind.
func TestSearchAccountBindsAgain(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), staff()...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		poll := func(binds int) {
			t.Helper()
			_, err := w.Accounts(t.Context(), []jid.JID{jid.MustParse("alice@corp.test")})
			if err != nil || f.tried(bindDN) != binds {
				t.Fatalf("%d binds, want %d: %v", f.tried(bindDN), binds, err)
			}
		}

		for _, binds := range []int{1, 1, 2} {
			time.Sleep(bindLifetime * 2 / 3)
			poll(binds)
		}

		w.Reconnect()
		poll(3)
	})
}

// TestADLDS: only Active Directory proper has userAccountControl, so only there does its absence hide the state.
func TestADLDS(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		ann := jid.MustParse("ann@corp.test")
		for capability, blocked := range map[string]fact.Fact{ldsCapability: fact.No, "1.2.840.113556.1.4.800": fact.Unknown} {
			rootDSE := fakePerson{attributes: map[string]string{"objectClass": "top", "supportedCapabilities": capability}}
			entry := fakePerson{dn: "uid=ann", attributes: map[string]string{"uid": "ann"}}
			f, authority := newFake(t, valid(), append(staff(), rootDSE, entry)...)
			w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port,
				"ldap.kind", "active-directory", "ldap.filter", "(uid={user})")

			got, err := w.Accounts(t.Context(), []jid.JID{ann})
			if err != nil || got[ann].Exists != fact.Yes || got[ann].Blocked() != blocked {
				t.Errorf("with the capability %s: %+v, %v", capability, got[ann], err)
			}
		}
	})
}

func TestDirectoryURIScheme(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		ann, bo := jid.MustParse("ann@corp.test"), jid.MustParse("bo@corp.test")
		f, authority := newFake(t, valid(), append(staff(), fakePerson{dn: "uid=bo", attributes: map[string]string{"uid": "bo"}},
			fakePerson{dn: "uid=ann", password: "secret", attributes: map[string]string{"uid": "ann", "mail": "Ann.Lee@mail.test", sipAttribute: "sip:alee@sip.test"}})...)
		for attribute, uri := range map[string]jid.JID{"mail": jid.MustParse("ann.lee@mail.test"), sipAttribute: jid.MustParse("alee@sip.test")} {
			w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, "ldap.uri_attribute", attribute)
			if got, err := w.Readdress(t.Context(), []jid.JID{ann, bo}, user.SchemeDirectoryURI, ""); err != nil || !maps.Equal(got, map[jid.JID]jid.JID{ann: uri}) {
				t.Errorf("to %s: %v, %v", attribute, got, err)
			}
			w.set(user.Scheme.Name(), user.SchemeDirectoryURI)
			if _, err := w.Check(t.Context(), uri, "secret"); err != nil {
				t.Errorf("login as %s: %v", uri, err)
			}
			if _, err := w.Check(t.Context(), ann, "secret"); err == nil {
				t.Error("the user ID still logs in")
			}
			if got, err := w.Readdress(t.Context(), []jid.JID{uri}, user.SchemeUserID, ann.Domain); err != nil || got[uri] != ann {
				t.Errorf("back from %s: %v, %v", attribute, got, err)
			}
		}
	})
}
