package scenarios_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/router/stanza"
)

// withUnavailableSession runs a scenario with each kind of session that gets only the messages to its full JID.
// Both clients are on node 1, and Bob's home is node 2. Carol has left him an offline message.
func withUnavailableSession(t *testing.T, scenario func(w *world, alice, bob *client)) {
	for name, presence := range map[string]string{"no presence": "", "negative priority": "<presence><priority>-1</priority></presence>"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 3)
				defer w.close()
				for _, line := range []string{"users alice bob carol", "home alice 1", "home bob 2"} {
					w.step(line)
				}
				w.login("carol/desk").send(chatWithID("bob@example.com", "offline"))

				alice, bob := w.login("alice/desk"), w.login("bob/bot")
				if presence != "" {
					bob.send(presence)
				}
				scenario(w, alice, bob)
			})
		})
	}
}

func chatWithID(to, id string) string {
	return fmt.Sprintf("<message type='chat' id='%s' to='%s'><body>text</body></message>", id, to)
}

// wantMessageIDs checks the messages that a client has received since the last call.
func (c *client) wantMessageIDs(when string, want ...string) {
	c.w.t.Helper()
	var got []string
	for _, p := range c.take() {
		if p.Kind == stanza.KindMessage {
			got = append(got, p.ID)
		}
	}
	if !slices.Equal(got, want) {
		c.w.t.Errorf("%s: got the messages %q, want %q", when, got, want)
	}
}

// TestUnavailableSessionAcrossHomeMove: the new home sends what the old one did not, and the offline messages remain.
func TestUnavailableSessionAcrossHomeMove(t *testing.T) {
	withUnavailableSession(t, func(w *world, alice, bob *client) {
		alice.send(chatWithID("bob@example.com/bot", "before"))
		bob.wantMessageIDs("before the move", "before")

		w.delayMessageLog(2, true)
		alice.send(chatWithID("bob@example.com/bot", "during"))
		alice.send(chatWithID("bob@example.com", "bare"))
		w.step("home bob 3")
		w.delayMessageLog(2, false)
		w.settle()
		bob.wantMessageIDs("after the move", "during")

		bob.confirm()
		time.Sleep(time.Second)
		bob.send("<presence/>")
		bob.wantMessageIDs("once available", "offline", "bare")
	})
}

// TestUnavailableSessionHasNoQuota: the session gets every message to its full JID, however many it has had.
func TestUnavailableSessionHasNoQuota(t *testing.T) {
	withUnavailableSession(t, func(w *world, alice, bob *client) {
		alice.send(chatWithID("bob@example.com/bot", "unconfirmed"))
		bob.wantMessageIDs("at first", "unconfirmed")

		for i := range 300 {
			alice.send(chatWithID("bob@example.com/bot", fmt.Sprint(i)))
			got := bob.take()
			if len(got) != 1 {
				w.t.Fatalf("message %d came as %v", i, got)
			}
			bob.session.Acknowledged(got)
		}

		time.Sleep(time.Second)
		bob.send("<presence/>")
		bob.wantMessageIDs("once available", "offline")
	})
}

// TestUnavailableSessionsDoNotBlockEachOther: a new home does not take a message that another session has for one that waits.
func TestUnavailableSessionsDoNotBlockEachOther(t *testing.T) {
	withUnavailableSession(t, func(w *world, alice, bob *client) {
		other := w.login("bob/other")
		alice.send(chatWithID("bob@example.com/other", "first"))
		alice.send(chatWithID("bob@example.com/bot", "second"))

		w.delayMessageLog(2, true)
		alice.send(chatWithID("bob@example.com/other", "third"))
		w.step("home bob 3")
		alice.send(chatWithID("bob@example.com/bot", "fourth"))
		other.wantMessageIDs("the other session", "first", "third")
		bob.wantMessageIDs("the bot", "second", "fourth")
	})
}

// TestWithheldMessageFollowsOfflineMessages: it waits for its sender's offline messages only until any session gets them.
func TestWithheldMessageFollowsOfflineMessages(t *testing.T) {
	withUnavailableSession(t, func(w *world, _, bob *client) {
		w.client("carol/desk").send(chatWithID("bob@example.com/bot", "later"))
		desk := w.login("bob/desk")
		desk.send("<presence/>")
		bob.wantMessageIDs("the bot", "later")
		desk.wantMessageIDs("the available session", "offline")
	})
}

// TestWithheldMessageAcrossHomeMove: a later message that has overtaken it does not prove that the session has it.
func TestWithheldMessageAcrossHomeMove(t *testing.T) {
	withUnavailableSession(t, func(w *world, alice, bob *client) {
		w.client("carol/desk").send(chatWithID("bob@example.com/bot", "withheld"))
		alice.send(chatWithID("bob@example.com/bot", "overtaking"))
		bob.confirm()
		time.Sleep(time.Second)
		w.step("home bob 3")
		bob.send("<presence><priority>-2</priority></presence>")
		bob.send("<presence/>")

		if n := count(bob.take(), stanza.KindMessage); n != 3 {
			w.t.Errorf("the bot got %d messages, want the offline one and two more", n)
		}
	})
}

// TestWithheldMessageFollowsNegativePriority: the session will get no offline message, so nothing remains to wait for.
func TestWithheldMessageFollowsNegativePriority(t *testing.T) {
	withUnavailableSession(t, func(w *world, _, bob *client) {
		w.client("carol/desk").send(chatWithID("bob@example.com/bot", "later"))
		bob.send("<presence><priority>-2</priority></presence>")
		bob.wantMessageIDs("the bot", "later")
	})
}

// TestUnavailableSessionAfterBurst: unconfirmed messages to one session do not hold up another, however many they are.
func TestUnavailableSessionAfterBurst(t *testing.T) {
	withUnavailableSession(t, func(w *world, alice, _ *client) {
		other := w.login("bob/other")
		for i := range 100 {
			alice.send(chatWithID("bob@example.com/bot", fmt.Sprint(i)))
		}
		alice.send(chatWithID("bob@example.com/other", "last"))
		other.wantMessageIDs("the other session", "last")
	})
}
