package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// TestRoomFailoverAnnouncesNoLeave kills the node that has a room and one occupant's session. Whenever that session
// resumes, and whatever the room's next node has looked up before, the other occupants get no unavailable presence.
func TestRoomFailoverAnnouncesNoLeave(t *testing.T) {
	cases := map[string]func(t *testing.T, w *world, room jid.JID, bob *device){
		"the session is claimed but not attached": func(t *testing.T, w *world, _ jid.JID, bob *device) {
			w.claim(bob.session, bob.count, 2)
			w.down(3)
			time.Sleep(time.Second)
		},
		"another room has just started": func(t *testing.T, w *world, _ jid.JID, _ *device) {
			for node := uint32(1); node <= 2; node++ {
				w.login(fmt.Sprint("alice/", node)).send(fmt.Sprintf("<presence to='%s/alice'/>", roomAt(t, w, node)))
			}
			time.Sleep(2100 * time.Millisecond) // they wait two seconds for node 3
			w.down(3)
			time.Sleep(time.Second)
		},
	}
	for name, failover := range cases {
		t.Run(name, func(t *testing.T) {
			withRoomAtFailedNode(t, func(t *testing.T, w *world, room jid.JID, bob *device) {
				failover(t, w, room, bob)
				if err := bob.move(2); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if n := leavesSeen(w, room); n != 0 || !bobIsIn(t, w, room) {
					t.Errorf("alice got %d unavailable presences of bob; he is in the room: %v", n, bobIsIn(t, w, room))
				}
			})
		})
	}
}

// TestRoomFailoverDropsUnresumedClaim: a session that was claimed, but never attached, leaves the room when its record ends.
func TestRoomFailoverDropsUnresumedClaim(t *testing.T) {
	withRoomAtFailedNode(t, func(t *testing.T, w *world, room jid.JID, bob *device) {
		w.claim(bob.session, bob.count, 2)
		w.down(3)
		time.Sleep(7 * time.Minute) // its timeout is five
		if n := leavesSeen(w, room); n != 1 || bobIsIn(t, w, room) {
			t.Errorf("alice got %d unavailable presences of bob; he is in the room: %v", n, bobIsIn(t, w, room))
		}
	})
}

// withRoomAtFailedNode runs a test after node 3 has died with a room and bob's session. It is not yet declared down.
func withRoomAtFailedNode(t *testing.T, test func(t *testing.T, w *world, room jid.JID, bob *device)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.settle()
		room := roomAt(t, w, 3)
		w.addUser("alice", false)
		w.addUser("bob", false)
		w.step("home alice 1")
		w.step("home bob 2")
		w.login("alice/x").send("<presence/>")
		enter(w, room, "alice/x")
		bob := w.deviceAt(3, "bob/x")
		bob.send(fmt.Sprintf("<presence to='%s/bob'><x xmlns='%s'/></presence>", room, stanza.NSMUC))
		time.Sleep(5 * time.Second)
		w.die(3)
		time.Sleep(3 * time.Second)
		test(t, w, room, bob)
	})
}

// claim moves a session's record to a node, which is the first step of a resumption.
func (w *world) claim(s *router.Session, handled uint32, node uint32) {
	w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
	w.failClaims.Store(true)
	defer w.failClaims.Store(false)
	q := router.ResumeRequest{User: s.User(), ID: s.ID(), Key: []byte("key"), Handled: handled, Received: time.Now(), Sink: &wire{}}
	if _, _, err := w.nodes[node].router.Resume(w.t.Context(), q); err == nil || message.Claims(w.messages, q.ID) != 1 {
		w.t.Fatalf("the session is not claimed, or is attached: %v", err)
	}
}

// leavesSeen counts the unavailable presences of bob that alice got from a room.
func leavesSeen(w *world, room jid.JID) int {
	return len(slices.DeleteFunc(w.client("alice/x").take(), func(p *stanza.Packet) bool {
		return p.Type != stanza.TypeUnavailable || p.From != room.WithResource("bob")
	}))
}

// mustMessage applies an entry of the message log.
func (w *world) mustMessage(e *log.Entry) {
	w.t.Helper()
	if res, err := (keeper{w}).Propose(context.Background(), e); err != nil || res[0].Err != nil {
		w.t.Fatalf("%v: %v, %v", e.Kind, err, res)
	}
}

// TestSiteLoss: one site has a room and its successor, and an occupant's session and home node.
func TestSiteLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 4)
		defer w.close()
		for node, site := range []string{"west", "east", "east", "west"} {
			w.must(cluster.SiteEntry(uint32(node+1), site))
		}
		w.settle()
		var room jid.JID
		for i, home, next := 0, uint32(0), uint32(0); home != 3 || next != 2; i++ {
			room = jid.JID{Local: fmt.Sprint("room", i), Domain: "conference." + domain}
			home, _ = w.router.ServiceHome(room)
			next, _ = w.router.ServiceBackup(room)
		}

		w.steps("users alice bob", "home alice 1", "home bob 2")
		w.login("alice/x").send("<presence/>")
		enter(w, room, "alice/x")
		bob := w.deviceAt(3, "bob/x")
		bob.send(fmt.Sprintf("<presence to='%s/bob'><x xmlns='%s'/></presence>", room, stanza.NSMUC))
		time.Sleep(5 * time.Second)

		w.die(2)
		w.step("kill 3")
		w.down(2)
		if err := bob.move(4); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := fmt.Sprint(occupantsOf(t, w, room), leavesSeen(w, room)); got != "[alice:moderator bob:participant] 0" {
			t.Errorf("the occupants, and the leaves that alice saw: %s", got)
		}
	})
}
