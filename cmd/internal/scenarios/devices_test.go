package scenarios_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/router/stanza"
)

const enableCarbons = "<iq type='set' id='carbons'><enable xmlns='urn:xmpp:carbons:2'/></iq>"

func withUsers(t *testing.T, nodes uint32, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, nodes)
		defer w.close()
		w.addUser("alice", false)
		w.addUser("bob", false)
		w.settle()
		test(t, w)
	})
}

// forms lists how a client has received messages with a body: as "original" or "copy".
func forms(got []*stanza.Packet) (all []string) {
	for _, p := range got {
		switch {
		case p.Has(stanza.NSClient, "body"):
			all = append(all, "original")
		case p.Has(stanza.NSCarbons, ""):
			all = append(all, "copy")
		}
	}
	return all
}

func queuedFor(w *world, name string) int {
	w.step("wait 1s")
	return len(message.Queue(w.router.Messages(), at(name)))
}

// TestExpiredSessionsMessages: a laptop's session ends with more messages than any ring of recent ones holds.
func TestExpiredSessionsMessages(t *testing.T) {
	const lines = 100
	for name, c := range map[string]struct {
		before, after, child string // what the phone sends around the messages, and an element in each
		want                 string
	}{
		"carbons":               {before: enableCarbons, want: "copy"},
		"no carbons":            {want: "original"},
		"carbons enabled later": {after: enableCarbons, want: "original"},
		"private messages":      {before: enableCarbons, child: "<private xmlns='urn:xmpp:carbons:2'/>", want: "original"},
	} {
		t.Run(name, func(t *testing.T) {
			withUsers(t, 1, func(t *testing.T, w *world) {
				alice, laptop, phone := w.login("alice/desk"), w.login("bob/laptop"), w.login("bob/phone")
				laptop.send("<presence/>")
				if c.before != "" {
					phone.send(c.before)
				}
				phone.send("<presence/>")

				for i := range lines {
					alice.send(fmt.Sprintf("<message type='chat' id='%d' to='bob@example.com/laptop'><body>hi</body>%s</message>", i, c.child))
				}
				if c.after != "" {
					phone.send(c.after)
				}
				laptop.session.End(false, laptop.take())

				if n := queuedFor(w, "bob"); n != lines {
					t.Errorf("%d messages are queued before any client has acknowledged one, want %d", n, lines)
				}
				phone.confirm()
				if n := queuedFor(w, "bob"); n != 0 {
					t.Errorf("%d messages are still queued for the phone's next login", n)
				}
				if got := forms(phone.take()); !slices.Equal(got, slices.Repeat([]string{c.want}, lines)) {
					t.Errorf("the phone received %v, want each %s once", got, c.want)
				}
			})
		})
	}
}

// TestAcknowledgedCopyConfirms: the laptop sleeps, and the phone acknowledges its copy.
func TestAcknowledgedCopyConfirms(t *testing.T) {
	for name, c := range map[string]struct {
		presence, child string
		queued          int
	}{
		"archived":          {"<presence/>", "", 0},
		"not archived":      {"<presence/>", "<no-permanent-store xmlns='urn:xmpp:hints'/>", 1},
		"negative priority": {"<presence><priority>-1</priority></presence>", "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			withUsers(t, 1, func(t *testing.T, w *world) {
				alice, laptop, phone := w.login("alice/desk"), w.login("bob/laptop"), w.login("bob/phone")
				laptop.send("<presence/>")
				phone.send(enableCarbons)
				phone.send(c.presence)
				alice.send("<message type='chat' id='1' to='bob@example.com/laptop'><body>hi</body>" + c.child + "</message>")

				phone.confirm()
				if n, got := queuedFor(w, "bob"), forms(phone.take()); n != c.queued || !slices.Equal(got, []string{"copy"}) {
					t.Errorf("the phone received %v, and %d messages are queued, want %d", got, n, c.queued)
				}
			})
		})
	}
}

// TestCopyBeforeInitialPresence: the offline queue still has the message when the phone becomes available.
func TestCopyBeforeInitialPresence(t *testing.T) {
	withUsers(t, 1, func(t *testing.T, w *world) {
		alice, laptop, phone := w.login("alice/desk"), w.login("bob/laptop"), w.login("bob/phone")
		laptop.send("<presence/>")
		phone.send(enableCarbons)
		alice.send("<message type='chat' id='1' to='bob@example.com'><body>hi</body></message>")
		phone.send("<presence/>")

		if got := forms(phone.take()); !slices.Equal(got, []string{"copy"}) {
			t.Errorf("the phone received %v, want one copy", got)
		}
	})
}

// TestLapsedSessionsMessages: a lost session's messages go to a device without carbons when the grace period ends.
func TestLapsedSessionsMessages(t *testing.T) {
	withUsers(t, 3, func(t *testing.T, w *world) {
		alice, desk := w.login("alice/desk"), w.login("bob/desk")
		desk.send("<presence/>")
		w.deviceAt(3, "bob/laptop")
		alice.send("<message type='chat' id='1' to='bob@example.com/laptop'><body>hi</body></message>")
		w.step("wait 1s")

		w.step("kill 3")
		w.step("wait 35s")
		got := slices.DeleteFunc(desk.take(), func(p *stanza.Packet) bool { return p.Kind != stanza.KindMessage })
		if len(got) != 1 || !got[0].Has(stanza.NSDelay, "delay") {
			t.Errorf("the desk received %v, want the message with a delay stamp", got)
		}
	})
}

