package cucm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	bots "muster/feature/identity/bots/state"
	"muster/feature/identity/cucm/state"
	move "muster/feature/peering/move/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// newestTrial is newTrial at the newest cluster version.
func newestTrial(t *testing.T) *trial {
	m := state.Module()
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(m)), m, move.Module(), bots.Module(nil))
	r.Must(cluster.InitEntry(cluster.Init{ID: "c1", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}), config.AddDomainEntry("x.test"))
	return &trial{t: t, rig: r, people: map[string]Person{}}
}

func TestChangedUserIDs(t *testing.T) {
	for name, c := range map[string]struct {
		ids     string // the new user IDs of a, b and c, and of a new user
		want    string // their accounts
		refused int
	}{
		"one":                       {"x b c", "x b c", 0},
		"letter case":               {"A b c", "a b c", 0},
		"chain":                     {"b c d", "b c d", 0},
		"swap":                      {"b a c", "b a c", 0},
		"cycle of three":            {"b c a", "b c a", 0},
		"a new user takes the name": {"x b c a", "x b c a", 0},
		"a local account has it":    {"local b c", "a b c", 1},
		"two want one JID":          {"x X c", "x b c", 1},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newestTrial(t)
			tr.rig.Must(user.CreateEntry(user.User{Name: "local@x.test"}))
			uuids := []string{"a", "b", "c", "new"}
			for _, id := range uuids[:3] {
				tr.has(id)
			}
			tr.sync()
			for i, id := range strings.Fields(c.ids) {
				tr.has(id, uuids[i])
			}
			for wave := 0; len(tr.decide().renames) > 0; wave++ {
				if wave > 5 {
					t.Fatalf("renames never end: %v", tr.decide().renames)
				}
				for _, r := range tr.decide().renames {
					index := tr.rig.Must(user.RenameEntry(r.From, r.To)).Index
					if _, did := tr.sync(); strings.Contains(" "+did, " -") || strings.Contains(did, "+") {
						t.Errorf("while a rename is pending, the synchronization does %q", did)
					}
					tr.rig.Must(user.RenamedEntry(user.Rename{From: r.From, Index: index}))
				}
			}
			pl, _ := tr.sync()
			for i, local := range strings.Fields(c.want) {
				if p, _ := state.Get(tr.rig.M, local+"@x.test"); p.UUID != uuids[i] || !tr.user(local).IM {
					t.Errorf("%s belongs to %+v, want %s", local, p, uuids[i])
				}
			}
			if len(pl.refused) != c.refused || user.Count(tr.rig.M) != 1+len(strings.Fields(c.want)) {
				t.Errorf("%d users, refusals %v", user.Count(tr.rig.M), pl.refused)
			}
		})
	}
}

func TestDirectoryURIScheme(t *testing.T) {
	tr := newestTrial(t)
	tr.rig.Must(config.SetEntry(user.Scheme.Name(), user.SchemeDirectoryURI, 0), config.AddDomainEntry("corp.test"))
	setURI := func(id, uri string) {
		tr.has(id)
		p := tr.people[id]
		p.URI = uri
		tr.people[id] = p
	}
	setURI("a", "sip:Ann.Lee@Corp.test")
	setURI("b", "")
	if pl := tr.want("+ann.lee@corp.test"); len(pl.refused) != 1 || !strings.Contains(pl.refused[0].Why, "directory URI") {
		t.Errorf("a user without a directory URI: %v", pl.refused)
	}
	setURI("a", "")
	tr.want("=ann.lee@corp.test") // keeps the account
	setURI("a", "ann.lee@x.test")
	if got := tr.decide().renames; !slices.Equal(got, []rename{{From: "ann.lee@corp.test", To: "ann.lee@x.test"}}) {
		t.Errorf("a new domain in the directory URI: %v", got)
	}
}

func TestMovedUserIsNotCreatedAgain(t *testing.T) {
	const name = "a@x.test"
	tr := newestTrial(t)
	tr.has("a")
	tr.want("+a")
	enter := func(phase uint32) {
		tr.rig.Must(move.UpdateEntry(move.Active(tr.rig.M, name), func(m *move.Move) { m.Phase = phase }))
	}
	tr.rig.Must(move.StartEntry(1, name, "p1", "north", false))
	enter(move.Copying)
	enter(move.Switching)
	tr.rig.Must(user.DepartEntry(user.User{Name: name}), user.RemoteEntry(name, "peer"))
	tr.want("")
	enter(move.Done)
	if pl := tr.want(""); len(pl.refused) != 1 || !strings.Contains(pl.refused[0].Why, "Home Cluster") {
		t.Errorf("refusals: %v", pl.refused)
	}
	tr.rig.Must(user.RemoteEntry(name, "")) // deleted on the peer
	tr.want("+a")
}

