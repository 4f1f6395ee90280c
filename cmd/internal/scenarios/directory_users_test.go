package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/feature/identity/directory"
	"muster/feature/identity/groups"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/testutil/simnet"
)

func (d *company) Serves(domain string) bool { return d.Polls(domain) }

func (d *company) Polls(of string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.entries != nil && of == domain
}

func (d *company) ReadUsers(context.Context, []string) ([]person.Entry, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.partial {
		return nil, fault.New(fault.Unavailable, "directory.users", "", "size limit")
	}
	return slices.Clone(d.entries), nil
}

func (d *company) Accounts(_ context.Context, users []jid.JID) (map[jid.JID]person.Account, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	states := map[jid.JID]person.Account{}
	for _, who := range users {
		seen := person.Account{Exists: fact.No}
		if i := slices.IndexFunc(d.entries, func(e person.Entry) bool { return slices.Contains(e.JIDs, who) }); i >= 0 {
			seen = d.entries[i].Account
		}
		states[who] = seen
	}
	return states, nil
}

func activeAccount(id string) person.Account {
	return person.Account{ID: id, Exists: fact.Yes, Disabled: fact.No, Expired: fact.No}
}

func ldapEntry(id, name string) person.Entry {
	return person.Entry{Account: activeAccount(id), DN: "uid=" + name, Name: "User " + id, JIDs: []jid.JID{jid.MustParse(name + "@" + domain)}}
}

func ldapEntries(n int) (all []person.Entry) {
	for i := range n {
		all = append(all, ldapEntry(fmt.Sprint(i), fmt.Sprint("p", i)))
	}
	return all
}

// setLDAPUsers replaces the LDAP entries and waits for a poll.
func (w *world) setLDAPUsers(entries ...person.Entry) {
	w.company.mu.Lock()
	w.company.entries = append([]person.Entry{}, entries...)
	w.company.mu.Unlock()
	for range 24 {
		time.Sleep(5 * time.Second)
		for _, pending := range user.PendingRenames(w.machine) { // the fixture has no message log leader
			w.must(user.RenamedEntry(pending))
		}
	}
	w.settle()
}

func (w *world) wantAnswer(want, operation string, fields ...string) {
	w.t.Helper()
	if got := fmt.Sprint(w.do(operation, fields)); !strings.Contains(got, want) {
		w.t.Errorf("%s: %s, want %q", operation, got, want)
	}
}

func (w *world) wantSuspended(want int) {
	w.t.Helper()
	if got := w.do("directory.suspended", nil).(*directory.SuspendedList).Suspended; len(got) != want {
		w.t.Errorf("suspended: %v, want %d", got, want)
	}
}

func TestLDAPUserSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		defer w.close()
		account := func(name string) user.User { u, _ := user.Get(w.machine, name+"@"+domain); return u }
		w.must(user.CreateEntry(user.User{Name: "local@" + domain, IM: true,
			SHA256: user.Verifier{Iterations: 4096, Salt: make([]byte, 8), StoredKey: make([]byte, 32), ServerKey: make([]byte, 32)}}))
		w.must(user.RemoteEntry("remote@"+domain, "sip"))
		all := append(ldapEntries(6), ldapEntry("a", "twin"), ldapEntry("b", "twin"), ldapEntry("c", "local"), ldapEntry("d", "remote"))
		all[5].Disabled = fact.Yes
		w.setLDAPUsers(all...)
		w.wantAnswer("To create: 5, update: 0, rename: 0, suspend: 0, reactivate: 0, skip: 3", "directory.preview")
		w.wantAnswer("created: 5, updated: 0, renamed: 0, skipped: 3", "directory.sync-users")
		w.do("roster.group-add", []string{"group=Team", "users=p0@" + domain, "users=p2@" + domain})

		w.must(config.SetEntry("ldap.users_interval", "1m", 0))
		w.settle()
		w.noProbes.Store(true)
		before := w.machine.Applied()
		if w.setLDAPUsers(all...); w.machine.Applied() != before {
			t.Error("an unchanged run wrote to the log")
		}

		// A swap, a new user with a name that was just vacated, and a rename to a JID that is taken. The poll notices them.
		w.must(config.SetEntry("ldap.users_interval", "24h", 0))
		all[0], all[1], all[2], all[5], all[3] = ldapEntry("0", "p1"), ldapEntry("1", "p0"), ldapEntry("2", "married"), ldapEntry("new", "p2"), ldapEntry("3", "local")
		all[4].Name = "New\nName"
		w.setLDAPUsers(all[:6]...)
		for name, id := range map[string]string{"p1": "0", "p0": "1", "married": "2", "p2": "new", "local": ""} {
			if u := account(name); u.Directory.ID != id || !u.Active() {
				t.Errorf("%s is %+v, want the entry %q", name, u, id)
			}
		}
		if account("p4").DisplayName != "New Name" || account("local").DisplayName != "" {
			t.Errorf("display names: %+v, %+v", account("p4"), account("local"))
		}
		w.wantAnswer("[married@"+domain+" p1@"+domain+"]", "roster.groups", "group=team")
		w.wantAnswer("is taken", "directory.users")
		w.wantSuspended(1)

		// A re-created entry does not inherit the account, even while users cannot be listed.
		w.company.mu.Lock()
		w.company.partial = true
		w.company.mu.Unlock()
		all[4].ID = "another"
		w.setLDAPUsers(all[:6]...)
		w.wantSuspended(2)
		w.wantAnswer("failed: size limit", "directory.users")
	})
}

func TestLDAPDeletionGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		defer w.close()
		all := ldapEntries(40)
		w.must(config.SetEntry("ldap.users_interval", "1h", 0))
		w.setLDAPUsers(all...)
		w.setLDAPUsers()
		w.wantSuspended(0)
		w.wantAnswer("missing from LDAP: 40", "directory.preview")
		w.setLDAPUsers(all[5:]...)
		w.wantSuspended(5)
		w.setLDAPUsers(all[10:]...) // few, but too many within the window
		w.must(config.SetEntry("ldap.deletion_window", "1m", 0))
		w.die(1)
		w.down(1)
		w.setLDAPUsers(all[10:]...)
		w.wantSuspended(5)
		w.wantAnswer("missing from LDAP: 5", "directory.users")
		w.do("directory.sync-users", []string{"confirm=true"})
		w.wantSuspended(10)
		w.setLDAPUsers(all...)
		w.wantSuspended(0)

		w.must(config.SetEntry("ldap.users_interval", "0s", 0)) // polling alone
		for _, tt := range [][2]int{{9, 0}, {8, 8}, {14, 14}} {
			w.setLDAPUsers(all[tt[0]:]...)
			w.wantSuspended(tt[1])
		}
		for i := range all {
			all[i].Disabled = fact.Yes
		}
		w.setLDAPUsers(all...)
		w.wantSuspended(40)
	})
}

func TestLocalRosterGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		var users []jid.JID
		for _, name := range []string{"a", "b", "c"} {
			w.addUser(name, false)
			users = append(users, jid.MustParse(name+"@"+domain))
			w.do("roster.group-add", []string{"group=Sales", "users=" + name + "@" + domain})
		}
		contacts := func(want int) {
			t.Helper()
			if got := roster.Items(w.machine, users[0]); len(got) != want || want > 0 && (got[0].Sub != roster.Both || got[0].Groups[0] != "Sales") {
				t.Errorf("roster: %+v, want %d contacts", got, want)
			}
		}
		w.change("x", false, person.Group{ID: "1", Name: "Staff", Rostered: true, Members: membersOf(users[1:]...)})
		for name, code := range map[string]fault.Code{"staff": fault.Conflict, " ": fault.BadRequest, "a\x00": fault.BadRequest, "New": fault.NotFound} {
			if _, err := w.tryOperation("roster.group-add", &groups.NewMembers{Group: name, Users: []string{"nobody@" + domain}}); !fault.Is(err, code) {
				t.Errorf("%q: %v, want %v", name, err, code)
			}
		}
		w.change("", false) // deletes the LDAP groups only
		contacts(2)
		w.do("roster.group-remove", []string{"group=SALES", "users=b@" + domain})
		contacts(1)
		w.do("roster.group-delete", []string{"group=sales"})
		contacts(0)
	})
}

func TestRosterGroupInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		w.addUser("ann", false)
		w.do("roster.group-add", []string{"group=Sales", "users=" + at("ann")})
		refused := func(reason string) {
			t.Helper()
			for name, in := range map[string]map[string]any{
				"roster.group-delete": {"group": "sales"},
				"roster.group-remove": {"group": "sales", "users": []string{at("ann")}},
			} {
				if err := w.call(name, in, nil); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), reason) {
					t.Errorf("%s: %v, want a conflict with %q", name, err, reason)
				}
			}
		}
		w.do("wall.set", []string{"name=Merger", "side_a=domain:other.example", "side_b=ldap:Sales"})
		refused("Merger")
		w.do("wall.delete", []string{"name=Merger"})
		w.mustOfficer("retain", map[string]any{"scope": "group", "name": "Sales", "period": "7y"}, nil)
		refused("retention rule")
		w.mustOfficer("retain", map[string]any{"scope": "group", "name": "Sales", "period": "default"}, nil)
		w.wantAnswer("is deleted", "roster.group-delete", "group=Sales")
	})
}

func TestLDAPRenameOfMovedUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		a, b := newCluster(t, 1, onPeerNetwork(t, network, "a")), newCluster(t, 1, onPeerNetwork(t, network, "b"))
		defer a.close()
		defer b.close()
		b.addUser("pat", false)
		b.startRecording(false) // raises the version of the message log
		b.must(config.SetEntry("peering.accept_moves_from", "a", 0))
		b.must(config.SetEntry("ldap.accounts_interval", "24h", 0))
		pairWorlds(t, a, b, "pat")
		a.must(config.SetEntry("ldap.users_interval", "1m", 0))
		a.setLDAPUsers(ldapEntry("1", "dan"))
		b.setLDAPUsers(ldapEntry("1", "dan"))
		if err := a.call("user.move", map[string]any{"users": []string{at("dan")}, "to": "b"}, nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)

		entries := []person.Entry{ldapEntry("1", "daniel"), ldapEntry("2", "eve")}
		network.Cut(peerHost(1, "a"), peerHost(1, "b"))
		time.Sleep(time.Minute)
		a.setLDAPUsers(entries...)
		if err := a.call("directory.sync-users", nil, nil); err == nil || !strings.Contains(err.Error(), "until peer b confirms") {
			t.Errorf("while the peer is unreachable: %v", err)
		}
		network.HealAll()
		a.setLDAPUsers(entries...)
		a.wantAnswer(at("dan")+" on peer b", "directory.preview")
		if user.Exists(a.machine, at("daniel")) || !user.Exists(a.machine, at("eve")) {
			t.Error("the source must create eve only")
		}
		b.must(config.SetEntry("ldap.users_interval", "1m", 0))
		b.setLDAPUsers(entries...)
		if u, _ := user.Get(b.machine, at("daniel")); !u.Active() || user.Exists(b.machine, at("dan")) {
			t.Errorf("the peer did not rename the account: %v", b.do("directory.users", nil))
		}
	})
}

func TestLDAPWithdrawsOnlyItsOwnEmailAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		want := func(name, shown, login string) {
			t.Helper()
			if u, _ := user.Get(w.machine, name+"@"+domain); u.Email != shown || u.LoginEmail() != login {
				t.Errorf("%s has %q and logs in with %q, want %q and %q", name, u.Email, u.LoginEmail(), shown, login)
			}
		}
		sync := func(email string) {
			all := ldapEntries(2)
			all[0].Email = email
			w.setLDAPUsers(all...)
			w.do("directory.sync-users", nil)
		}
		sync("a@mail.test")
		w.must(user.UpdateEntry("p1@"+domain, user.Update{Email: new("b@mail.test")}))
		sync("")
		want("p0", "a@mail.test", "")
		want("p1", "b@mail.test", "b@mail.test")
		sync("a@mail.test")
		want("p0", "a@mail.test", "a@mail.test")
	})
}
