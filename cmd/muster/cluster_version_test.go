package main

import (
	"fmt"
	"testing"

	"muster/cmd/internal/node/operate/operatetest"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/log"
)

func TestClusterVersion(t *testing.T) {
	newest := fmt.Sprint(log.NewestVersion)
	w := operatetest.NewAt(t, 1)
	s := &shell{t: t, w: w, data: w.Serve(t)}
	contains(t, s.must("cluster", "version"), "Cluster version 1 is in force; "+newest+" requires upgrading", "node2  1.0      yes  1")
	s.fails(fault.NotAcceptable, "node2 (release 1.0) supports version 1 at most", "cluster", "version", "raise")

	w.Rig.Must(cluster.StartEntry(2, "2.0", log.NewestVersion))
	contains(t, s.must("cluster", "version", "show"), "it is raised to "+newest+" automatically on", "or now with muster cluster version raise")
	contains(t, s.must("cluster", "version", "raise"), "cluster version "+newest+" is in force")
	contains(t, s.must("cluster", "version"), "the newest that this release supports")
	s.fails(fault.Conflict, "the newest that this release supports", "cluster", "version", "raise")
	if v := w.Rig.M.Version(); v != log.NewestVersion {
		t.Errorf("the machine is at version %d", v)
	}
}