func TestLossesAddUpWithinTheWindow(t *testing.T) {
	tr := newestTrial(t)
	for i := range 50 {
		tr.has(fmt.Sprint("u", i))
	}
	tr.sync()
	var held []bool
	for i := range 15 {
		if delete(tr.people, fmt.Sprint("u", i)); i%5 < 4 {
			continue
		}
		_, tooMany := tr.decide().lost(tr.rig.M, "", time.Time{})
		if held = append(held, tooMany); !tooMany {
			tr.sync()
		}
	}
	if !slices.Equal(held, []bool{false, false, true}) {
		t.Errorf("three times 10 %%: held %v", held)
	}
	later := fsmtest.Start.Add(48 * time.Hour)
	if _, tooMany := tr.decide().lost(tr.rig.M, "", later); tooMany {
		t.Error("losses before the window count")
	}
	tr.rig.Must(state.StatusEntry(state.Status{Losses: 5}))
	if _, tooMany := tr.decide().lost(tr.rig.M, "", later); !tooMany {
		t.Error("held losses are released when the window passes")
	}

	said, _ := state.Get(tr.rig.M, "u10@x.test")
	said.Gone, said.Confirmed = "removed", true
	tr.rig.Must(state.PeopleEntry([]string{"u10@x.test"}, map[string]state.Person{"u10@x.test": said}), state.StatusEntry(state.Status{}))
	if losses, tooMany := tr.decide().lost(tr.rig.M, "", time.Time{}); tooMany || len(losses) != 4 {
		t.Errorf("after a confirmation, %d losses are held: %v", len(losses), tooMany)
	}
}

func TestGroupsFollowCUCM(t *testing.T) {
	tr := newestTrial(t)
	for _, name := range []string{"n2", "n3"} {
		token := cluster.HashToken([]byte(name))
		tr.rig.Must(cluster.TokenEntry(token, fsmtest.Start.Add(time.Hour)), cluster.JoinEntry(token, cluster.Member{Name: name, ClusterAddr: name + ":1", NewestVersion: log.NewestVersion}))
	}
	apply := func(want string, servers ...string) {
		t.Helper()
		g := &state.Group{Name: "East Coast", Servers: servers} // without high availability
		group, got := localGroup(tr.rig.M, g, []*state.Group{g})
		if got == "" {
			tr.rig.Must(groupEntries(tr.rig.M, group)...)
			if got = fmt.Sprint(cluster.Groups(tr.rig.M)); groupEntries(tr.rig.M, group) != nil {
				t.Error("a repetition writes again")
			}
		}
		if got != want {
			t.Errorf("%v: %s, want %s", servers, got, want)
		}
	}
	apply("[{East-Coast [1 3] true} {group-1 [2] true}]", "n1.example.com", "N3")
	apply("[{East-Coast [1 2] true} {group-2 [3] true}]", "n1", "n2")
	tr.rig.Must(cluster.GroupEntry(cluster.Group{Name: "East-Coast", Nodes: []uint32{1, 2}}))
	apply("[{East-Coast [1 2] false} {group-2 [3] true}]", "n1", "n2")
	apply("n9 is not a node of this cluster", "n1", "n9")
	tr.rig.Must(cluster.GroupEntry(cluster.Group{Name: "mine", Nodes: []uint32{3}, HA: true}))
	apply("n3 is in the locally configured group mine", "n1", "n3")
}

func TestBotIsNotAdopted(t *testing.T) {
	tr := newestTrial(t)
	tr.rig.Must(bots.CreateEntry("ci-bot@x.test", "CI", make([]byte, 32)))
	tr.has("ci-bot")
	if pl := tr.want(""); len(pl.refused) != 1 {
		t.Errorf("refusals: %v", pl.refused)
	}
	delete(tr.people, "ci-bot")
	tr.want("")
}
