package audit_test

import (
	"fmt"
	"slices"
	"testing"

	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

func newRig(t *testing.T, version log.ClusterVersion) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(), audit.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: version,
		Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	return r
}

func write(r *fsmtest.Rig, n int, operation string, code fault.Code) {
	entries := make([]*log.Entry, n)
	for i := range entries {
		entries[i] = audit.Entry(audit.Event{Operation: operation, Code: code})
	}
	for batch := range slices.Chunk(entries, 100) {
		r.Must(batch...)
	}
}

func TestRefusalsDisplaceOnlyRefusals(t *testing.T) {
	r := newRig(t, 6)
	r.Must(config.SetEntry(audit.MaxEntries.Name(), "1000", 0))
	step := func(n int, operation string, code fault.Code, want string) {
		t.Helper()
		write(r, n, operation, code)
		got := map[string]int{}
		audit.ScanBack(r.M, 0, func(e audit.Event) bool { got[e.Operation]++; return true })
		if fmt.Sprint(got) != want {
			t.Fatalf("after %d of %s: %v, want %s", n, operation, got, want)
		}
	}
	step(10, "a", 0, "map[a:10]")
	step(1000, "b", fault.Forbidden, "map[b:1000]") // as released
	r.Must(cluster.VersionEntry(7))
	step(400, "c", 0, "map[b:600 c:400]")
	step(1200, "d", fault.Forbidden, "map[b:600 c:400 d:100]")
	step(1100, "e", 0, "map[d:100 e:1000]")
	step(30, "f", fault.Forbidden, "map[d:70 e:1000 f:30]")

	r = newRig(t, 7)
	r.Must(config.SetEntry(audit.MaxEntries.Name(), "1000", 0))
	step(10, "a", 0, "map[a:10]")
	step(1200, "b", fault.Forbidden, "map[a:10 b:990]")
	step(500, "c", 0, "map[a:10 b:490 c:500]")
}

func logins(id string, n int, class auditpb.Queued_Class) *log.Entry {
	b := &auditpb.Batch{Node: 1, Id: id}
	for range n {
		b.Events = append(b.Events, &auditpb.Queued{Class: class})
	}
	return audit.BatchEntry(b)
}

func TestQueue(t *testing.T) {
	r := newRig(t, 7)
	want := func(server string, removed, last, lost, accepted uint64) {
		t.Helper()
		if got, want := audit.QueueOf(r.M), (audit.Queue{Server: server, Removed: removed, Last: last, Lost: lost, Accepted: accepted}); got != want {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
	write(r, 1, "off", 0)
	r.Must(logins("0", 1, auditpb.Queued_LOGIN))
	want("", 0, 0, 0, 0)

	const server = "tls://siem.test"
	r.Must(config.SetEntry("siem.server", server, 0), config.SetEntry("siem.max_queued", "1000", 0))
	for _, id := range []string{"1", "1", "2", "3", "4"} { // the second is a retry
		r.Must(logins(id, audit.MaxBatch, auditpb.Queued_FAILED_LOGIN))
	}
	want(server, 0, 1001, 1000, 0)
	write(r, 1, "user.delete", 0)
	r.Must(logins("5", 1, auditpb.Queued_LOGIN), audit.RemoveEntry(1001), audit.RemoveEntry(1001), audit.AcceptLossEntry(600))
	var got []string
	audit.EachQueued(r.M, func(n uint64, e *auditpb.Queued) bool {
		got = append(got, fmt.Sprint(n, e.Class, e.Lost))
		return true
	})
	if want := []string{"1002 AUDIT 0", "1003 LOGIN 0", "1004 LOSS 500"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	r.Refused(logins("6", audit.MaxBatch+1, auditpb.Queued_LOGIN), fault.TooLarge)
	r.Refused(logins("6", 1, auditpb.Queued_LOSS), fault.BadRequest)

	// The entry that audits the end of the export is still queued, even if the queue empties first.
	r.Must(config.ResetEntry("siem.server", 0), audit.RemoveEntry(1004))
	write(r, 1, "settings.reset", 0)
	want(server, 1004, 1005, 1000, 600)
	r.Must(audit.RemoveEntry(9999))
	write(r, 1, "off", 0)
	want("", 1005, 1005, 1000, 600)
}

func TestAddress(t *testing.T) {
	for server, want := range map[string]string{
		"tls://siem.test": "siem.test:6514", "tls://[2001:db8::1]:10514": "[2001:db8::1]:10514",
		"": "", "tcp://siem.test": "", "tls://siem.test:0": "", "tls://siem.test:65536": "", "tls://u:p@siem.test": "", "tls://siem.test\n": "",
	} {
		if got := audit.Address(server); got != want {
			t.Errorf("%q: got %q, want %q", server, got, want)
		}
	}
}
