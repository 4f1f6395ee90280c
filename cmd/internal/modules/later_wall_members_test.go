package modules_test

import (
	"slices"
	"testing"

	"muster/cmd/internal/modules"
	blocking "muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

// TestLaterWallMembersOfVersion6 has a later log that begins before user groups and includes their migration.
func TestLaterWallMembersOfVersion6(t *testing.T) {
	const first, later = "first@example.com", "later@example.com"
	join := func(name string) []*log.Entry {
		return []*log.Entry{blocking.GroupEntry("a", []jid.JID{jid.MustParse(name)}, nil), groups.RosterEntry("b", "b", []string{name}, nil)}
	}
	backedUp := func() *fsmtest.Rig {
		r := fsmtest.New(t, modules.Control()...)
		node := member("n1")
		node.NewestVersion = log.NewestVersion
		r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: 6, Node: node}))
		r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: first}), user.CreateEntry(user.User{Name: later}))
		r.Must(join(first)...)
		r.Must(blocking.WallEntry(blocking.Wall{Name: "deal", Sides: [2][]blocking.Party{
			{{Kind: blocking.LocalGroup, Name: "a"}}, {{Kind: blocking.LDAPGroup, Name: "b", ID: "b"}}}}))
		return r
	}

	for _, upgrades := range []bool{false, true} {
		restored, live := backedUp(), backedUp()
		var repeated []*log.Entry
		live.M.OnApply(func(_ uint64, changes []fsm.Change) {
			for _, c := range changes {
				for _, r := range live.M.Revocations(fsm.History{Restored: restored.M, Later: live.M, JID: user.RestoredJIDs{}.Of}, c) {
					repeated = append(repeated, r.Entries...)
				}
			}
		})
		live.Must(join(later)...)
		if upgrades {
			live.Must(cluster.VersionEntry(log.NewestVersion))
		}

		restored.Must(cluster.VersionEntry(log.NewestVersion))
		restored.Must(repeated...)
		for _, id := range []string{groups.WallID("a"), "b"} {
			if got := groups.JIDs(restored.M, id); !slices.Equal(got, []string{first, later}) {
				t.Errorf("upgrade %v: %s has %v", upgrades, id, got)
			}
		}
	}
}