// TestTemporaryRoomWaitsForLapsedSession: its only occupant is no longer listed, and is back when it resumes.
func TestTemporaryRoomWaitsForLapsedSession(t *testing.T) {
	withUsers(t, 3, func(t *testing.T, w *world) {
		room := roomAt(t, w, 1)
		bob := w.deviceAt(3, "bob/phone")
		bob.send("<presence to='" + room.String() + "/bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		bob.send("<iq type='set' id='open' to='" + room.String() + "'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>")
		bob.hear(0, true)
		w.step("wait 6s")

		w.step("kill 3")
		for _, c := range []struct {
			wait string
			want int
		}{{"29s", 1}, {"2s", 0}, {"1m", 0}} {
			if w.step("wait " + c.wait); len(occupantsOf(t, w, room)) != c.want {
				t.Fatalf("after another %s, the room lists %v", c.wait, occupantsOf(t, w, room))
			}
		}

		if err := bob.move(2); err != nil {
			t.Fatal(err)
		}
		w.step("wait 1s")
		if got := occupantsOf(t, w, room); !slices.Equal(got, []string{"bob:moderator"}) {
			t.Errorf("after the resumption, the room lists %v", got)
		}
	})
}

// TestRoomRecognizesResentMessage: clients with generated resources send one message with one origin-id.
func TestRoomRecognizesResentMessage(t *testing.T) {
	for name, c := range map[string]struct {
		together bool // the second client is there before the first one writes
		want     int
	}{
		"after a new login": {false, 1},
		"another client":    {true, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 1)
				defer w.close()
				w.addUser("alice", false)
				w.addUser("bob", false)
				w.settle()
				room, alice := roomAt(t, w, 1), w.login("alice/x")
				enter(w, room, "alice/x")

				join := func(nick string) *client {
					bob := w.login("bob/")
					bob.send("<presence to='" + room.String() + "/" + nick + "'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
					time.Sleep(time.Second)
					return bob
				}
				text := "<message type='groupchat' id='1' to='" + room.String() + "'><body>hi</body><origin-id xmlns='urn:xmpp:sid:0' id='1'/></message>"

				first := join("bob")
				var second *client
				if c.together {
					second = join("robert")
				}
				first.send(text)
				if !c.together {
					first.session.End(false, nil)
					time.Sleep(time.Second)
					second = join("bob")
				}
				second.send(strings.Replace(text, "</body>", "</body><delay xmlns='urn:xmpp:delay' stamp='2000-01-01T00:00:00Z'/>", 1))

				if got := alice.bodies(); len(got) != c.want {
					t.Errorf("the room sent %v, want %d messages", got, c.want)
				}
			})
		})
	}
}

// TestMessageReroutedTwiceStaysQueued: the phone has the original only after a later message that it has acknowledged.
func TestMessageReroutedTwiceStaysQueued(t *testing.T) {
	withUsers(t, 1, func(t *testing.T, w *world) {
		alice, laptop := w.login("alice/desk"), w.login("bob/laptop")
		laptop.send("<presence/>")
		alice.send("<message type='chat' id='1' to='bob@example.com/laptop'><body>hi</body></message>")

		tablet, phone := w.login("bob/tablet"), w.login("bob/phone")
		phone.send("<presence/>") // before carbons, or it would get the first message now
		phone.send(enableCarbons)
		tablet.send("<presence/>")
		alice.send("<message type='chat' id='2' to='bob@example.com/tablet'><body>hi</body></message>")
		phone.confirm()
		tablet.confirm()
		tablet.take()

		laptop.session.End(false, laptop.take())
		w.settle()
		tablet.session.End(false, tablet.take())
		if n := queuedFor(w, "bob"); n != 1 {
			t.Errorf("%d messages are queued, want the one that no client has acknowledged", n)
		}
	})
}

// TestDirectedPresenceOfLostSession: the sender has no presence row, so only its home node can withdraw it.
func TestDirectedPresenceOfLostSession(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"the grace period ends": 30 * time.Second, "the record is deleted": 10 * time.Second} {
		t.Run(name, func(t *testing.T) {
			withUsers(t, 3, func(t *testing.T, w *world) {
				alice, bob := w.login("alice/desk"), w.deviceAt(3, "bob/laptop")
				alice.send("<presence/>")
				bob.send("<presence type='unavailable'/>")
				bob.send("<presence to='alice@example.com'/>")
				w.step("wait 1s")
				alice.take()
				withdrawn := func() bool {
					return slices.ContainsFunc(alice.take(), func(p *stanza.Packet) bool { return p.Type == stanza.TypeUnavailable })
				}

				w.step("kill 3")
				if time.Sleep(timeout - 2*time.Second); withdrawn() {
					t.Error("it was withdrawn early")
				}
				if timeout < 30*time.Second {
					w.mustMessage(message.ForgetEntry(message.Ended{Session: bob.session.ID()}))
				}
				if time.Sleep(3 * time.Second); !withdrawn() {
					t.Error("it was not withdrawn")
				}
			})
		})
	}
}
