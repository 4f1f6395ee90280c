package scenarios_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/messaging/message/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
	"muster/router/session"
	"muster/router/stanza"
)

// unread returns the stanzas that the client has not read, and reads them.
func (c *managedClient) unread() []*stanza.Packet {
	c.w.settle()
	first := c.h
	c.receive(0)
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	return slices.Clone(c.conn.unacked[first-c.conn.acked:])
}

// arrives routes a stanza to the client, as from another server.
func (c *managedClient) arrives(xml string) {
	p, err := stanza.ParsePacket([]byte(xml))
	if err != nil {
		c.w.t.Error(err)
		return
	}
	p.To = jid.MustParse("bob@example.com/desk")
	c.w.nodes[1].router.RoutePacket(p)
}

const remoteSelfPresence = `<presence from='team@example.net/bob' %s><x xmlns='http://jabber.org/protocol/muc#user'><status code='110'/></x></presence>`

// TestHandoverKeepsEveryStanza: a remote room talks while the session moves from node to node.
func TestHandoverKeepsEveryStanza(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, bob := chatWorld(t)
		defer w.close()
		bob.arrives(fmt.Sprintf(remoteSelfPresence, ""))
		w.commit.Store(int64(5 * time.Millisecond))

		var want, got []string
		read := func() {
			for _, p := range bob.unread() {
				if p.Type == stanza.TypeGroupchat {
					got = append(got, p.ID)
				}
			}
		}
		for _, node := range []uint32{1, 2, 3} { // node 2 is the home
			done := make(chan struct{})
			go func() {
				defer close(done)
				for range 60 {
					id := fmt.Sprint(len(want))
					want = append(want, id)
					bob.arrives("<message type='groupchat' from='team@example.net/erik' id='" + id + "'><body>hi</body></message>")
					time.Sleep(time.Millisecond)
				}
			}()

			old := bob.conn
			bob.resume(node)
			<-done
			old.s.End(false, old.Queue().Stanzas)
			read()
		}

		if !slices.Equal(got, want) {
			t.Errorf("bob read %v, want %v", got, want)
		}
		if n := w.nodes[3].router.Stats().SessionsHandedOver; n != 1 {
			t.Errorf("node 3 counts %d handovers", n)
		}
	})
}

// TestCrashWithdrawsWhatHasEnded: the unavailable presence is lost with the node, whatever its sender and cause.
func TestCrashWithdrawsWhatHasEnded(t *testing.T) {
	for home := 1; home <= 3; home++ {
		withWatcher(t, home, func(_ *testing.T, bob *watchingClient) {
			bob.w.step("users cat")
			bob.w.step("home cat 1")
			cat := bob.w.loginAt(1, "cat/desk")
			cat.send("<presence to='bob@example.com'><status>directed</status></presence>")
			bob.arrives("<presence from='erik@example.net/x'><status>remote</status></presence>")
			bob.apply(0)
			if len(bob.view) != watchedContacts+2 {
				t.Fatalf("bob sees %v", bob.view)
			}

			cat.session.End(true, nil)
			bob.contacts[0].session.End(true, nil)
			delete(bob.want, bob.contacts[0].session.JID())
			time.Sleep(10 * time.Minute)
			bob.w.step("kill 3")
			bob.resume(2)
			bob.apply(0)
		})
	}
}

// TestFirstPresenceWaitsForTheKeeper: a client never shows a sender that its next node would not know.
func TestFirstPresenceWaitsForTheKeeper(t *testing.T) {
	withWatcher(t, 1, func(t *testing.T, bob *watchingClient) {
		bob.w.net.Cut(host(3), host(1))
		phone := bob.w.loginAt(1, "contact0/phone")
		phone.send("<presence><status>new</status></presence>")
		bob.setStatus(1, "out")
		time.Sleep(1500 * time.Millisecond)
		bob.apply(0)
		if bob.view[phone.session.JID()] != "" || bob.view[bob.contacts[1].session.JID()] != "out" {
			t.Errorf("while the keeper is unreachable, bob sees %v", bob.view)
		}

		bob.w.net.HealAll()
		time.Sleep(10 * time.Second)
		bob.want[phone.session.JID()] = "new"
		bob.apply(0)
	})
}

func TestResumptionIsRefused(t *testing.T) {
	for name, lose := range map[string]func(bob *managedClient){
		"the keeper crashes too": func(bob *managedClient) {
			bob.w.die(3)
			bob.w.step("kill 2")
			bob.w.down(3)
		},
		"in a remote room": func(bob *managedClient) {
			bob.arrives(fmt.Sprintf(remoteSelfPresence, ""))
			bob.unread()
			bob.w.step("kill 3")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, alice, bob := chatWorld(t)
				defer w.close()
				bob.chat("alice", "stored")
				time.Sleep(time.Second)
				lose(bob)
				alice.chat("bob", "meanwhile")

				old := bob.conn.s
				_, at, err := w.router.Resume(t.Context(), router.ResumeRequest{User: old.User(), ID: old.ID(), Key: []byte("key"), Handled: bob.h, Sink: &managedConn{}})
				if !fault.Is(err, fault.NotFound) || !at.Known || at.Handled != 2 {
					t.Fatalf("got %v with %+v, want NotFound with the count 2", err, at)
				}

				time.Sleep(5 * time.Second)
				if w.router.PresenceStore().Online(old.User()) || state.Recorded(w.messages, old.ID()) {
					t.Error("the refused session has not ended")
				}
				w.managedAt(1, "bob", "desk").wantOnce("meanwhile")
			})
		})
	}
}

