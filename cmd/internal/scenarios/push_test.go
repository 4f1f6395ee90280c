package scenarios_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/router"
	"muster/router/stanza"
)

// Asleep implements router.Sleeper.
func (c *client) Asleep() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asleep
}

// notified returns the last request to a push service that a client got since it was last asked.
func (c *client) notified() (last *stanza.Packet) {
	for _, p := range c.take() {
		if p.Kind == stanza.KindIQ && strings.HasPrefix(p.ID, "push-") {
			last = p
		}
	}
	return last
}

// pushWorld is a cluster where alice's phone is woken by a service, and bob writes to her.
func pushWorld(t *testing.T, nodes uint32, play func(w *world, alice, bob, relay *client)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, nodes)
		defer w.close()
		for _, name := range []string{"alice", "bob", "relay"} {
			w.addUser(name, false)
		}
		last := nodes // the first ones may die
		alice, bob, relay := w.loginAt(1, "alice/phone"), w.loginAt(last, "bob/pad"), w.loginAt(last, "relay/in")
		for _, c := range []*client{alice, bob, relay} {
			c.send("<presence/>")
		}
		alice.request("", "set", "<enable xmlns='urn:xmpp:push:0' jid='relay@example.com/in' node='n1'/>")
		w.settle()
		relay.take()
		play(w, alice, bob, relay)
	})
}

func (c *client) write(text string) {
	c.send("<message type='chat' to='alice@example.com'><body>" + text + "</body></message>")
	c.w.settle()
}

// TestPushSleeper: a client whose connection stands, or can be resumed, is woken if nobody looks at it.
func TestPushSleeper(t *testing.T) {
	pushWorld(t, 2, func(w *world, alice, bob, relay *client) {
		bob.write("one")
		if p := relay.notified(); p != nil {
			t.Errorf("a client that is awake was woken: %s", p.AppendTo(nil))
		}
		alice.mu.Lock()
		alice.asleep = true
		alice.mu.Unlock()
		time.Sleep(2 * time.Minute) // it was not: what it was sent waits on
		if relay.notified() == nil {
			t.Error("a client that turned out to be asleep was not woken")
		}
		time.Sleep(time.Minute)
		relay.take()
		bob.write("two")
		if relay.notified() == nil {
			t.Error("a client that sleeps was not woken")
		}
	})
}

// TestPushAfterAnotherDeviceHasAcknowledged: the phone's connection is dead, and the desk empties the offline queue.
func TestPushAfterAnotherDeviceHasAcknowledged(t *testing.T) {
	for name, c := range map[string]struct {
		to           string
		acknowledges bool
	}{
		"the desk has the copy":     {to: "alice@example.com/phone"},
		"the desk has the original": {to: "alice@example.com"},
		"the phone has it too":      {to: "alice@example.com/phone", acknowledges: true},
	} {
		t.Run(name, func(t *testing.T) {
			pushWorld(t, 1, func(w *world, phone, bob, relay *client) {
				phone.session.Record(router.Record{Key: []byte("key"), Timeout: 5 * time.Minute})
				desk := w.login("alice/desk")
				desk.send(enableCarbons)
				desk.send("<presence><show>away</show></presence>")
				time.Sleep(5 * time.Second) // past the replay after the start, which would hold the alert

				bob.send("<message type='chat' to='" + c.to + "'><body>hi</body></message>")
				desk.confirm()
				if c.acknowledges {
					phone.confirm()
				}
				if n := queuedFor(w, "alice"); n != 0 || relay.notified() != nil {
					t.Fatalf("%d messages are queued, or a phone that seems awake was woken", n)
				}

				phone.mu.Lock()
				phone.asleep = true
				phone.mu.Unlock()
				time.Sleep(2 * time.Minute)
				if woken := relay.notified() != nil; woken == c.acknowledges {
					t.Errorf("woken: %t", woken)
				}
			})
		})
	}
}

