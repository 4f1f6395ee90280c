package webservices

import (
	"testing"

	"muster/fsm/cluster"
)

func TestBackupNode(t *testing.T) {
	primary, down := cluster.Node{ID: 1, Up: true}, cluster.Node{ID: 2}
	nodes := []cluster.Node{primary, down, {ID: 3, Up: true, Witness: true}, {ID: 4, Up: true}}
	if got := backupNode(nodes, primary, down); got.ID != 4 {
		t.Errorf("the backup is node %d, want the one that is up", got.ID)
	}
	if got := backupNode(nodes[:3], primary, down); got.ID != down.ID {
		t.Errorf("with no other node up, the backup is node %d", got.ID)
	}
}
