package scenarios_test

import (
	"testing"

	jabber "muster/feature/clients/jabber/state"
	"muster/fsm/config"
	"muster/fsm/user"
)

func TestDeletedUserHoldsNoServiceProfile(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.must(config.SetEntry("account.deleted_retention", "720h", 0))
		w.addUser("alice", false)
		w.must(jabber.ProfileEntry(&jabber.Profile{Name: "Sales"}, true))
		w.must(jabber.AssignEntry("Sales", at("alice")))
		w.must(user.DeleteEntry(w.machine, at("alice")))
		w.must(jabber.DeleteProfileEntry("Sales"))
		for _, purge := range user.Tombstones(w.machine, 1) {
			w.must(user.PurgedEntry(purge))
		}
		w.must(user.RestoreEntry(user.DeletedWith(w.machine, at("alice"))[0].Alias, ""))
		if got := jabber.Assigned(w.living().machine, at("alice")); got != "" {
			t.Errorf("the restored user has the deleted profile %q", got)
		}
	})
}
