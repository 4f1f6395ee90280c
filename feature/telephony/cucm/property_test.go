package cucm

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"muster/feature/identity/cucm/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/fact"
)

// TestUsersFollowThePeople: whatever happens at the call manager, one round brings the users here to it, a second finds
// nothing to do, and nobody who was a user loses the account.
func TestUsersFollowThePeople(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		tr := newTrial(t)
		ids := rapid.SampledFrom([]string{"ada", "Ada", "ADA", "bob", "o'brien", "O'Brien", "a@b", " ada"})
		uuids := rapid.SampledFrom([]string{"1", "2", "3", "4"})
		had, owners := map[string]bool{}, map[string]string{}
		for range rapid.IntRange(1, 12).Draw(r, "rounds") {
			for range rapid.IntRange(0, 3).Draw(r, "changes") {
				id := uuids.Draw(r, "uuid")
				if rapid.Bool().Draw(r, "gone") {
					delete(tr.people, id)
					continue
				}
				tr.people[id] = Person{UUID: id, UserID: ids.Draw(r, "user id"), Name: ids.Draw(r, "name"),
					Enabled: fact.Of(rapid.Bool().Draw(r, "enabled")), Home: fact.Of(rapid.Bool().Draw(r, "home")), Active: fact.Yes}
			}
			tr.sync()
			if pl, again := tr.sync(); again != "" || len(pl.refused) != len(pl.claims) {
				r.Fatalf("a repetition does %q, refused %v", again, pl.refused)
			}
			want := map[string]bool{}
			for _, p := range tr.people {
				address := jid.MustParse(jid.Escape(p.UserID) + "@x.test").String()
				if said, ok := state.Get(tr.rig.M, address); ok && owners[address] == "" {
					owners[address] = said.UUID
				}
				if whyGone(p) == "" { // an account stays with its first UUID
					want[address] = want[address] || owners[address] == p.UUID
				}
			}
			for address := range want {
				had[address] = true
			}
			for address := range had {
				u, ok := user.Get(tr.rig.M, address)
				said, _ := state.Get(tr.rig.M, address)
				if !ok || u.IM != want[address] || (said.Gone == "") != want[address] {
					r.Fatalf("%s is %+v, wanted %v: %+v", strings.TrimSuffix(address, "@x.test"), u, want[address], said)
				}
			}
		}
	})
}
