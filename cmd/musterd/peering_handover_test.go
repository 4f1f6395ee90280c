package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	roster "muster/feature/contacts/roster/state"
	peers "muster/feature/identity/peers/state"
	messaging "muster/feature/messaging/message"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering/move"
	moves "muster/feature/peering/move/state"
	"muster/fsm/user"
	"muster/internal/testutil/slow"
	"muster/log"
)

func unpair(x, y *nodetest.Cluster) {
	x.Must(removalOf(x, y.Name()))
	y.Must(removalOf(y, x.Name()))
	for _, c := range []*nodetest.Cluster{x, y} {
		c.Until("the directory is purged", trafficWait, func() bool { return len(peers.Orphans(controlOf(c))) == 0 })
	}
}

func awaitRoster(c *nodetest.Cluster, owner, want string) {
	c.Until(owner+"'s roster is "+want, trafficWait, func() bool { return rosterOf(c, owner) == want })
}

func TestHandoverLeavesNothingToInherit(t *testing.T) {
	slow.Test(t)
	// Each case gives the JID of a's alice to another account while a and c are cut, and returns that account's cluster.
	for name, replace := range map[string]func(m *nodetest.Mesh, a, b, c *nodetest.Cluster) *nodetest.Cluster{
		"created after the removal": func(_ *nodetest.Mesh, a, _, c *nodetest.Cluster) *nodetest.Cluster {
			unpair(a, c)
			c.CreateUsers("alice")
			return c
		},
		"renamed after the removal": func(_ *nodetest.Mesh, a, _, c *nodetest.Cluster) *nodetest.Cluster {
			unpair(a, c)
			c.Must(user.RenameEntry("dave@c.example", mover))
			return c
		},
		"created on another peer": func(_ *nodetest.Mesh, a, b, c *nodetest.Cluster) *nodetest.Cluster {
			unpair(a, c)
			b.CreateUsers("alice")
			return b
		},
		"a peer's duplicate remains": func(_ *nodetest.Mesh, a, b, c *nodetest.Cluster) *nodetest.Cluster {
			b.CreateUsers("alice")
			c.Until("both list the JID", trafficWait, func() bool { return len(peers.Homes(controlOf(c), mover)) == 2 })
			unpair(a, c)
			return b
		},
		"a local duplicate": func(_ *nodetest.Mesh, _, _, c *nodetest.Cluster) *nodetest.Cluster {
			c.CreateUsers("alice")
			return c
		},
		"a duplicate is re-created after the removal": func(_ *nodetest.Mesh, a, _, c *nodetest.Cluster) *nodetest.Cluster {
			c.CreateUsers("alice")
			unpair(a, c)
			c.Must(user.EraseEntry(mover))
			c.CreateUsers("alice")
			return c
		},
		"re-created while unpaired": func(m *nodetest.Mesh, a, _, c *nodetest.Cluster) *nodetest.Cluster {
			unpair(a, c)
			a.Must(user.EraseEntry(mover))
			a.CreateUsers("alice")
			m.Heal(a, c)
			m.Peer(a, c)
			return a
		},
		"re-created on its cluster": func(m *nodetest.Mesh, a, _, c *nodetest.Cluster) *nodetest.Cluster {
			a.Must(user.EraseEntry(mover))
			a.CreateUsers("alice")
			m.Heal(a, c)
			return a
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b, c := meshOfThree(m, 1, 1)
				_, carol := grantRights(t, a, c)
				m.Cut(a, c)
				time.Sleep(10 * time.Second) // for the streams to break
				chatTo(carol, "alice", "m old")
				time.Sleep(time.Second)
				home := replace(m, a, b, c)
				awaitRoster(c, "carol", "")
				time.Sleep(2 * time.Second) // for the old sessions to end
				alice := home.Login("alice", "new", nil)
				c.Until("the message bounces", trafficWait, func() bool { return len(carol.Received("<message", "remote-server-not-found")) > 0 })
				chatTo(carol, "alice", "m new")
				expectOnce(t, alice, "m ", []string{"m new"})
				if got := askIQ(alice, "get", "carol@sim.test", pepItems); strings.Contains(got, "secret") {
					t.Errorf("reading the PEP node: %s", got)
				}
				room := privateRoomOnC
				if home == c {
					room = privateRoom
				}
				mustContain(t, "joining", joinRoom(alice, room), "registration-required")
			})
		})
	}
}

