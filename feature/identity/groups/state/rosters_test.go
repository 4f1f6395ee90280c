package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var people = []string{"alice@example.com", "bob@example.com", "carol@example.com"}

func rig(tb testing.TB) *fsmtest.Rig { return rigAt(tb, log.NewestVersion) }

func rigAt(tb testing.TB, version log.ClusterVersion) *fsmtest.Rig {
	r := fsmtest.New(tb, cluster.Module(), config.Module(), user.Module(state.Module().UserDeleted), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{Version: version, ID: "c", Name: "c", CACert: []byte("x"), Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
	r.Must(config.AddDomainEntry("example.com"))
	for _, p := range people {
		r.Must(user.CreateEntry(user.User{Name: p}))
	}
	return r
}

func shared(r *fsmtest.Rig, a, b int) string {
	return strings.Join(state.Shared(r.M, jid.MustParse(people[a]), jid.MustParse(people[b])), ",")
}

func TestGroups(t *testing.T) {
	r := rig(t)
	alice := jid.MustParse(people[0])
	r.Must(state.RosterEntry("1", "Sales", []string{people[1], people[0], "nobody@example.com"}, nil))
	r.Must(state.RosterEntry("2", "All", people, nil))
	if g, ok := state.RosterOf(r.M, "1"); !ok || !slices.Equal(g.Members, people[:2]) {
		t.Errorf("%+v", g)
	}
	if got := shared(r, 0, 1) + " " + shared(r, 0, 2) + " " + shared(r, 0, 0); got != "All,Sales All " {
		t.Errorf("shared: %q", got)
	}
	before := state.Revision(r.M, alice)
	r.Must(state.RosterEntry("2", "All", people, nil))
	if now := state.Revision(r.M, alice); now != before || before == 0 {
		t.Errorf("nothing changed, and the revision rose from %d to %d", before, now)
	}
	r.Must(state.RosterEntry("2", "Everybody", nil, []string{people[2]}))
	if now := state.Revision(r.M, alice); now <= before || shared(r, 0, 1) != "Everybody,Sales" || shared(r, 0, 2) != "" {
		t.Errorf("revision %d after %d, shared %q", now, before, shared(r, 0, 1))
	}
	r.Must(state.RosterEntry("1", "Sales", nil, people))
	if _, ok := state.RosterOf(r.M, "1"); ok || len(state.RostersOf(r.M, alice)) != 1 {
		t.Error("a group without people is still there")
	}
	r.Verify()
}

func TestRefused(t *testing.T) {
	r := rigAt(t, state.Since-1)
	r.Refused(state.RosterEntry("", "x", people, nil), fault.BadRequest)
	r.Refused(state.RosterEntry("1", "", people, nil), fault.BadRequest)
	r.Refused(state.RosterEntry("1", strings.Repeat("x", state.MaxName+1), people, nil), fault.BadRequest)
	r.Refused(&log.Entry{Kind: log.DirectoryGroup, Body: []byte{0xff}}, fault.BadRequest)
	for i := range state.MaxRosterGroups + 1 {
		r.Must(state.RosterEntry(fmt.Sprint(i), "x", people[:1], nil))
	}
	if n := len(state.RostersOf(r.M, jid.MustParse(people[0]))); n != state.MaxRosterGroups {
		t.Errorf("somebody is in %d groups", n)
	}
	var many []string
	for i := range state.MaxRosterMembers + 1 {
		many = append(many, fmt.Sprintf("p%d@example.com", i))
		r.Must(user.CreateEntry(user.User{Name: many[i]}))
	}
	r.Refused(state.RosterEntry("many", "x", many, nil), fault.TooLarge)
}

// TestRowsAgree plays random changes, and demands that people's rows say what the groups say, and
// that the feed tells everybody of exactly those contacts that are others than before.
func TestRowsAgree(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := rig(t)
		some := func(label string) (out []string) {
			for i, p := range people {
				if rapid.IntRange(0, 7).Draw(rt, label)&(1<<i) != 0 {
					out = append(out, p)
				}
			}
			return out
		}
		for range rapid.IntRange(1, 12).Draw(rt, "steps") {
			before := view(r)
			entry := state.RosterEntry(rapid.SampledFrom([]string{"1", "2"}).Draw(rt, "id"), rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "name"), some("joined"), some("left"))
			if rapid.IntRange(0, 9).Draw(rt, "delete") == 0 {
				name := rapid.SampledFrom(people).Draw(rt, "who")
				r.Must(user.EraseEntry(name))
				r.Must(user.CreateEntry(user.User{Name: name}))
				continue
			}
			r.Must(entry)
			told := map[string]bool{}
			for _, c := range r.Changes {
				if ch, ok := state.DecodeChange(c); ok {
					ch.Each(func(person jid.JID, contacts []jid.JID) {
						for _, c := range contacts {
							told[person.String()+" "+c.String()] = true
						}
					})
				}
			}
			for pair, names := range view(r) {
				if names != before[pair] && !told[pair] {
					rt.Fatalf("nobody is told that %s share %q, and not %q", pair, names, before[pair])
				}
			}
		}
		r.Verify()
	})
}

// view returns what each pair shares, from the groups' side.
func view(r *fsmtest.Rig) map[string]string {
	out := map[string]string{}
	for i, a := range people {
		for j, b := range people {
			if i == j {
				continue
			}
			var names []string
			state.EachRoster(r.M, func(g state.Roster) bool {
				if g.Has(a) && g.Has(b) {
					names = append(names, g.Name)
				}
				return true
			})
			slices.Sort(names)
			out[a+" "+b] = strings.Join(slices.Compact(names), ",")
			if got := shared(r, i, j); got != out[a+" "+b] {
				r.TB.Fatalf("%s and %s share %q, their rows say %q", a, b, out[a+" "+b], got)
			}
		}
	}
	return out
}
