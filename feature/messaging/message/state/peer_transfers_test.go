package state_test

import (
	"testing"
	"time"

	"muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
)

func TestTransfersAreStoredOnce(t *testing.T) {
	r := &rig{fsmtest.NewMessage(t, state.Module(), cluster.MessageModule())}
	m := state.Put{TransferTime: fsmtest.Start.UnixNano(), TransferID: 1, Limit: 10, ForPeer: true}
	r.put(m)
	if _, how := r.put(m); how != state.New || state.QueuedForPeer(r.M, bob) {
		t.Fatal("the fields took effect before cluster version 5")
	}
	r.Must(state.TakenEntry([]state.Taken{{Owner: bob, Numbers: state.Queue(r.M, bob)}}, nil))

	r.Must(cluster.MessageVersionEntry(5))
	first, _ := r.put(m)
	if !state.QueuedForPeer(r.M, bob) {
		t.Error("the message is not marked as queued for a peer")
	}
	r.Must(state.TakenEntry([]state.Taken{{Owner: bob, Numbers: []uint64{first}}}, nil))
	for _, step := range []struct {
		days int
		want state.Repeat
	}{{6, state.SameOrigin}, {8, state.New}} {
		now := fsmtest.Start.Add(time.Duration(step.days) * 24 * time.Hour)
		pruning := state.PutEntry(usual(state.Put{TransferTime: now.UnixNano(), TransferID: 64}))
		pruning.Time = now
		r.Must(pruning)
		if _, how := r.put(m); how != step.want {
			t.Errorf("a repeat after %d days: %v, want %v", step.days, how, step.want)
		}
	}
}
