package cucm

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"muster/feature/identity/cucm/state"
	"muster/fsm/user"
	"muster/internal/model/fact"
)

// TestUsersFollowThePeople: whatever happens at the call manager, one round brings the users here to it, a second finds
// nothing to do, and nobody who was a user loses the account.
func TestUsersFollowThePeople(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		tr := newestTrial(t)
		ids := rapid.SampledFrom([]string{"ada", "Ada", "ADA", "bob", "o'brien", "O'Brien", "a@b", " ada"})
		uuids := rapid.SampledFrom([]string{"1", "2", "3", "4"})
		had := map[string]user.ID{} // by UUID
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
			tr.settle()
			pl, again := tr.sync()
			if again != "" {
				r.Fatalf("a repetition does %q", again)
			}

			accounts := map[string]user.User{}
			state.Each(tr.rig.M, func(address string, p state.Person) {
				if _, twice := accounts[p.UUID]; twice {
					r.Fatalf("person %s has two accounts", p.UUID)
				}
				accounts[p.UUID], _ = user.Get(tr.rig.M, address)
			})
			for uuid, id := range had {
				if accounts[uuid].ID() != id {
					r.Fatalf("person %s has lost the account, and has %+v", uuid, accounts[uuid])
				}
			}
			for uuid, u := range accounts {
				had[uuid] = u.ID()
				if p, exists := tr.people[uuid]; u.IM != (exists && whyGone(p) == "") {
					r.Fatalf("%+v has the account %+v", p, u)
				}
			}
			for uuid, p := range tr.people {
				reported := slices.ContainsFunc(pl.pairs, func(pair state.Pair) bool { return pair.Other == p.UserID }) ||
					slices.ContainsFunc(pl.refused, func(x refusal) bool { return x.UserID == p.UserID })
				if _, has := accounts[uuid]; whyGone(p) == "" && !has && !reported {
					r.Fatalf("%+v has no account, and nobody is told", p)
				}
			}
		}
	})
}

// settle carries out the renames and then synchronizes, as a round does.
func (tr *trial) settle() {
	for range 10 {
		renames := tr.decide().renames
		if len(renames) == 0 {
			tr.sync()
			return
		}
		for _, r := range renames {
			index := tr.rig.Must(user.RenameEntry(r.From, r.To)).Index
			tr.rig.Must(user.RenamedEntry(user.Rename{From: r.From, Index: index}))
		}
	}
	tr.t.Fatal("the renames never end")
}