func TestHandoverSparesTheSameAccount(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		alice, carol := grantRights(t, a, c)
		m.Cut(a, c)
		time.Sleep(10 * time.Second)
		chatTo(carol, "alice", "m for the original")
		time.Sleep(time.Second)
		c.CreateUsers("alice")
		time.Sleep(time.Second)
		chatTo(carol, "alice", "m for the duplicate")
		time.Sleep(time.Second)
		c.Must(user.EraseEntry(mover))
		c.Until("the duplicate is purged", trafficWait, func() bool { return user.MessagesSettled(controlOf(c), mover) })
		m.Heal(a, c)
		expectOnce(t, alice, "m ", []string{"m for the original"})
		showAndSee(c, carol, alice, "after the duplicate")

		unpair(a, c)
		m.Peer(a, c)
		showAndSee(c, carol, alice, "paired again")
		expectRights(t, a.Login("alice", "again", nil), true)
	})
}

func TestHandoverByRenameKeepsQueuedMessages(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		m.Cut(a, c)
		time.Sleep(10 * time.Second)
		chatTo(c.Login("carol", "desk", nil), "alice", "m old")
		a.Must(user.RenameEntry(mover, "alicia@sim.test"))
		a.Until("the JID is free", trafficWait, func() bool { return user.MessagesSettled(controlOf(a), mover) })
		a.CreateUsers("alice")
		m.Heal(a, c)
		expectOnce(t, a.Login("alicia", "desk", nil), "m ", []string{"m old"})
		expectOnce(t, a.Login("alice", "desk", nil), "m ", nil)
	})
}

func TestMoveKeepsEachSendersOrder(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		a.CreateUsers("anne")
		acceptMoves(b, "a")
		senders := []*nodetest.Client{a.Login("anne", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil)}
		const count = 80
		cut := false
		startMove(a, b, mover)
		for i := range count {
			for _, s := range senders {
				chatTo(s, "alice", numbered(s.User.Local, count)[i])
			}
			time.Sleep(70 * time.Millisecond)
			if !cut && moves.Active(controlOf(b), mover).GetPhase() == moves.Releasing {
				cut = true
				m.Cut(a, b) // the target finishes on its own
			}
		}
		awaitPhase(b, "done")
		m.Heal(a, b)
		awaitPhase(a, "done")
		alice := b.Login("alice", "desk", nil)
		for _, s := range senders {
			name := s.User.Local
			want := numbered(name, count)
			alice.Expect("<body>" + want[count-1])
			archived := slices.DeleteFunc(archiveOf(b, mover), func(body string) bool { return !strings.HasPrefix(body, name) })
			if got := bodiesOf(alice, name); !slices.Equal(got, want) || !slices.Equal(archived, want) {
				t.Errorf("received %v, archived %v", got, archived)
			}
		}
	})
}

func TestHandoverSparesAnAccountRenamedOntoAFreedJID(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		const anne = "anne@sim.test"
		a.CreateUsers("anne")
		grantRights(t, a, c)
		awaitIdentity(c, a, anne)
		m.Cut(a, c)
		for _, e := range []*log.Entry{user.RenameEntry(anne, "annie@sim.test"), user.RenameEntry(mover, anne)} {
			a.Must(e)
			a.Until("the JID is settled", trafficWait, func() bool { return user.MessagesSettled(controlOf(a), anne) })
		}
		a.CreateUsers("alice")
		m.Heal(a, c)
		awaitIdentity(c, a, anne)
		awaitIdentity(c, a, mover)
		awaitRoster(c, "carol", anne+" both")
	})
}

func awaitIdentity(c, home *nodetest.Cluster, name string) {
	peer, _ := peeringOf(c.AnyReady()).PeerByName(home.Name())
	c.Until("the identity of "+name+" is listed", trafficWait, func() bool {
		return peers.ListedIdentity(controlOf(c), peer.ID, name) == peers.Identity(controlOf(home), name)
	})
}

