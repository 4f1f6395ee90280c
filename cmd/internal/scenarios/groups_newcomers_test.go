package scenarios_test

import (
	"testing"
	"testing/synctest"

	"muster/feature/identity/groups"
	"muster/feature/identity/groups/state"
	"muster/internal/model/person"
	"muster/router"
)

func (w *world) presume(name string) error {
	return featureOf[*groups.Feature](w.living()).Presume(w.t.Context(), state.LDAP, nil, []string{local(name).String()})
}

func TestEarlierReadingSparesNewcomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, research := walledWorld(t)
		defer w.close()
		reported := []person.Group{ldapGroup("trading", "theo", "europe/equities/tara", "europe/equities/tim", "tina"), research}
		walledAfterReading := func(began uint64) bool {
			plan := featureOf[*groups.Feature](w.living()).Compare(w.machine, state.LDAP, reported, false)
			plan.SpareNewcomers(w.machine, began)
			if err := plan.Write(t.Context(), w.living().router, "", func(int) {}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			return !w.living().router.May(local("thea"), router.Route, local("rita"))
		}

		w.change("x", true) // the groups job would settle the membership itself
		before := w.machine.Index()
		if err := w.presume("thea"); err != nil {
			t.Fatal(err)
		}
		w.addUser("thea", false)

		if !walledAfterReading(before) {
			t.Error("a reading from before the account's creation has ended its presumed membership")
		}
		if walledAfterReading(w.machine.Index()) {
			t.Error("a later reading has not ended it")
		}
	})
}
