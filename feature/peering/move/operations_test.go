package move

import (
	"testing"
	"time"

	"muster/feature/peering/move/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

func TestOnlyAMoveWithAProblemIsStuck(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		state.StartEntry(1, "failing@example.com", "p1", "north", true), state.StartEntry(2, "waiting@example.com", "p1", "north", true))
	m := state.Active(r.M, "failing@example.com")
	r.Must(state.UpdateEntry(m, func(m *state.Move) { m.Problem = "the peer is not reachable" }))
	for after, want := range map[time.Duration]int{stuckAfter - time.Second: 0, stuckAfter + time.Minute: 1} {
		if active, stuck := census(r.M, time.Unix(0, m.Advanced).Add(after)); active != 2 || len(stuck) != want {
			t.Errorf("after %v: %d active, stuck %v", after, active, stuck)
		}
	}
}
