package state_test

import (
	"testing"
	"time"

	"muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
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

func TestTransfersFollowTheirRecipientUntilTheyExpire(t *testing.T) {
	const robert = "robert@example.com"
	newLog := func() *rig {
		r := &rig{fsmtest.NewMessage(t, state.Module(), cluster.MessageModule())}
		r.Must(cluster.MessageVersionEntry(log.MovedTransfers))
		return r
	}
	source, target := newLog(), newLog()

	m := state.Put{TransferTime: fsmtest.Start.UnixNano(), TransferID: 1, Limit: 10}
	source.put(m)
	source.Must(state.FinishRenameEntry(user.Rename{From: bob, To: robert, Time: fsmtest.Start}))
	listed := state.TransfersTo(source.M, robert)
	if len(listed) != 1 || len(state.TransfersTo(source.M, bob)) != 0 {
		t.Fatalf("the new JID has %v, the old one %v", listed, state.TransfersTo(source.M, bob))
	}

	malformed := []byte{1}
	target.Must(state.TransfersEntry(robert, [][]byte{malformed, listed[0].ID}))
	if _, how := target.put(m); how != state.SameOrigin {
		t.Error("the target stored a retransmission")
	}
	if len(state.TransfersTo(target.M, robert)) != 1 {
		t.Error("the transfer would not follow a second move")
	}

	pruning := state.TransfersEntry(robert, nil)
	pruning.Time = fsmtest.Start.Add(8 * 24 * time.Hour)
	target.Must(pruning)
	if left := state.TransfersTo(target.M, robert); len(left) != 0 {
		t.Errorf("%v did not expire", left)
	}
}
