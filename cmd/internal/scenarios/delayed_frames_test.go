package scenarios_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router/stanza"
)

// What lay on a link that was cut comes when the user has another home, and must not undo what happened since.

// withLateNews plays a scene on four nodes: a room at node 3 with alice in it, who is at node 1, and bob at node 4, whose home is node 2.
func withLateNews(t *testing.T, scene func(t *testing.T, w *world, room jid.JID, bob *client)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 4)
		defer w.close()
		w.settle()
		room := roomAt(t, w, 3)
		w.addUser("alice", false)
		w.addUser("bob", false)
		w.step("home alice 1")
		w.step("home bob 2")
		w.login("alice/x").send("<presence/>")
		bob := w.loginAt(4, "bob/x")
		bob.send("<presence/>")
		enter(w, room, "alice/x")
		w.step("forget")
		scene(t, w, room, bob)
	})
}

func knock(c *client, room jid.JID) {
	c.send(fmt.Sprintf("<presence to='%s/bob'><x xmlns='%s'/></presence>", room, stanza.NSMUC))
}

func moveBob(w *world, node int) {
	w.step(fmt.Sprint("home bob ", node))
	time.Sleep(200 * time.Millisecond)
}

func healLinks(w *world) {
	w.net.HealAll()
	time.Sleep(20 * time.Second)
}

func bobIsIn(t *testing.T, w *world, room jid.JID) bool {
	t.Helper()
	answer, err := w.router.Call(context.Background(), room, rpc.Actor[[]byte, []byte]("rooms.show"), nil)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(string(answer), "bob@")
}

// seesThere reports whether the last presence that a client got of an address says that it is available.
func (c *client) seesThere(who jid.JID) (there bool) {
	for _, p := range c.take() {
		if p.Kind == stanza.KindPresence && p.From == who {
			there = p.Type == ""
		}
	}
	return there
}

func TestLateWishToEnter(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
		w.net.Cut(host(2), host(3))
		knock(bob, room)
		moveBob(w, 1)
		bob.send("<presence type='unavailable'/>")
		healLinks(w)
		if in, told := bobIsIn(t, w, room), bob.seesThere(room.WithResource("bob")); in || told {
			t.Errorf("who has left is in the room: %v, and is told to be: %v", in, told)
		}
	})
}

func TestLateLeave(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
		knock(bob, room)
		w.net.Cut(host(2), host(3))
		bob.send("<presence type='unavailable'/>")
		moveBob(w, 1)
		bob.send("<presence/>")
		knock(bob, room)
		healLinks(w)
		if !bobIsIn(t, w, room) {
			t.Error("who entered once more is out")
		}
	})
}

func TestWelcomeLostWithTheHome(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
		w.net.Cut(host(2), host(4))
		knock(bob, room)
		time.Sleep(time.Second) // the home has confirmed to the room's node what it got
		w.step("kill 2")
		time.Sleep(20 * time.Second)
		if in, told := bobIsIn(t, w, room), bob.seesThere(room.WithResource("bob")); !in || !told {
			t.Errorf("who entered is in the room: %v, and is told to be: %v", in, told)
		}
	})
}

// TestJoinDuringHomeMove: the join passes one home node, and the room sends the occupant list to the other.
func TestJoinDuringHomeMove(t *testing.T) {
	for _, lagging := range [][]uint32{{2, 4}, {2, 3}} {
		for _, presence := range []string{"<presence/>", "<presence type='unavailable'/>"} {
			for _, x := range []string{"<x xmlns='" + stanza.NSMUC + "'/>", ""} {
				withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
					bob.send(presence)
					catchUp := w.lagControlLog(lagging...)
					moveBob(w, 1)
					bob.send(fmt.Sprintf("<presence to='%s/bob'>%s</presence>", room, x))
					catchUp()
					time.Sleep(20 * time.Second)
					say(w, "alice/x", room, "hello")

					occupants, bodies := roomView(room, "bob", bob.take())
					if got := fmt.Sprint(occupants, bodies); got != "[alice:moderator bob:participant] [hello]" {
						t.Errorf("nodes %v lag, %s, join with %q: bob has %s", lagging, presence, x, got)
					}
				})
			}
		}
	}
}

