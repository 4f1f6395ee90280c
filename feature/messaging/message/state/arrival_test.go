package state_test

import (
	"testing"

	"muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
)

func TestMessageHeldTooLateIsArchived(t *testing.T) {
	r := fsmtest.NewMessage(t, state.Module(), cluster.MessageModule())
	for v := r.M.Version() + 1; v <= log.NewestVersion; v++ {
		r.Must(cluster.MessageVersionEntry(v))
	}
	held := func(hold uint64, xml string) *log.Entry {
		return state.PutEntry(state.Put{From: alice, To: bob, XML: []byte(xml), KeepReceived: true, Limit: 10, Hold: hold})
	}
	r.Must(held(7, "<early/>"), state.EndHoldEntry(7), held(7, "<late/>"), held(8, "<next-move/>"))
	page, err := state.Read(r.M, state.Query{Owner: bob, Max: 10})
	if err != nil || len(page.Messages) != 1 || string(page.Messages[0].XML) != "<late/>" || page.Messages[0].ForPeer {
		t.Errorf("the archive has %v: %v", page.Messages, err)
	}
	if got := state.Queue(r.M, bob); len(got) != 3 {
		t.Errorf("the queue has %v", got)
	}
}
