package scenarios_test

import (
	"fmt"
	"testing"
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// A room message is in flight when the sender's node is partitioned. The room may yet receive it, so it must not bounce.
func TestRoomMessageInFlightAtAPartition(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
		knock(bob, room)
		w.settle()
		w.step("forget")
		w.net.Cut(host(1), host(3))
		say(w, "alice/x", room, "once")
		w.router.LeaderContact(time.Minute)
		time.Sleep(25 * time.Second)
		w.router.LeaderContact(0)
		healLinks(w)
		for _, p := range w.client("alice/x").take() {
			if p.Type == stanza.TypeError {
				t.Errorf("the sender received %s", p.AppendTo(nil))
			}
		}
		if got := fmt.Sprint(bob.bodies()); got != "[once]" {
			t.Errorf("the room delivered %s", got)
		}
	})
}
