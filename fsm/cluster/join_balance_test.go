package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// growing is a cluster of the newest release whose first node has started and has twelve users.
type growing struct{ *fsmtest.Rig }

func newGrowing(t *testing.T, version log.ClusterVersion) growing {
	g := growing{fsmtest.New(t, cluster.Module(), config.Module(), user.Module())}
	g.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: version, Node: newest("n1")}), config.AddDomainEntry("x.org"))
	g.start(1)
	populate(g.Rig, 0, 12)
	return g
}

func (g growing) admit(m cluster.Member) uint32 {
	hash := cluster.HashToken([]byte(m.Name))
	g.Must(cluster.TokenEntry(hash, fsmtest.Start.Add(time.Hour)))
	return cluster.NodeIDResult(g.Must(cluster.JoinEntry(hash, m)).Value)
}

func (g growing) start(id uint32) { g.Must(cluster.StartEntry(id, "muster", log.NewestVersion)) }

func (g growing) join(name string) { g.start(g.admit(newest(name))) }

func (g growing) ordered() bool {
	_, ordered := cluster.BalanceRequested(g.M)
	return ordered
}

// settlesAt takes the leader's steps for as long as a rebalancing is ordered.
func (g growing) settlesAt(want string) {
	g.TB.Helper()
	for g.ordered() {
		g.Must(cluster.RebalanceEntry(2))
	}
	if got := counts(g.Rig); got != want {
		g.TB.Errorf("users per node: %s, want %s", got, want)
	}
	g.Verify()
}

func (g growing) pin(node uint32, from, to int) {
	for i := from; i < to; i++ {
		g.Must(cluster.AssignEntry([]string{name(i)}, node))
	}
}

func (g growing) assignment(user string) cluster.Assignment {
	a, _ := cluster.AssignmentOf(g.M, user)
	return a
}

func TestJoinOrdersRebalancing(t *testing.T) {
	for title, test := range map[string]func(g growing){
		"one after the other": func(g growing) {
			g.join("n2")
			g.settlesAt("map[1:6 2:6]")
			g.join("n3")
			g.settlesAt("map[1:4 2:4 3:4]")
		},
		"a step on its way gives nobody to a node that has not started": func(g growing) {
			g.join("n2")
			g.Must(cluster.RebalanceEntry(2))
			third := g.admit(newest("n3"))
			g.Refused(cluster.RebalanceEntry(2), fault.Stale)
			g.start(third)
			g.settlesAt("map[1:4 2:4 3:4]")
		},
		"stopped for good": func(g growing) {
			second := g.admit(newest("n2"))
			g.Must(cluster.BalanceEntry(true))
			g.start(second)
			g.start(second)
			g.settlesAt("map[1:12 2:0]")

			witness := newest("w")
			witness.Witness = true
			g.start(g.admit(witness))
			g.settlesAt("map[1:12 2:0 3:0]")
		},
		"another mode": func(g growing) {
			for i, mode := range []string{cluster.Manual, cluster.ActiveStandby} {
				g.Must(cluster.ModeEntry(mode))
				g.join(fmt.Sprint("n", i+2))
			}
			g.settlesAt("map[1:12 2:0 3:0]")
		},
		"another mode after the join": func(g growing) {
			g.join("n2")
			g.Must(cluster.ModeEntry(cluster.Manual))
			g.settlesAt("map[1:12 2:0]")
		},
		"after a restore": func(g growing) {
			g.pin(1, 0, 12)
			g.Must(cluster.InitEntry(cluster.Init{ID: "c-2", Node: newest("restored"), Replaces: "c-1"}))
			g.start(2)
			g.join("n2")
			g.settlesAt("map[2:6 3:6]")
		},
		"pinned users stay": func(g growing) {
			g.pin(1, 0, 8)
			g.Must(user.RenameEntry(name(0), "renamed@x.org"))
			g.join("n2")
			g.join("n3")
			g.settlesAt("map[1:8 2:2 3:2]")

			g.Must(cluster.RebalanceEntry(2)) // it was on its way when the order ended
			if a := g.assignment("renamed@x.org"); a.Home != 1 || !a.Pinned || g.assignment(name(1)).Home != 1 {
				g.TB.Errorf("a pinned user has moved: %+v", a)
			}
			if left := cluster.Unbalanced(g.M); left != 0 {
				g.TB.Errorf("%d pinned users count as unbalanced", left)
			}
		},
		"an administrator's order moves pinned users last": func(g growing) {
			g.pin(1, 0, 8)
			g.join("n2")
			g.Must(cluster.BalanceEntry(false))
			g.settlesAt("map[1:6 2:6]")
			if a := g.assignment(name(0)); a.Home != 2 || a.Pinned || g.assignment(name(11)).Home != 2 {
				g.TB.Errorf("a moved user: %+v", a)
			}
		},
		"a pin is no move, and ends without a named node": func(g growing) {
			before := g.assignment(name(0))
			g.pin(1, 0, 1)
			if a := g.assignment(name(0)); !a.Pinned || a.Revision != before.Revision {
				g.TB.Errorf("pinned: %+v, before: %+v", a, before)
			}
			g.pin(0, 0, 1)
			if a := g.assignment(name(0)); a != before {
				g.TB.Errorf("no longer pinned: %+v, before: %+v", a, before)
			}
		},
	} {
		t.Run(title, func(t *testing.T) { test(newGrowing(t, log.NewestVersion)) })
	}
}

func TestJoinAndUpgradeOfEarlierVersionMoveNobody(t *testing.T) {
	g := newGrowing(t, log.JoinRebalancing-1)
	g.pin(1, 0, 1)
	g.join("n2")
	g.Must(cluster.VersionEntry(log.JoinRebalancing))
	g.start(2)
	g.settlesAt("map[1:12 2:0]")
	if g.assignment(name(0)).Pinned {
		t.Error("the row has a field that the previous release does not write")
	}
}
