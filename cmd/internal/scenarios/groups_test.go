package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/compliance/walls"
	blockingstate "muster/feature/contacts/blocking/state"
	"muster/feature/identity/groups"
	"muster/feature/identity/groups/state"
	roles "muster/feature/identity/roles/state"
	dutystate "muster/feature/messaging/duties/state"
	roomstate "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/operation"
	"muster/router"
)

func membersOf(jids ...jid.JID) (all []person.Member) {
	for _, j := range jids {
		all = append(all, person.Member{JID: j, Entry: person.EntryOf(j.Local)})
	}
	return all
}

func local(name string) jid.JID { return jid.MustParse(name + "@" + domain) }

// ldapGroup returns a group whose members are given as NAME or NESTED/NAME.
func ldapGroup(name string, members ...string) person.Group {
	g := person.Group{ID: "id-" + name, Name: name}
	for _, m := range members {
		path := strings.Split(m, "/")
		one := membersOf(local(path[len(path)-1]))[0]
		one.Path = path[:len(path)-1]
		g.Members = append(g.Members, one)
	}
	return g
}

// walledWorld has a wall between the LDAP groups trading and research.
func walledWorld(t *testing.T) (w *world, research person.Group) {
	w = newWorld(t)
	for _, name := range []string{"theo", "tara", "tim", "rita"} {
		w.must(user.CreateEntry(user.User{Name: local(name).String(), IM: true}))
	}
	research = ldapGroup("research", "rita")
	w.change("x", false, ldapGroup("trading", "theo", "europe/equities/tara", "europe/equities/tim", "tina"), research)
	w.do("wall.set", []string{"name=deal", "side_a=group:trading", "side_b=ldap:research"})
	time.Sleep(time.Minute)
	return w, research
}

// wantWall checks who is separated from rita, and the wall's problem.
func (w *world) wantWall(separated, problem string) {
	w.t.Helper()
	var got []string
	for _, name := range []string{"theo", "tara", "tim", "tina", "thea"} {
		if !w.living().router.May(local(name), router.Route, local("rita")) {
			got = append(got, name)
		}
	}
	status := w.do("wall.status", nil).(*walls.WallStatus)
	if strings.Join(got, " ") != separated || status.Failed != (problem != "") || !strings.Contains(fmt.Sprint(status.Problems), problem) {
		w.t.Errorf("separated: %v, want %s; problems: %v, want %q", got, separated, status.Problems, problem)
	}
}

func TestWallFailsClosed(t *testing.T) {
	partial := ldapGroup("trading", "theo", "tina")
	unreadable, emptied, unread := partial, partial, ldapGroup("trading")
	unreadable.Problem, emptied.Empty = "equities is not readable", []string{"equities"}
	outer := partial
	outer.Empty = []string{"europe"}
	unread.Unread, unread.Problem = true, "access denied"
	for name, tt := range map[string]struct {
		down    bool
		trading []person.Group
		problem string
	}{
		"LDAP is down":               {true, nil, "is away"},
		"a nested group is hidden":   {false, []person.Group{unreadable}, "not readable"},
		"a nested group looks empty": {false, []person.Group{emptied}, "equities has become empty"},
		"an outer group looks empty": {false, []person.Group{outer}, "europe has become empty"},
		"the group looks empty":      {false, []person.Group{ldapGroup("trading")}, "has become empty"},
		"the group is refused":       {false, []person.Group{unread}, "access denied"},
		"the group is deleted":       {false, nil, "deleted in LDAP"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, research := walledWorld(t)
				defer w.close()
				w.wantWall("theo tara tim tina", "") // tina has no account yet
				w.change("x", tt.down, append(tt.trading, research)...)
				w.wantWall("theo tara tim tina", tt.problem)
				w.change("x", false, ldapGroup("trading", "theo", "equities/tara"), research)
				if !tt.down && tt.problem != unread.Problem { // tim has become unconfirmed
					w.wantWall("theo tara tim tina", "have not returned")
					w.do("directory.sync", []string{"agree=true"})
					time.Sleep(time.Minute)
				}
				w.wantWall("theo tara", "")
			})
		})
	}
}

// TestWallSurvivesHeldRemovals: so many groups become empty or vanish that nothing is removed, and the wall's group is
// then only partly refilled.
func TestWallSurvivesHeldRemovals(t *testing.T) {
	for _, broken := range [][]person.Group{nil, {ldapGroup("trading")}} {
		synctest.Test(t, func(t *testing.T) {
			w, research := walledWorld(t)
			defer w.close()
			others := []person.Group{research}
			for i := range 8 {
				others = append(others, ldapGroup(fmt.Sprint("team", i), "theo", "tara", "tim"))
			}
			w.change("x", false, append(others, ldapGroup("trading", "theo", "tara", "tim"))...)

			w.change("x", false, append(broken, research)...)
			w.wantWall("theo tara tim", "None was removed")

			w.change("x", false, append(others, ldapGroup("trading", "theo"))...)
			w.wantWall("theo tara tim", "have not returned")
		})
	}
}

