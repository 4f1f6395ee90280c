package modules_test

import (
	"testing"

	"muster/cmd/internal/modules"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/log"
)

func TestOneDefaultKeepsWhatAnAdministratorChose(t *testing.T) {
	for name, tc := range map[string]struct {
		created               log.ClusterVersion
		set                   map[string]string
		retention, groupChats string
	}{
		"nothing set":     {6, nil, "336h0m0s", "true"},
		"defaults set":    {6, map[string]string{"backup.full_days": "1"}, "336h0m0s", "true"},
		"both implied":    {6, map[string]string{"backup.full_days": "7", "rooms.create": "administrators"}, "0s", "false"},
		"a later cluster": {7, map[string]string{"backup.full_days": "7", "rooms.create": "administrators"}, "336h0m0s", "true"},
	} {
		t.Run(name, func(t *testing.T) {
			r := fsmtest.New(t, modules.Control()...)
			node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
			r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: tc.created, Node: node}))
			for name, value := range tc.set {
				r.Must(config.SetEntry(name, value, 0))
			}
			expect := func(name, want string) {
				t.Helper()
				if got, _, _ := config.Effective(r.M, name, 0); got != want {
					t.Errorf("version %d: %s is %s, want %s", r.M.Version(), name, got, want)
				}
			}

			for _, version := range []log.ClusterVersion{log.ServingVersion, log.NewestVersion} {
				r.Must(cluster.VersionEntry(version))
				expect("backup.retention", tc.retention)
				expect("rooms.group_chats_for_all", tc.groupChats)
				expect("account.deleted_retention", "720h0m0s")
			}

			r.Must(config.ResetEntry("backup.retention", 0))
			expect("backup.retention", "336h0m0s")
		})
	}
}
