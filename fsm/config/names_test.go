package config_test

import (
	"errors"
	"testing"

	"muster/fsm/config"
	"muster/fsm/config/configpb"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

var renamed = config.Int("ldap.test", 1, 0, 9, config.Cluster, "A setting that is stored as directory.test.").Since(1)

// Nodes of release 1.9 apply the same entries, and know only the stored name.
func TestLogKeepsStoredNames(t *testing.T) {
	r := fsmtest.New(t, config.Module())
	r.Must(config.SetEntry("ldap.test", "5", 0))
	if value := config.SettingTable.Value(r.M, config.SettingID{Name: "directory.test", Node: "0"}); value != "5" {
		t.Errorf("the row of directory.test holds %q", value)
	}
	if got, live := renamed.Get(r.M, 0), config.NewLive(r.M, 1).Int(renamed); got != 5 || live != 5 {
		t.Errorf("read %d, and %d from the cache", got, live)
	}

	r.Refused(log.New(log.SettingSet, &configpb.Setting{Name: "ldap.test", Value: "6"}), fault.NotFound)

	refusal, _ := errors.AsType[*fault.Error](r.Apply(config.SetEntry("ldap.test", "10", 0))[0].Err)
	if refusal == nil || refusal.Subject != "directory.test" {
		t.Errorf("an invalid value was refused with %v", refusal)
	}
}
