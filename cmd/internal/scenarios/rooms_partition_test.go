package scenarios_test

import (
	"fmt"
	"testing"
	"time"

	"muster/internal/jid"
)

// TestRoomAfterQuorumLoss: no node is declared down, but the room begins again while an occupant's node is still isolated.
func TestRoomAfterQuorumLoss(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, _ *client) {
		w.addUser("carol", false)
		w.step("home carol 2")
		carol := w.loginAt(2, "carol/x")
		carol.send("<presence to='" + room.String() + "/carol'/>")
		w.down(4) // every node wakes its rooms once
		time.Sleep(5 * time.Second)

		for _, id := range []uint32{2, 3} {
			w.nodes[id].router.LeaderContact(time.Minute)
		}
		w.net.Cut(host(2), host(3))
		time.Sleep(5 * time.Second)
		w.nodes[3].router.LeaderContact(0)
		occupantsOf(t, w, room)

		w.net.HealAll()
		w.nodes[2].router.LeaderContact(0)
		time.Sleep(20 * time.Second)
		say(w, "alice/x", room, "hello")

		occupants, bodies := roomView(room, "carol", carol.take())
		if got := fmt.Sprint(occupantsOf(t, w, room), occupants, bodies); got != "[alice:moderator carol:participant] [alice:moderator carol:participant] [hello]" {
			t.Errorf("the room, carol's view and her messages are %s", got)
		}
	})
}