func TestMoveSurvivesACrashDuringTheRelease(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		acceptMoves(b, "a")
		bob, carol, identity := b.Login("bob", "desk", nil), c.Login("carol", "desk", nil), peers.Identity(controlOf(a), mover)
		startMove(a, b, mover)
		a.Until("the account has left", trafficWait, func() bool { return user.Departing(controlOf(a), mover) })
		m.Cut(a, b)
		want := numbered("held", 3)
		for _, body := range want {
			chatTo(bob, "alice", body)
		}
		chatTo(carol, "alice", "deferred")
		var store []*log.Entry
		b.Until("the messages are held", trafficWait, func() bool {
			store, _ = nodetest.FeatureOf[*messaging.Feature](b.AnyReady()).ReleaseEntries(nodetest.User("alice"))
			return len(store) == len(want)
		})
		// The release stores two messages again, and the node dies before it removes any held one.
		b.Must(moves.UpdateEntry(moves.Active(controlOf(b), mover), func(m *moves.Move) { m.Phase = moves.Releasing }))
		if _, err := b.AnyReady().Node().Router().MessageLog().Propose(t.Context(), store[:2]...); err != nil {
			t.Fatal(err)
		}
		b.KillAll()
		b.StartAll()
		awaitPhase(b, "done")
		alice := b.Login("alice", "desk", nil)
		expectOnce(t, alice, "held", want)
		expectOnce(t, alice, "deferred", []string{"deferred"})
		if got := archiveOf(b, mover); !slices.Equal(got, append(want, "deferred")) {
			t.Errorf("the archive has %v", got)
		}
		if got := peers.Identity(controlOf(b), mover); got != identity {
			t.Errorf("the identity changed from %x to %x", identity, got)
		}
	})
}

func TestReconcileCancelsOneSidedSubscriptions(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		alice, carol := a.Login("alice", "desk", nil), c.Login("carol", "desk", nil)
		askIQ(alice, "get", "", "<query xmlns='jabber:iq:roster'/>")
		subscribeBoth(alice, carol)
		byCarol := func(typ roster.Type) *log.Entry { // changes her roster only, as a restore does
			return roster.SubscriptionEntry(roster.Request{From: carol.User, To: alice.User, Type: typ})
		}
		peer, _ := peeringOf(a.AnyReady()).PeerByName("c")
		for _, step := range []struct {
			change []*log.Entry
			want   string
		}{
			{[]*log.Entry{byCarol(roster.Subscribe)}, "both"},
			{[]*log.Entry{byCarol(roster.Unsubscribed)}, "from"},
			{[]*log.Entry{byCarol(roster.Unsubscribe), byCarol(roster.Subscribe)}, "from"},
			{[]*log.Entry{byCarol(roster.Unsubscribe)}, "none"},
		} {
			alice.Forget()
			c.Must(step.change...)
			err := nodetest.FeatureOf[*move.Feature](a.AnyReady()).Reconcile(t.Context(), peer.ID)
			if got := rosterOf(a, "alice"); err != nil || got != "carol@sim.test "+step.want {
				t.Fatalf("alice's roster has %q, want %s: %v", got, step.want, err)
			}
		}
		alice.Expect(`subscription="none"`, "carol@sim.test")
	})
}

func TestDeletionCancelsFederatedSubscriptions(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, contact := m.Add("a", 1), nodetest.User("pat@partner.example")
		a.CreateUsers("alice")
		a.Must(roster.SubscriptionEntry(roster.Request{From: nodetest.User("alice"), To: contact, Type: roster.Subscribe}), user.EraseEntry(mover))
		a.Until("the user is purged", trafficWait, func() bool { return user.MessagesSettled(controlOf(a), mover) })
		messages, queued := a.AnyReady().Node().Router().Messages(), ""
		for _, n := range message.Queue(messages, contact.String()) {
			stored, _ := message.ByNumber(messages, n)
			queued += string(stored.XML)
		}
		mustContain(t, "the outbound queue", queued, `type="unsubscribe"`, `type="unsubscribed"`)
		if left := user.FederatedContacts(controlOf(a), mover); len(left) > 0 {
			t.Errorf("%v are still recorded", left)
		}
	})
}