// TestPushForMessageBeforeSecondLook: the connection is found dead only after the look that an earlier message caused.
func TestPushForMessageBeforeSecondLook(t *testing.T) {
	pushWorld(t, 1, func(_ *world, alice, bob, relay *client) {
		bob.write("one")
		alice.confirm()
		time.Sleep(55 * time.Second)
		bob.write("two")
		time.Sleep(30 * time.Second)

		alice.mu.Lock()
		alice.asleep = true
		alice.mu.Unlock()
		time.Sleep(time.Minute)
		if relay.notified() == nil {
			t.Error("the phone was not woken for the second message")
		}
	})
}

// TestPushInRooms: a client that is in a room and sleeps is woken for what mentions its user, and not for what they say themselves.
func TestPushInRooms(t *testing.T) {
	pushWorld(t, 2, func(w *world, alice, bob, relay *client) {
		bob.send("<presence to='talk@conference.example.com/Bob'/>")
		alice.send("<presence to='talk@conference.example.com/Queen'/>")
		w.settle()
		say := func(c *client, text string) *stanza.Packet {
			c.send("<message type='groupchat' to='talk@conference.example.com'><body>" + text + "</body></message>")
			w.settle()
			return relay.notified()
		}
		relay.take()
		if p := say(bob, "Queen?"); p != nil {
			t.Errorf("a client that is awake was woken: %s", p.AppendTo(nil))
		}
		alice.mu.Lock()
		alice.asleep = true
		alice.mu.Unlock()
		if p := say(alice, "queen, that is me"); p != nil {
			t.Errorf("woken for what the user said: %s", p.AppendTo(nil))
		}
		if p := say(bob, "nobody"); p != nil {
			t.Errorf("woken for what mentions nobody: %s", p.AppendTo(nil))
		}
		if say(bob, "where is the queen?") == nil {
			t.Error("not woken for what mentions the nickname")
		}
	})
}

// TestPushSurvivesNode: the service is told by whoever is the user's home.
func TestPushSurvivesNode(t *testing.T) {
	pushWorld(t, 3, func(w *world, alice, bob, relay *client) {
		w.die(1)
		w.down(1)
		w.settle()
		time.Sleep(time.Minute)
		relay.take()
		bob.write("are you there?")
		if relay.notified() == nil {
			t.Error("nobody was told after the node had died")
		}
	})
}

// TestPushRefused: a service that refuses is not asked again, one that is gone for a while is.
func TestPushRefused(t *testing.T) {
	pushWorld(t, 1, func(w *world, alice, bob, relay *client) {
		alice.session.End(true, nil)
		w.settle()
		refuse := func(p *stanza.Packet, condition stanza.Condition) {
			answer := p.ErrorReply(stanza.NewError(condition, ""))
			relay.send(string(answer.AppendTo(nil)))
			w.settle()
		}
		for _, passing := range []stanza.Condition{stanza.ServiceUnavailable, stanza.InternalServerError} {
			bob.write("hello")
			p := relay.notified()
			if p == nil {
				t.Fatalf("not told, before %s", passing)
			}
			refuse(p, passing)
		}
		bob.write("hello")
		p := relay.notified()
		if p == nil {
			t.Fatal("a service that was gone for a while is not told any more")
		}
		refuse(p, stanza.ItemNotFound)
		bob.write("hello")
		if p := relay.notified(); p != nil {
			t.Errorf("a service that does not know the client is told: %s", p.AppendTo(nil))
		}
	})
}

// TestPushInRoomsWithLaggingLog: a room's message can reach the user's home before that node has applied it.
func TestPushInRoomsWithLaggingLog(t *testing.T) {
	pushWorld(t, 2, func(w *world, alice, bob, relay *client) {
		w.step("home alice 1")
		w.step("home bob 2")
		room := roomAt(t, w, 2)
		enter(w, room, "bob/pad", "alice/phone")
		alice.mu.Lock()
		alice.asleep = true
		alice.mu.Unlock()
		w.delayMessageLog(1, true)
		say(w, "alice/phone", room, "alice wrote this")
		w.settle()
		if p := relay.notified(); p != nil {
			t.Errorf("notification for the user's own message: %s", p.AppendTo(nil))
		}
		say(w, "bob/pad", room, "alice: are you there?")
		w.settle()
		if relay.notified() == nil {
			t.Error("no notification for a mention")
		}
	})
}