// TestDoubtOutlivesOtherProblems: an emptied group is refused before it is half refilled.
func TestDoubtOutlivesOtherProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		for _, name := range []string{"theo", "tara", "tim", "rita"} {
			w.addUser(name, false)
		}
		research := ldapGroup("research", "rita")
		others := []person.Group{research}
		for i := range 8 { // their loss holds all removals
			others = append(others, ldapGroup(fmt.Sprint("team", i), "theo", "tara", "tim"))
		}
		w.change("x", false, append(others, ldapGroup("trading", "theo", "tara", "tim"))...)
		w.do("wall.set", []string{"name=deal", "side_a=group:trading", "side_b=ldap:research"})

		refused := ldapGroup("trading")
		refused.Unread, refused.Problem = true, "access denied"
		w.change("x", false, research, ldapGroup("trading"))
		w.change("x", false, research, refused)
		w.change("x", false, append(others, ldapGroup("trading", "theo"))...)
		w.wantWall("theo tara tim", "have not returned")
	})
}

func TestUnconfirmedMemberHasNoRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, research := walledWorld(t)
		defer w.close()
		w.do("usergroup.set", []string{"group=trading", "role=auditor"})
		tara := local("tara").String()
		before, _ := user.Get(w.machine, tara)
		if role := roles.Get(w.machine, tara); role != operation.Auditor {
			t.Errorf("role %q", role)
		}
		w.change("x", false, ldapGroup("trading"), research)
		if after, _ := user.Get(w.machine, tara); roles.Get(w.machine, tara) != "" || after.Epochs == before.Epochs {
			t.Error("the role or its sessions outlast the membership")
		}
		w.do("directory.sync", []string{"agree=true"})
		time.Sleep(time.Minute)
		w.wantWall("", "a side has no members")
	})
}

// TestWallSurvivesARename: LDAP and the account get the new name at different times, in either order.
func TestWallSurvivesARename(t *testing.T) {
	for _, ldapFirst := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w, research := walledWorld(t)
			defer w.close()
			renamed := ldapGroup("trading", "theo", "tara")
			w.change("x", false, renamed, research)
			if ldapFirst {
				renamed = ldapGroup("trading", "theo", "tara")
				renamed.Members[0].JID = local("thea")
				w.change("x", false, renamed, research)
				w.wantWall("theo tara", "")
			}
			w.must(user.RenameEntry(local("theo").String(), local("thea").String()))
			w.change("x", false, renamed, research)
			if w.wantWall("tara thea", ""); !state.Grants(w.machine, "id-trading", local("thea").String()) {
				t.Error("the renamed user has lost the group's rights")
			}
		})
	}
}

func TestGroupsExplainThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := walledWorld(t)
		defer w.close()
		const path = "tara@example.com > equities > europe > trading"
		if got := w.do("wall.check", []string{"from=tara", "to=rita"}).(*walls.Reachability).Sides; len(got) != 2 || got[0] != (walls.Placement{JID: "tara@example.com", Side: "A", Party: "group:trading", Path: path}) {
			t.Errorf("wall.check: %+v", got)
		}
		if got := w.do("usergroup.of", []string{"user=tara"}).(*groups.Memberships).Members; len(got) != 1 || got[0].Path != path {
			t.Errorf("usergroup.of: %+v", got)
		}
		page := w.do("usergroup.members", []string{"group=Trading", "limit=1", "after=theo@example.com"}).(*groups.Memberships)
		if len(page.Members) != 1 || page.Next != "tim@example.com" {
			t.Errorf("usergroup.members: %+v", page)
		}
	})
}

func TestLargeGroupIsNoRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		var names []string
		for i := range 2100 {
			names = append(names, fmt.Sprint("p", i))
			w.must(user.CreateEntry(user.User{Name: local(names[i]).String(), IM: true}))
		}
		all, team := ldapGroup("all", names...), ldapGroup("team", names[:2]...)
		all.Rostered, team.Rostered = true, true
		w.change("x", false, all, team)
		team.Members = all.Members[1:]
		w.change("x", false, all, team)
		var got []string
		for _, g := range state.All(w.machine) {
			shown, _ := state.RosterOf(w.machine, g.ID)
			got = append(got, fmt.Sprint(g.Members, g.Oversized, shown.Members, state.Problem(w.machine, g)))
		}
		if want := "[2100 true [] 2099 true [p1@example.com]]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
		if n := groups.New(blockingstate.EachWallGroup, roomstate.EachGroup, dutystate.EachGroup).Compare(w.machine, state.LDAP, []person.Group{all, team}, false).Changes(); n != 0 {
			t.Errorf("an unchanged synchronization has %d changes", n)
		}
		for i := range all.Members[3:] {
			all.Members[3+i].Path = []string{"nested"}
		}
		w.change("x", false, all, team)
		if shown, _ := state.RosterOf(w.machine, all.ID); len(shown.Members) != 3 {
			t.Errorf("rosters show %d users of a large group with 3 direct members", len(shown.Members))
		}
	})
}

func TestHoldFollowsAGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.addUser("alice", false)
		w.addUser("bob", false)
		w.do("usergroup.add", []string{"group=Desk", "users=alice"})
		w.mustOfficer("hold", map[string]any{"name": "case", "group": "desk"}, nil)
		bob := local("bob").String()
		if _, err := w.Propose(t.Context(), state.Update{ID: "local:desk", Put: state.Plain(bob)}.Entry(), state.Update{ID: "local:desk", Remove: []string{bob}}.Entry()); err != nil {
			t.Fatal(err)
		}
		if held := compliance.Held(w.machine).Listed; len(held) != 2 {
			t.Errorf("held: %v", held)
		}
		if _, err := w.tryOperation("usergroup.delete", &groups.Name{Group: "desk"}); !fault.Is(err, fault.Conflict) {
			t.Errorf("deleting the group of a hold: %v", err)
		}
	})
}

func TestWallGroupHoldsNoRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		w.addUser("rita", false)
		w.do("wall.add-members", []string{"group=Desk", "users=rita@example.com"})
		if _, err := w.tryOperation("usergroup.set", &groups.Properties{Group: "wall:Desk", Role: "compliance"}); !fault.Is(err, fault.BadRequest) {
			t.Errorf("a role for a wall group: %v", err)
		}
	})
}

func TestRestoredUserGainsNothingFromANewGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.addUser("alice", false)
		alice := local("alice").String()
		w.must(config.SetEntry(user.DeletedRetention.Name(), "1h", 0))
		for _, name := range []string{"old", "same"} {
			w.do("usergroup.add", []string{"group=" + name, "users=alice"})
		}
		w.do("usergroup.set", []string{"group=same", "role=reader"})
		w.must(user.DeleteEntry(w.machine, alice))
		w.do("usergroup.delete", []string{"group=old"})
		w.do("usergroup.add", []string{"group=old"})
		w.do("usergroup.set", []string{"group=old", "role=compliance"})
		w.finishRenames()
		for _, purge := range user.Tombstones(w.machine, 1) {
			w.must(user.PurgedEntry(purge))
		}
		w.must(user.RestoreEntry(user.DeletedWith(w.machine, alice)[0].Alias, ""))
		if role := roles.Get(w.machine, alice); role != operation.Reader {
			t.Errorf("role %q", role)
		}
	})
}

func TestLocalAccountGetsNoRoleFromLDAP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, research := walledWorld(t)
		defer w.close()
		w.do("usergroup.set", []string{"group=trading", "role=compliance"})
		w.addUser("tina", false)
		impostor := local("tina").String()
		w.change("x", false, ldapGroup("trading", "theo", "tina"), research)
		if theo, tina := roles.Get(w.machine, local("theo").String()), roles.Get(w.machine, impostor); theo != operation.Compliance || tina != "" {
			t.Errorf("the LDAP user has the role %q, the local account %q", theo, tina)
		}
		if _, err := w.tryOperation("wall.add-members", &walls.Membership{Group: "Trading", Users: []string{impostor}}); !fault.Is(err, fault.Conflict) {
			t.Errorf("a wall group that would replace the wall's LDAP group: %v", err)
		}
	})
}

func TestHiddenGroupShortensNoRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.addUser("theo", false)
		w.addUser("ines", false)
		w.must(config.SetEntry("compliance.retention", "2400h", 0))
		w.change("x", false, ldapGroup("trading", "theo"), ldapGroup("interns", "ines"))
		w.mustOfficer("retain", map[string]any{"scope": "group", "name": "trading", "period": "1000d"}, nil)
		w.mustOfficer("retain", map[string]any{"scope": "group", "name": "interns", "period": "10d"}, nil)

		wantDays := func(name string, days time.Duration) {
			t.Helper()
			time.Sleep(time.Minute)
			policy := compliance.NewGuard(w.machine, w.messages, time.Now()).Policies()[0]
			if got := policy.Period([]string{local(name).String()}, time.Now()); got != days*24*time.Hour {
				t.Errorf("a new record of %s is retained for %v, want %d days", name, got, days)
			}
		}
		wantDays("ines", 10)

		w.change("x", false)
		wantDays("theo", 1000)
		wantDays("ines", 100)

		w.do("usergroup.remove", []string{"group=trading", "users=theo"})
		wantDays("theo", 100)
	})
}
