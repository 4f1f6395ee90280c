package state_test

import (
	"testing"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// TestSuccessorOfOwningGroup covers the time until the job closes the room of a deleted group.
func TestSuccessorOfOwningGroup(t *testing.T) {
	id := groups.LocalID("Desk")
	create := func(member jid.JID) *log.Entry {
		return groups.Update{ID: id, Name: "Desk", Put: groups.Plain(member.String())}.Entry()
	}
	byHand := func() *log.Entry { return state.SetEntry(state.Change{Room: lobby, AddGroup: id}) }

	for _, c := range []struct {
		name          string
		before, after func(own *state.OwningGroup) *log.Entry // the group is replaced
		admitted      bool
	}{
		{name: "the job has not run"},
		{name: "the job writes what it has read earlier", after: func(own *state.OwningGroup) *log.Entry {
			return state.SetEntry(state.Change{Room: lobby, OwningGroup: own})
		}},
		{name: "the deleted group was also added by hand", before: func(*state.OwningGroup) *log.Entry { return byHand() }},
		{name: "the deleted group had posters", before: func(*state.OwningGroup) *log.Entry {
			return state.SetEntry(state.Change{Room: lobby, Posters: []*state.Poster{{Group: id}}})
		}},
		{name: "the successor is added by hand", after: func(*state.OwningGroup) *log.Entry { return byHand() }, admitted: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(), groups.Module(), state.Module())
			r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", Version: log.NewestVersion, CACert: []byte("x"),
				Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
			r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}), user.CreateEntry(user.User{Name: bob.String()}))

			r.Must(create(alice))
			own := &state.OwningGroup{Id: id, Name: "Desk", Created: groups.Incarnation(r.M, groups.Group{ID: id})}
			r.Must(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{Persistent: true}, Create: true, OwningGroup: own}))
			if c.before != nil {
				r.Must(c.before(own))
			}
			if state.PersonOf(r.M, lobby, alice).Affiliation != state.Member {
				t.Fatal("the group's member is no member of its room")
			}

			r.Must(groups.Update{ID: id, Delete: true}.Entry())
			r.Must(create(bob))
			if c.after != nil {
				r.Must(c.after(own))
			}

			member, listed := state.PersonOf(r.M, lobby, bob).Affiliation == state.Member, len(state.Everybody(r.M, lobby, 10)) == 1
			room, _ := state.Get(r.M, lobby)
			if ordinary := room.OwningGroup == nil; member != c.admitted || listed != c.admitted || ordinary != c.admitted {
				t.Errorf("member: %t, listed: %t, ordinary room: %t; want %t", member, listed, ordinary, c.admitted)
			}

			if state.IsPoster(r.M, lobby, bob) {
				t.Error("the successor's member can post")
			}

			r.Must(state.DestroyEntry(lobby))
			if state.AnyGroup(r.M) {
				t.Error("the destroyed room has left its group")
			}
		})
	}
}
