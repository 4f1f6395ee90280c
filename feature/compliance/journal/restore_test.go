package journal

import (
	"errors"
	"testing"

	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/fsm/restore"
)

// The PostgreSQL feature declares it in the server.
var databaseServers = config.String("postgresql.servers", "", func(string) error { return nil }, config.Cluster, "Servers of the external store.")

func TestRestoredClusterWaitsForNewerRecords(t *testing.T) {
	r := newRig(t)
	r.controls.Must(config.SetEntry("journal.server", "smtp://archive.example.com", 0), config.SetEntry("journal.to", "journal@example.com", 0),
		config.SetEntry(databaseServers.Name(), "db.example.com", 0))
	restored := restore.RecordEntry(restore.Source{ClusterID: "c-0", Taken: monday})
	restored.Time = monday.Add(day)
	r.controls.Must(restored, restore.ConfirmEntry())
	r.live.Reload()
	r.apply(compliance.SwitchJournalEntry(true))
	s := &sender{Feature: r.Feature}
	for _, c := range []struct {
		next uint64
		want error
	}{{1, errAdopting}, {9, nil}} {
		r.controls.Must(compliance.AdoptionEntry(compliance.Adoption{Next: c.next, End: 9}))
		if _, err := s.round(t.Context(), r.now); !errors.Is(err, c.want) {
			t.Errorf("adopted up to %d: %v, want %v", c.next, err, c.want)
		}
	}
}
