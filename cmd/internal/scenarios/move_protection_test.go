package scenarios_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	moves "muster/feature/peering/move/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/testutil/simnet"
)

// TestProtectionDuringAMove: the hold or the wall comes when the account is already locked for its handover.
func TestProtectionDuringAMove(t *testing.T) {
	hold := func(w *world) {
		w.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{at("dan")}}, nil)
	}
	wall := func(w *world) {
		w.do("wall.set", []string{"name=Merger", "side_a=domain:other.example", "side_b=domain:" + domain})
	}
	for _, tc := range []struct {
		name    string
		protect func(*world)
		force   bool
		refusal string
	}{
		{"hold", hold, false, "is under a legal hold"},
		{"wall", wall, false, "is behind an ethical wall"},
		{"forced", wall, true, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := simnet.New(1)
				a, b := newCluster(t, 1, onPeerNetwork(t, network, "a")), newCluster(t, 1, onPeerNetwork(t, network, "b"))
				defer a.close()
				defer b.close()
				a.addUser("dan", false)
				b.addUser("pat", false)
				a.startRecording(false) // raises the version of the message log
				b.startRecording(false)
				b.must(config.SetEntry("peering.accept_moves_from", "a", 0))
				pairWorlds(t, a, b, "pat")

				if err := a.call("user.move", map[string]any{"users": []string{at("dan")}, "to": "b", "force": tc.force}, nil); err != nil {
					t.Fatal(err)
				}
				for begun := time.Now(); moves.Active(a.machine, at("dan")).GetPhase() != moves.Switching; time.Sleep(10 * time.Millisecond) {
					if time.Since(begun) > time.Minute {
						t.Fatal("the account is not locked")
					}
				}
				tc.protect(a)
				time.Sleep(2 * time.Minute)

				stays := tc.refusal != ""
				u, _ := user.Get(a.machine, at("dan"))
				ended := moves.Finished(a.machine, at("dan"))
				if u.Active() != stays || user.Exists(b.machine, at("dan")) == stays || !strings.Contains(ended.GetProblem(), tc.refusal) {
					t.Errorf("active on the source: %v; on the target: %v; move: %v", u.Active(), user.Exists(b.machine, at("dan")), ended)
				}
			})
		})
	}
}
