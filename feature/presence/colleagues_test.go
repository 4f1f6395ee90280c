package presence

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	blockstate "muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
)

func addStaff(rig *fsmtest.Rig, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("u%d@example.com", i))
		rig.Must(user.CreateEntry(user.User{Name: names[i], IM: true, Presence: true}))
	}
	slices.Sort(names)
	return names
}

// TestSharedGroupsAgreeWithSingleLookups compares whole rosters and circles with rosterstate.Get.
func TestSharedGroupsAgreeWithSingleLookups(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		rig := directory(t)
		staff := addStaff(rig, 12)
		someone := rapid.Map(rapid.SampledFrom(staff), jid.MustParse)
		a := newAudience(func() source { return rig.M })
		for _, group := range []string{"A", "B", "C", "A"} {
			rig.Must(company.RosterEntry(group, group, rapid.SliceOfDistinct(rapid.SampledFrom(staff), rapid.ID).Draw(rt, "members"), nil))
			if pair := rapid.SliceOfNDistinct(someone, 4, 4, rapid.ID).Draw(rt, "users"); group == "C" {
				rig.Must(blockstate.AddEntry(pair[0], pair[1:2]))
			} else {
				watch(rig, pair[0], pair[1])
				rig.Must(rosterstate.SubscriptionEntry(rosterstate.Request{From: pair[2], To: pair[3], Type: rosterstate.Subscribe}))
			}
			for _, name := range staff {
				a.forget(jid.MustParse(name))
				checkCircle(rt, rig, a.of(jid.MustParse(name)), staff)
			}
		}
		for _, name := range staff {
			a.forget(jid.MustParse(name))
		}
		if a.total != 0 || len(a.shared) != 0 {
			rt.Errorf("the empty cache counts %d bytes and %d groups", a.total, len(a.shared))
		}
	})
}

func checkCircle(t *rapid.T, rig *fsmtest.Rig, c *circle, staff []string) {
	subject, watchers := c.rules.Owner, 0
	var roster []rosterstate.Item
	for _, name := range staff {
		item, ok := rosterstate.Get(rig.M, subject, jid.MustParse(name))
		if ok && !item.Hidden {
			roster = append(roster, item)
		}
		i, found := c.watchers.index(jid.MustParse(name))
		if found != authorized(&item, c.rules.Blocked) || found && c.watchers.at(i).String() != name {
			t.Errorf("%s among the watchers of %v: %v at %d", name, subject, found, i)
		} else if found {
			watchers++
		}
	}
	if got := rosterstate.Items(rig.M, subject); len(got)+len(roster) > 0 && !reflect.DeepEqual(got, roster) || c.watchers.len() != watchers {
		t.Errorf("%v has %d watchers and %v, want %d and %v", subject, c.watchers.len(), got, watchers, roster)
	}
}

// BenchmarkCircleOfAGroupMember measures what each node does at a member's first presence.
func BenchmarkCircleOfAGroupMember(b *testing.B) {
	for _, size := range []int{100, 1000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			rig := directory(b)
			staff := addStaff(rig, size)
			rig.Must(company.RosterEntry("1", "Staff", staff, nil))
			a := newAudience(func() source { return rig.M })
			a.of(jid.MustParse(staff[0]))
			for b.Loop() {
				a.load(jid.MustParse(staff[1]))
			}
		})
	}
}
