package main

import (
	"testing"

	"muster/cmd/internal/node/operate/operatetest"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/log"
)

func TestUpgradeStatusShowsTheRaise(t *testing.T) {
	w := operatetest.NewAt(t, log.ServingVersion)
	s := &shell{t: t, w: w, data: w.Serve(t)}
	lacks(t, s.must("upgrade", "status", "--json"), "raise_at") // node2 cannot run the newest version yet

	w.Rig.Must(cluster.StartEntry(2, "1.0", log.NewestVersion))
	contains(t, s.must("upgrade", "status"), "raised automatically on", "muster upgrade postpone")
	contains(t, s.must("cluster", "version"), "automatically on")

	contains(t, s.must("upgrade", "postpone", "--for", "30d"), "not raised before")
	s.fails(fault.NotAcceptable, "not due before", "upgrade", "postpone")
	s.fails(fault.BadRequest, "", "upgrade", "postpone", "--for", "91d")

	s.must("cluster", "version", "raise")
	contains(t, s.must("upgrade", "status"), "no upgrade is in progress")
}
