package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	blocking "muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	moves "muster/feature/peering/move/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/log"
)

const (
	privateRoom    = "team@conference.sim.test"
	privateRoomOnC = "team@conference-c.sim.test"
	pepItems       = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:example:note'/></pubsub>"
)

// grantRights makes alice, of cluster a, a contact of carol on c, an administrator of her room and a reader of her PEP node.
func grantRights(t *testing.T, a, c *nodetest.Cluster) (alice, carol *nodetest.Client) {
	alice, carol = a.Login("alice", "desk", nil), c.Login("carol", "desk", nil)
	askIQ(carol, "get", "", "<query xmlns='jabber:iq:roster'/>")
	subscribeBoth(alice, carol)
	createRoom(carol, privateRoom, "membersonly")
	askIQ(carol, "set", privateRoom, "<query xmlns='http://jabber.org/protocol/muc#admin'><item jid='"+mover+"' affiliation='admin'/></query>")
	askIQ(carol, "set", "", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:example:note'><item id='1'><note xmlns='urn:example:note'>secret</note></item></publish></pubsub>")
	askIQ(carol, "set", "", "<pubsub xmlns='http://jabber.org/protocol/pubsub#owner'><affiliations node='urn:example:note'><affiliation jid='"+mover+"' affiliation='member'/></affiliations></pubsub>")
	expectRights(t, alice, true)
	return alice, carol
}

func expectRights(t *testing.T, alice *nodetest.Client, want bool) {
	t.Helper()
	if got := joinRoom(alice, privateRoomOnC); strings.Contains(got, `affiliation="admin"`) != want {
		t.Errorf("joining the room: %s", got)
	}
	if got := askIQ(alice, "get", "carol@sim.test", pepItems); strings.Contains(got, "secret") != want {
		t.Errorf("reading the PEP node: %s", got)
	}
}

func TestDeletionEndsRightsOnPeers(t *testing.T) {
	slow.Test(t)
	// Each case deletes alice, and returns the cluster of the next account with her JID.
	for name, replace := range map[string]func(m *nodetest.Mesh, a, b, c *nodetest.Cluster, alice *nodetest.Client) *nodetest.Cluster{
		"re-created at once": func(_ *nodetest.Mesh, a, _, _ *nodetest.Cluster, _ *nodetest.Client) *nodetest.Cluster {
			a.Must(user.EraseEntry(mover), user.CreateEntry(user.User{Name: mover, IM: true, Presence: true}))
			return a
		},
		"the link is down": func(m *nodetest.Mesh, a, _, c *nodetest.Cluster, alice *nodetest.Client) *nodetest.Cluster {
			m.Cut(a, c)
			askIQ(alice, "set", "", "<query xmlns='jabber:iq:roster'><item jid='carol@sim.test' subscription='remove'/></query>")
			a.Must(user.EraseEntry(mover))
			a.CreateUsers("alice")
			a.KillAll()
			a.StartAll()
			m.Heal(a, c)
			return a
		},
		"a duplicate takes over": func(m *nodetest.Mesh, a, b, c *nodetest.Cluster, _ *nodetest.Client) *nodetest.Cluster {
			b.CreateUsers("alice")
			m.Settle(a, b, c)
			m.Cut(a, c)
			a.Must(user.EraseEntry(mover))
			time.Sleep(time.Minute)
			m.Heal(a, c)
			awaitJournal(a, c)
			return b
		},
		"after a move": func(m *nodetest.Mesh, a, b, c *nodetest.Cluster, _ *nodetest.Client) *nodetest.Cluster {
			acceptMoves(b, "a")
			startMove(a, b, mover)
			awaitPhase(b, "done")
			b.Must(user.EraseEntry(mover))
			b.CreateUsers("alice")
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, b, c := meshOfThree(m, 1, 1)
				alice, carol := grantRights(t, a, c)
				home := replace(m, a, b, c, alice)
				awaitJournal(home, c)
				if got := rosterOf(c, "carol"); got != "" {
					t.Errorf("carol's roster has %s", got)
				}
				carol.Expect(`subscription="remove"`, mover)
				m.Settle(a, b, c)
				time.Sleep(10 * time.Second) // for the streams to reconnect
				alice = home.Login("alice", "new", nil)
				expectRights(t, alice, false)
				subscribeBoth(alice, carol)
				showAndSee(c, carol, alice, "hello")
			})
		})
	}
}

