package walls

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
)

func wallRig(t *testing.T) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(), groups.Module(), state.Module())
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: node}))
	return r
}

func snapshot(r *fsmtest.Rig) *walls {
	none := func(string) bool { return false }
	return compile(r.M, none, none)
}

func inChange(change router.WallChange, who jid.JID) bool {
	for domain := who.Domain; domain != ""; _, domain, _ = strings.Cut(domain, ".") {
		if change.Domains[domain] {
			return true
		}
	}
	return change.Members[who]
}

func TestChangeNamesEveryAffectedPair(t *testing.T) {
	domains := []string{"a.example", "sub.a.example", "b.example", "c.example"}
	var everybody []jid.JID
	for i := range 3 * len(domains) {
		everybody = append(everybody, jid.MustParse(fmt.Sprintf("u%d@%s", i, domains[i%len(domains)])))
	}

	rng := rand.New(rand.NewPCG(1, 2))
	group := func() string { return fmt.Sprint("g", rng.IntN(5)) }
	users := func() []jid.JID { return []jid.JID{everybody[rng.IntN(len(everybody))]} }
	parties := func() (all []state.Party) {
		for range 1 + rng.IntN(2) {
			if rng.IntN(4) == 0 {
				all = append(all, state.Party{Kind: state.Domain, Name: domains[rng.IntN(len(domains))]})
			} else {
				all = append(all, state.Party{Kind: state.LocalGroup, Name: group()})
			}
		}
		return all
	}

	r, affected := wallRig(t), 0
	for step := range 1000 {
		before := snapshot(r)
		for range 1 + rng.IntN(2) { // some entries are refused
			switch wall := fmt.Sprint("w", rng.IntN(3)); rng.IntN(4) {
			case 0:
				r.Apply(state.WallEntry(state.Wall{Name: wall}))
			case 1:
				r.Apply(state.WallEntry(state.Wall{Name: wall, Sides: [2][]state.Party{parties(), parties()}}))
			default:
				r.Apply(state.GroupEntry(group(), users(), append(users(), users()...)))
			}
		}
		now := snapshot(r)

		change := changeBetween(before, now)
		for _, a := range everybody {
			for _, b := range everybody {
				was, is := before != nil && before.Separates(a, b), now != nil && now.Separates(a, b)
				if was == is {
					continue
				}

				affected++
				named := change.BetweenDomains || change.Moved[a] || change.Moved[b]
				if !named || !inChange(change, a) {
					t.Fatalf("step %d: %+v misses %s and %s", step, change, a, b)
				}
			}
		}
	}
	if affected == 0 {
		t.Error("no wall has separated anybody")
	}
}

func TestChangeLeavesOutOtherWalls(t *testing.T) {
	r := wallRig(t)
	member := func(name string) jid.JID { return jid.MustParse(name + "@example.com") }
	group := func(name string) []state.Party {
		r.Must(state.GroupEntry(name, []jid.JID{member(name)}, nil))
		return []state.Party{{Kind: state.LocalGroup, Name: name}}
	}
	want := func(what string, e *log.Entry, moved, members int) {
		t.Helper()
		before := snapshot(r)
		r.Must(e)
		got := changeBetween(before, snapshot(r))
		if len(got.Moved) != moved || len(got.Members) != members || got.BetweenDomains {
			t.Errorf("%s: %+v, want %d moved and %d members", what, got, moved, members)
		}
	}
	rival := []state.Party{{Kind: state.Domain, Name: "rival.example"}}
	r.Must(state.WallEntry(state.Wall{Name: "m", Sides: [2][]state.Party{group("a"), group("b")}}),
		state.WallEntry(state.Wall{Name: "n", Sides: [2][]state.Party{rival, {{Kind: state.Domain, Name: "example.com"}}}}))

	want("a wall that sorts first", state.WallEntry(state.Wall{Name: "e", Sides: [2][]state.Party{group("c"), group("d")}}), 2, 2)
	want("a new member", state.GroupEntry("a", []jid.JID{member("new")}, nil), 1, 3)
	want("a wall toward a domain", state.WallEntry(state.Wall{Name: "f", Sides: [2][]state.Party{group("e"), rival}}), 1, 1)
	want("a new reason", state.WallEntry(state.Wall{Name: "f", Sides: [2][]state.Party{group("e"), rival}, Reason: "merger"}), 0, 0)
}
