package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	peers "muster/feature/identity/peers/state"
	jobstatus "muster/feature/operations/jobs"
	"muster/feature/peering"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
)

// awaitJobState waits until job.list shows a host's job in a state and the health check agrees. It returns the last error.
func awaitJobState(t *testing.T, h *nodetest.Host, job, state string) string {
	t.Helper()
	var seen []any
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		var list jobstatus.List
		listErr := h.Do("job.list", jobstatus.Query{Job: job}, &list)
		results, checkErr := nodetest.FeatureOf[*jobstatus.Feature](h).Checks()[0].Run(t.Context())
		warns := slices.ContainsFunc(results, func(r health.Result) bool { return r.Status.Bad() && r.Subject == job })
		for _, j := range list.Jobs {
			if j.Node == h.Name && j.State == state && checkErr == nil && warns == (state == "failing") {
				return j.LastError
			}
		}
		seen = []any{list, listErr, results, checkErr}
	}
	t.Fatalf("the job %s on %s is not %s: %+v", job, h.Name, state, seen)
	return ""
}

func jobAlarmsOf(h *nodetest.Host) (text string) {
	for _, a := range nodetest.FeatureOf[*jobstatus.Feature](h).Alarms() {
		text += a.Name + ": " + a.Reason + "\n"
	}
	return text
}

func TestPeerJobsReportAnOutage(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, _ := meshOfThree(m, 1, 1)
		h := a.AnyReady()
		a.Must(user.RenameEntry(mover, "alicia@sim.test"))
		awaitJournal(a, b)
		m.Cut(a, b)
		awaitJobState(t, h, "peer-sync", "failing")
		time.Sleep(10 * time.Second)
		awaitJobState(t, h, "peer-renames", "running") // b has all renames

		a.Must(user.EraseEntry("alicia@sim.test"))
		all := []string{"peer-renames", "peer-sync", "peer-walls"}
		for _, job := range all {
			if got := awaitJobState(t, h, job, "failing"); !strings.HasPrefix(got, "peer b: ") || strings.Contains(got, "peer c: ") {
				t.Errorf("%s: %s", job, got)
			}
		}
		m.Heal(a, b)
		for _, job := range all {
			awaitJobState(t, h, job, "running")
		}
		if p, _ := peeringOf(h).PeerByName("b"); peers.DeletionsUnconfirmed(controlOf(a), p.ID) {
			t.Error("the job succeeded before b confirmed the deletion")
		}
	})
}

func TestRenamesJobReportsEachPeer(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		h := a.AnyReady()
		answer := func(reply func(context.Context) ([]byte, error)) {
			peeringOf(b.AnyReady()).Handle("user.renames", func(ctx context.Context, _ peering.Peer, _ []byte) ([]byte, error) { return reply(ctx) })
		}
		answer(func(ctx context.Context) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		a.Must(user.RenameEntry(mover, "alicia@sim.test"))
		began := time.Now()
		if awaitJournal(a, c); time.Since(began) > time.Second {
			t.Errorf("c waited %s for b, which hangs", time.Since(began))
		}
		answer(func(context.Context) ([]byte, error) { return []byte("0"), nil }) // applies nothing
		mustContain(t, "the error", awaitJobState(t, h, "peer-renames", "failing"), "peer b: ")
		time.Sleep(10 * time.Second)
		mustContain(t, "the error", awaitJobState(t, h, "peer-renames", "failing"), "peer b: the peer cluster has not applied")
		if got := jobAlarmsOf(h); got != "" {
			t.Errorf("after ten seconds of failures: %s", got)
		}
		answer(func(context.Context) ([]byte, error) {
			return nil, fault.New(fault.Unavailable, "test", "", "disk full")
		})
		time.Sleep(5 * time.Minute)
		mustContain(t, "the alarms", jobAlarmsOf(h), "job-failed/peer-renames", "peer b: disk full")

		a.Must(removalOf(a, "b"))
		if got := awaitJobState(t, h, "peer-renames", "running") + jobAlarmsOf(h); got != "" {
			t.Errorf("after removing the peer: %s", got)
		}
	})
}

func TestMoveJobReportsEachMove(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		a.CreateUsers("anne")
		acceptMoves(b, "a")
		acceptMoves(c, "a")
		startMove(a, b, "anne@sim.test")
		m.Cut(a, b)
		h := a.AnyReady()
		awaitJobState(t, h, "move", "failing")
		startMove(a, c, mover)
		awaitPhase(a, "done")
		if got := awaitJobState(t, h, "move", "failing"); !strings.HasPrefix(got, "anne@sim.test to b: ") || strings.Contains(got, mover) {
			t.Errorf("after another move has succeeded: %s", got)
		}
		m.Heal(a, b)
		if awaitJobState(t, h, "move", "running"); !user.Exists(controlOf(b), "anne@sim.test") {
			t.Error("the job succeeded before b had the account")
		}
	})
}

func TestPeerJobsLeaveAFormerLeader(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 3), m.Add("b", 1)
		m.Peer(a, b)
		former := a.Leader()
		peer, _ := peeringOf(former).PeerByName("b")
		pulls := func(h *nodetest.Host) (n int) {
			for _, job := range []string{"peer-sync", "peer-walls"} {
				if h.Node().Router().Jobs().KeyStatus(job, peer.ID).Running {
					n++
				}
			}
			return n
		}
		a.Until("the leader pulls", time.Minute, func() bool { return pulls(former) == 2 })
		a.Isolate(former)
		a.Until("only the new leader pulls", 20*time.Second, func() bool { // less than a pull that is not canceled
			next := a.Leader()
			return next != nil && pulls(next) == 2 && pulls(former) == 0
		})
	})
}

func TestRestorePointsJobFailsWithoutQuorum(t *testing.T) {
	// The backup folder is unusable, so backups/log fails before it records a point too. It would otherwise wait for
	// the archiver's mutex, which stops virtual time.
	folder := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(folder, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		const job = "backups/restore-points"
		a := m.Add("a", 3)
		a.Must(config.SetEntry("backup.folder", folder, 0), config.SetEntry("backup.daily", "12:00", 0))
		a.MustDo("backup.passphrase", map[string]string{"passphrase": "correct horse battery"}, nil)
		time.Sleep(3 * time.Second)
		h := a.Hosts()[0]
		awaitJobState(t, h, job, "running")
		a.Isolate(h)
		if awaitJobState(t, h, job, "failing") == "" {
			t.Error("the job has no error")
		}
		a.Heal()
		awaitJobState(t, h, job, "running")
	})
}
