package scenarios_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/jid"
	"muster/log"
)

// TestConfirmedRoomMessagesSurviveCrash: the client's node, the room's node and its backup crash together. The client
// gets what it has not confirmed, also if it has confirmed more than a resumption replays, and nothing else.
// From cluster version 8 its session ends instead (TestRoomThatLostItsNumberingResetsSessions).
func TestConfirmedRoomMessagesSurviveCrash(t *testing.T) {
	for _, confirmed := range []int{5, 1100} {
		t.Run(fmt.Sprint(confirmed, " confirmed"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newClusterAt(t, log.LostOccupantLists-1, 3)
				defer w.close()
				w.settle()
				var room jid.JID
				for i := 0; room.IsZero(); i++ {
					if i == 100 {
						t.Fatal("no room is at nodes 2 and 3")
					}
					candidate := jid.JID{Local: fmt.Sprint("room", i), Domain: "conference." + domain}
					home, _ := w.router.ServiceHome(candidate)
					if backup, _ := w.nodes[home].router.ServiceBackup(candidate); home != 1 && backup != 1 {
						room = candidate
					}
				}
				for _, name := range []string{"alice", "bob"} {
					w.addUser(name, false)
					w.step("home " + name + " 1")
				}
				alice, bob := w.deviceAt(1, "alice/x"), w.deviceAt(3, "bob/x")
				alice.send(fmt.Sprintf("<presence to='%s/alice'/>", room))
				bob.send(fmt.Sprintf("<presence to='%s/bob'/>", room))
				w.noProbes.Store(true)
				records, began := w.messages.Index(), time.Now()
				for i := range confirmed + 3 {
					alice.send(fmt.Sprintf("<message type='groupchat' to='%s'><body>%d</body></message>", room, i))
					if i < confirmed {
						bob.hear(0, true)
					}
				}
				time.Sleep(6 * time.Second)
				if extra, most := int(w.messages.Index()-records)-confirmed-3, int(time.Since(began)/(5*time.Second)); extra > most {
					t.Errorf("confirmations took %d log records, want at most %d", extra, most)
				}
				w.die(2)
				w.die(3)
				w.down(2)
				w.down(3)
				if err := bob.move(1); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
				if bob.hear(0, true); len(bob.read) != confirmed+3 || bob.again != 0 {
					t.Errorf("%d of %d messages arrived, %d of them twice", len(bob.read), confirmed+3, bob.again)
				}
			})
		})
	}
}
