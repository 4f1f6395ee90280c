package scenarios_test

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/identity/groups"
	"muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/model/person"
	"muster/log"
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
			return w.living().router.Separated(local("thea"), local("rita"))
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

func TestPresumptionWaitsForOlderNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newClusterAt(t, 7, 2)
		defer w.close()
		w.addUser("theo", false)
		w.change("x", false, ldapGroup("trading", "theo"))
		w.do("wall.set", []string{"name=outside", "side_a=group:trading", "side_b=domain:other.example"})
		w.must(cluster.StartEntry(2, "1.7.0", 7))
		if err := w.presume("tara"); err != nil {
			t.Errorf("a user without a side: %v", err)
		}

		w.do("wall.set", []string{"name=inside", "side_a=group:trading", "side_b=domain:" + domain})
		time.Sleep(time.Second)
		if err := w.presume("thea"); !fault.Is(err, fault.Unavailable) {
			t.Errorf("a user on the domain's side: %v", err)
		}

		w.must(cluster.StartEntry(2, "1.8.0", log.NewestVersion))
		if err := w.presume("thea"); err != nil {
			t.Errorf("after the upgrade: %v", err)
		}
	})
}