// TestJoinDuringSlowHomeMove: the room's answer to the repeated join goes to the other home node too.
func TestJoinDuringSlowHomeMove(t *testing.T) {
	for lag, want := range map[time.Duration]string{8 * time.Second: "", time.Minute: stanza.TypeError} {
		withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
			catchUp := w.lagControlLog(2, 4)
			moveBob(w, 1)
			knock(bob, room)
			time.Sleep(lag)
			catchUp()
			time.Sleep(2 * time.Minute)

			answer := bob.lastFrom(room.String() + "/bob")
			if answer == nil || answer.Type != want {
				t.Errorf("after a lag of %v, the answer is %v, want the type %q", lag, answer, want)
			}
			if seated := bobIsIn(t, w, room); seated != (want == "") {
				t.Errorf("after a lag of %v, bob is an occupant: %t", lag, seated)
			}
		})
	}
}

func TestLateMark(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
		w.net.Cut(host(2), host(4))
		knock(bob, room)
		moveBob(w, 1)
		bob.send("<presence type='unavailable'/>")
		healLinks(w)
		w.step("kill 3") // the room's next home goes by the marks
		time.Sleep(20 * time.Second)
		if bobIsIn(t, w, room) {
			t.Error("who has left is in the room")
		}
	})
}

func TestLatePresence(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, _ jid.JID, bob *client) {
		other := w.login("bob/y")
		other.send("<presence/>")
		w.net.Cut(host(2), host(4))
		other.send("<presence type='unavailable'/>")
		moveBob(w, 1)
		other.send("<presence/>")
		healLinks(w)
		if !bob.seesThere(jid.MustParse("bob@" + domain + "/y")) {
			t.Error("who is back is seen to be gone")
		}
	})
}

func TestEndThatTheHomeMissed(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, _ jid.JID, _ *client) {
		other := w.login("bob/y")
		other.send("<presence/>")
		moveBob(w, 1)
		time.Sleep(3 * time.Minute) // no node has started lately
		w.net.Cut(host(1), host(2))
		other.send("<presence type='unavailable'/>")
		moveBob(w, 2)
		third := w.loginAt(4, "bob/z")
		third.send("<presence/>")
		moveBob(w, 3)
		healLinks(w)
		if third.seesThere(jid.MustParse("bob@" + domain + "/y")) {
			t.Error("who had left before the login is seen to be there")
		}
	})
}

func TestIsolatedNodeHandsOnWhatWasSaid(t *testing.T) {
	withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
		knock(bob, room)
		w.router.LeaderContact(time.Minute)
		w.settle()
		say(w, "bob/x", room, "kept")
		if got := fmt.Sprint(w.client("alice/x").bodies()); got != "[kept]" {
			t.Errorf("heard %s", got)
		}
	})
}

// TestRoomChangeWithLaggingHome: a client that learns of an administrator's change finds it in the room.
func TestRoomChangeWithLaggingHome(t *testing.T) {
	withUsers(t, 3, func(t *testing.T, w *world) {
		room := roomAt(t, w, 3)
		w.step("home bob 2")
		bob := w.loginAt(2, "bob/x")
		change := func(operation string, fields ...string) {
			time.AfterFunc(time.Second, w.lagControlLog(3))
			w.do(operation, append(fields, "room="+room.String()))
		}

		change("room.create", "owner=alice@"+domain, "members_only=true")
		bob.send(fmt.Sprintf("<iq type='get' id='i' to='%s'><query xmlns='%s'/></iq>", room, stanza.NSDiscoInfo))
		time.Sleep(2 * time.Second)
		if got := bob.take(); len(got) != 1 || got[0].IsError() {
			t.Errorf("the new room answers %v", got)
		}

		change("room.affiliation", "jid=bob@"+domain, "affiliation=member")
		knock(bob, room)
		time.Sleep(2 * time.Second)
		if !bobIsIn(t, w, room) {
			t.Errorf("the new member gets %v", bob.take())
		}
	})
}
