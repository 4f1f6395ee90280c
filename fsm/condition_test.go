package fsm_test

import (
	"testing"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

// TestConditions checks that the second of two changes based on the same read is rejected, and that a rejected change
// writes nothing.
func TestConditions(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), fsm.Conditions())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	const name = "test.conditions"
	read := func() fsm.Condition {
		c := config.SettingTable.Unchanged(r.M, config.SettingKey(name, 0))
		return c
	}
	change := func(c fsm.Condition, entries ...*log.Entry) *log.Entry {
		e, err := fsm.If(c, entries...)
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	first := read()
	r.Must(change(first, config.SetEntry(name, "one", 0)))
	r.Refused(change(first, config.SetEntry(name, "two", 0)), fault.Stale)
	second := read()
	r.Refused(change(second, config.SetEntry(name, "two", 0), config.SetEntry("test.unknown", "x", 0)), fault.NotFound)
	r.Refused(change(second, cluster.ModeEntry("manual")), fault.BadRequest)
	if value := conditionTest.Get(r.M, 0); value != "one" {
		t.Errorf("the value is %q", value)
	}
	r.Must(change(second, config.ResetEntry(name, 0)))
	if read().Tag != "" {
		t.Error("the setting has no default again")
	}
	r.Verify()
}

// TestWrappedDomain: nodes of earlier releases reject a wrapped domain.add, so this one must too until version 6.
func TestWrappedDomain(t *testing.T) {
	for _, version := range []log.ClusterVersion{fsm.ConfigurationSince - 1, fsm.ConfigurationSince} {
		r := fsmtest.New(t, cluster.Module(), config.Module(), fsm.Conditions())
		r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: version, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
		e, err := fsm.If(config.DomainTable.Absent("a.test"), config.AddDomainEntry("a.test"))
		if err != nil {
			t.Fatal(err)
		}
		trial, want := r.M.Trial(), version >= fsm.ConfigurationSince
		if trial.Apply(e, e) == nil || config.IsDomain(trial, "a.test") {
			t.Errorf("version %d: a rejected sequence left changes", version)
		}
		if err := trial.Apply(e); (err == nil) != want || config.IsDomain(trial, "a.test") != want || config.IsDomain(r.M, "a.test") {
			t.Errorf("version %d: %v", version, err)
		}
	}
}

var conditionTest = config.String("test.conditions", "", nil, config.Cluster, "A setting for tests.")
