package modules_test

import (
	"testing"
	"time"

	"muster/cmd/internal/modules"
	backups "muster/feature/operations/backups/state"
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

// The periods and counts are those of release 1.9, which retained a number of backups on a cluster from before 1.7.
func TestOneDefaultKeepsTheNumberOfBackups(t *testing.T) {
	const day = 24 * time.Hour
	for name, tc := range map[string]struct {
		keepOn   uint32 // the node of backup.keep; 0: the cluster
		fullDays string
		period   time.Duration
	}{
		"for the cluster": {0, "", 29 * day},
		"for one node":    {1, "", 29 * day},
		"weekly":          {0, "7", 29 * 7 * day},
	} {
		t.Run(name, func(t *testing.T) {
			r := fsmtest.New(t, modules.Control()...)
			node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
			r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: 6, Node: node}))
			r.Must(config.SetEntry("backup.keep", "30", tc.keepOn))
			if tc.fullDays != "" {
				r.Must(config.SetEntry("backup.full_days", tc.fullDays, 0))
			}

			for _, version := range []log.ClusterVersion{log.ServingVersion, log.NewestVersion} {
				r.Must(cluster.VersionEntry(version))
				if period, count := backups.Retention(r.M, 1); period != tc.period || count != 30 {
					t.Errorf("version %d retains %d backups and %s", version, count, period)
				}
			}
		})
	}
}