// The peer has not confirmed the deletion, although the link carries stanzas.
func TestNewAccountWaitsForThePeer(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		_, carol := grantRights(t, a, c)
		// A rename onto a JID that c has reserved blocks the journal.
		a.CreateUsers("anne")
		m.Settle(a, c)
		peer, _ := peeringOf(c.AnyReady()).PeerByName("b")
		c.Must(moves.StartEntry(1, "ann@sim.test", peer.ID, peer.Name, true)) // b disowns it after three seconds
		a.Must(user.RenameEntry("anne@sim.test", "ann@sim.test"), user.EraseEntry(mover), user.CreateEntry(user.User{Name: mover, IM: true, Presence: true}))
		time.Sleep(500 * time.Millisecond) // for the old sessions to end
		alice := a.Login("alice", "new", nil)
		mustContain(t, "joining", joinRoom(alice, privateRoomOnC), `type="error"`, "new account")
		chatTo(alice, "carol", "queued")
		carol.Expect("<body>queued")
		expectRights(t, alice, false)
	})
}

func TestRightsOnPeersOutliveOtherEvents(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		alice, _ := grantRights(t, a, c)
		b.CreateUsers("alice")
		m.Settle(a, b, c)
		b.Must(user.EraseEntry(mover)) // a duplicate to which nobody else routes
		awaitJournal(b, a)
		awaitJournal(b, c)
		m.Settle(a, b, c) // else the removal below hands the JID to the duplicate
		expectRights(t, alice, true)

		c.Must(removalOf(c, "a"))
		a.Must(user.EraseEntry(mover))
		time.Sleep(10 * time.Second)
		a.Must(removalOf(a, "c"))
		if got := rosterOf(c, "carol"); got != mover+" both" {
			t.Errorf("carol's roster has %q", got)
		}
	})
}

func TestLocalDuplicateHasItsOwnRights(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		grantRights(t, a, c)
		c.Must(blocking.GroupEntry("traders", []jid.JID{nodetest.User("alice")}, nil))
		duplicate := func() {
			c.Until("the JID is free", trafficWait, func() bool { return user.MessagesSettled(controlOf(c), mover) })
			c.CreateUsers("alice")
			time.Sleep(time.Second) // for the room to remove the peer's user
		}
		for i, resolve := range []*log.Entry{user.RenameEntry(mover, "alicia@sim.test"), user.EraseEntry(mover)} {
			duplicate()
			mustContain(t, "the duplicate joins", joinRoom(c.Login("alice", "duplicate", nil), privateRoom), "registration-required")
			c.Must(resolve)
			time.Sleep(10 * time.Second)
			expectRights(t, a.Login("alice", fmt.Sprint("desk", i), nil), true)
			if got := groups.JIDs(controlOf(c), groups.WallID("traders")); !slices.Equal(got, []string{mover, "alicia@sim.test"}) {
				t.Errorf("the wall group has %v", got)
			}
		}
		mustContain(t, "the renamed duplicate joins", joinRoom(c.Login("alicia", "desk", nil), privateRoom), "registration-required")

		duplicate()
		a.Must(user.EraseEntry(mover))
		awaitJournal(a, c)
		c.Must(user.EraseEntry(mover))
		a.CreateUsers("alice")
		m.Settle(a, c)
		mustContain(t, "the next account joins", joinRoom(a.Login("alice", "new", nil), privateRoomOnC), "registration-required")
	})
}
