package scenarios_test

import (
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/restore"
	"muster/internal/admin/backupsapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/testutil/simnet"
	"muster/log"
)

// TestConfirmRestoreWhileStarting: a node that has not applied the restore record yet must not report success.
func TestConfirmRestoreWhileStarting(t *testing.T) {
	w := &world{t: t, net: simnet.New(1), nodes: map[uint32]*node{}}
	w.node = w.newNode(1, nil)
	w.nodes[1] = w.node
	w.must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", CACert: []byte("x"), Version: log.NewestVersion, Node: member(1)}))
	if out, err := w.tryOperation("backup.confirm-restore", &operation.None{}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("while starting: %+v, %v", out, err)
	}

	w.must(restore.RecordEntry(restore.Source{ClusterID: "c-0"}))
	w.incarnation = cluster.IncarnationResult(w.must(cluster.StartEntry(1, "1.2.3", log.NewestVersion)).Value)
	if err := w.router.Start(); err != nil {
		t.Fatal(err)
	}
	w.runLeaderJobs()
	defer w.close()
	if operate[backupsapi.Done](w, "backup.confirm-restore", &operation.None{}); restore.Pending(w.machine) {
		t.Error("the started node did not confirm the restore")
	}
}
