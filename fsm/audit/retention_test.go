package audit_test

import (
	"slices"
	"testing"
	"time"

	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

const day = 24 * time.Hour

type auditLog struct {
	*fsmtest.Rig
	now time.Time
}

// newLog returns an audit log that holds 1,000 entries.
func newLog(t *testing.T, version log.ClusterVersion) auditLog {
	r := fsmtest.New(t, cluster.Module(), config.Module(), audit.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: version, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: version}}))
	r.Must(config.SetEntry(audit.MaxEntries.Name(), "1000", 0))
	return auditLog{r, fsmtest.Start.Add(day)}
}

func (l auditLog) write(n int, e audit.Event) {
	for range n {
		entry := audit.Entry(e)
		entry.Time = l.now
		l.Must(entry)
	}
}

func (l auditLog) count(operation string) (n int) {
	audit.ScanBack(l.M, 0, func(e audit.Event) bool {
		if e.Operation == operation {
			n++
		}
		return true
	})
	return n
}

var (
	routine = audit.Event{Operation: "endpoint.set"}
	search  = audit.Event{Operation: "compliance.search"}
	refusal = audit.Event{Operation: "role.set", Code: fault.Forbidden}
)

func TestSecurityEntriesAreNotDisplaced(t *testing.T) {
	for version, want := range map[log.ClusterVersion][]int{
		log.AuditRetention - 1: {0, 0, 1000, 100},
		log.AuditRetention:     {20, 1, 1000, 100},
	} {
		l := newLog(t, version)
		l.write(20, search)
		l.Must(audit.EndEntry(audit.Event{ID: "a", Operation: "user.purge", Code: fault.Timeout, Interrupted: true}))
		l.write(1100, routine)
		l.write(300, refusal)

		got := []int{l.count(search.Operation), l.count("user.purge"), l.count(routine.Operation), l.count(refusal.Operation)}
		if !slices.Equal(got, want) {
			t.Errorf("version %d retains %v, want %v", version, got, want)
		}
	}
}

func TestSecurityEntriesExpire(t *testing.T) {
	l := newLog(t, log.AuditRetention)
	l.Must(config.SetEntry("audit.security_retention", (30 * day).String(), 0))
	expect := func(when string, want int) {
		t.Helper()
		if got := l.count(search.Operation); got != want {
			t.Errorf("%s: %d searches, want %d", when, got, want)
		}
	}

	l.write(20, search)
	l.now = l.now.Add(100 * day)
	l.write(980, routine)
	expect("old, but within audit.max_notes", 20)

	l.write(5, search)
	l.write(1100, routine)
	expect("old and displaced", 5)

	l.now = l.now.Add(1000 * day)
	l.write(100, routine)
	expect("right after a jump of the clock", 5)
}

func TestSecurityEntriesStaySevenCalendarYears(t *testing.T) {
	l := newLog(t, log.AuditRetention)
	l.write(20, search)

	l.now = l.now.AddDate(7, 0, 0).Add(-time.Hour)
	l.write(1100, routine)

	if got := l.count(search.Operation); got != 20 {
		t.Errorf("%d searches are left, want 20", got)
	}
}