func TestLeftRemoteRoomIsNoObstacle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, alice, bob := chatWorld(t)
		defer w.close()
		bob.arrives(fmt.Sprintf(remoteSelfPresence, ""))
		bob.arrives(fmt.Sprintf(remoteSelfPresence, "type='unavailable'"))
		bob.unread()
		bob.acknowledge()
		time.Sleep(2 * session.CopyEvery)

		w.step("kill 3")
		bob.resume(1)
		alice.chat("bob", "after")
		bob.wantOnce("after")
	})
}

// TestCrashRepeatsLostCopiesAndBlocks: what another device did reaches the client, although its queue is lost.
func TestCrashRepeatsLostCopiesAndBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, desk := chatWorld(t)
		defer w.close()
		desk.send("<iq type='get' id='g'><blocklist xmlns='urn:xmpp:blocking'/></iq>")
		phone := w.managedAt(1, "bob", "phone")
		phone.chat("alice", "acknowledged")
		desk.unread()
		desk.acknowledge()

		phone.chat("alice", "lost")
		phone.send("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='spam@example.net'/></block></iq>")
		time.Sleep(time.Minute)
		w.step("kill 3")
		desk.resume(1)

		blocks := func(p *stanza.Packet) bool {
			return p.Has(stanza.NSBlocking, "block") && strings.Contains(string(p.Inner), "spam@")
		}
		if !slices.ContainsFunc(desk.unread(), blocks) {
			t.Error("the desk lacks the blocklist's new item")
		}
		desk.wantOnce("acknowledged", "lost")
	})
}

// TestDirectedPresenceEndsWithItsNode: the sender's home node fails too, and cannot withdraw it.
func TestDirectedPresenceEndsWithItsNode(t *testing.T) {
	withWatcher(t, 1, func(t *testing.T, bob *watchingClient) {
		bob.w.step("users cat")
		bob.w.step("home cat 2")
		bob.w.managedAt(2, "cat", "desk").send("<presence to='bob@example.com'><status>directed</status></presence>")
		if n := bob.apply(0); n != 1 {
			t.Fatalf("bob got %d presences", n)
		}

		bob.w.step("kill 2")
		time.Sleep(time.Minute)
		bob.apply(0)
	})
}

// TestDirectedPresenceAfterACrash: it is repeated unless a subscription has replaced it.
func TestDirectedPresenceAfterACrash(t *testing.T) {
	withWatcher(t, 1, func(_ *testing.T, bob *watchingClient) {
		senders := map[string]*client{}
		for _, name := range []string{"stranger", "friend", "former"} {
			bob.w.step("users " + name)
			bob.w.step("home " + name + " 1")
			senders[name] = bob.w.loginAt(1, name+"/desk")
			senders[name].send("<presence><status>for subscribers</status></presence>")
			senders[name].send("<presence to='bob@example.com'><status>directed</status></presence>")
		}
		bob.apply(0)
		bob.w.step("befriend bob friend")
		bob.w.step("befriend bob former")
		bob.apply(0)
		senders["former"].send("<presence to='bob@example.com' type='unsubscribed'/>")
		time.Sleep(time.Second)

		bob.w.step("kill 3")
		bob.resume(2)
		bob.want[senders["stranger"].session.JID()] = "directed"
		bob.want[senders["friend"].session.JID()] = "for subscribers"
		bob.apply(0)
	})
}

func TestUnreachableKeeperIsReported(t *testing.T) {
	withWatcher(t, 3, func(t *testing.T, bob *watchingClient) {
		failures := bob.w.nodes[3].router.CopyFailures
		bob.w.net.Cut(host(3), host(1))
		bob.w.net.Cut(host(3), host(2))
		phone := bob.w.loginAt(3, "bob/phone")
		phone.send("<presence><status>new</status></presence>")

		time.Sleep(30 * time.Second)
		if got := failures(); len(got) != 1 || time.Since(got[0].Since) < 15*time.Second {
			t.Errorf("during the partition, node 3 reports %v", got)
		}

		bob.w.net.HealAll()
		time.Sleep(30 * time.Second)
		if got := failures(); len(got) > 0 {
			t.Errorf("after the partition, node 3 reports %v", got)
		}
		bob.want[phone.session.JID()] = "new"
		bob.apply(0)
	})
}

// TestResumptionAfterAFailedClaim: the claim has committed, and the pause ends before the client tries again.
func TestResumptionAfterAFailedClaim(t *testing.T) {
	withWatcher(t, 1, func(t *testing.T, bob *watchingClient) {
		bob.w.claim(bob.conn.s, bob.h, 2)

		bob.setStatus(0, "out")
		time.Sleep(20 * time.Second)
		bob.resume(2)
		bob.apply(0)
	})
}

// TestHandoverJustAfterASenderIsLost: the old node has not yet withdrawn the sender's directed presence.
func TestHandoverJustAfterASenderIsLost(t *testing.T) {
	withWatcher(t, 1, func(_ *testing.T, bob *watchingClient) {
		bob.w.step("users cat")
		bob.w.step("home cat 2")
		cat := bob.w.managedAt(2, "cat", "desk")
		cat.send("<presence to='bob@example.com'><status>directed</status></presence>")
		bob.apply(0)

		time.Sleep(300 * time.Millisecond) // so that the row expires between two refreshes
		bob.w.step("kill 2")
		for bob.w.router.PresenceStore().Online(cat.conn.s.User()) {
			time.Sleep(10 * time.Millisecond)
		}
		bob.resume(1)
		time.Sleep(2 * session.CopyEvery)
		bob.apply(0)
	})
}
