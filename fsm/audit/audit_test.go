package audit_test

import (
	"fmt"
	"testing"

	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

func TestEntries(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), audit.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	entry := func(subject string, code fault.Code) *log.Entry {
		e := audit.Entry(audit.Event{Operation: "user.delete", Subject: subject, Code: code, Text: "why"})
		e.Actor, e.Surface, e.Node = "local:0", "cli", 3
		return e
	}
	r.Must(entry("bob@example.com", 0))
	r.Must(entry("carol@example.com", fault.NotFound))
	var got []string
	audit.ScanBack(r.M, 0, func(n audit.Event) bool {
		got = append(got, fmt.Sprint(n.Number, n.Actor, n.Surface, n.Node, n.Operation, n.Subject, n.Code))
		return true
	})
	want := "[2local:0cli3user.deletecarol@example.comnot-found 1local:0cli3user.deletebob@example.comunknown]"
	if s := fmt.Sprint(got); s != want {
		t.Errorf("got  %s\nwant %s", s, want)
	}
	seen := 0
	audit.ScanBack(r.M, 2, func(audit.Event) bool { seen++; return true })
	if seen != 1 {
		t.Errorf("%d notes before the second", seen)
	}
	r.Refused(audit.Entry(audit.Event{}), fault.BadRequest)
}

// TestOldestEntriesAreDeleted checks that the audit log stays within its limit and retains the newest entries.
func TestOldestEntriesAreDeleted(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), audit.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	r.Must(config.SetEntry(audit.MaxEntries.Name(), "1000", 0))
	for i := 0; i < 1050; i += 50 {
		batch := make([]*log.Entry, 50)
		for j := range batch {
			batch[j] = audit.Entry(audit.Event{Operation: "endpoint.set", Subject: fmt.Sprint(i + j)})
		}
		r.Must(batch...)
	}
	count, last := 0, ""
	audit.ScanBack(r.M, 0, func(n audit.Event) bool { count++; last = n.Subject; return true })
	if count != 1000 || last != "50" {
		t.Errorf("%d notes are left, the oldest %s", count, last)
	}
}
