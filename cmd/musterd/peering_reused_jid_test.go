package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/federation/remote"
	peers "muster/feature/identity/peers/state"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering"
	"muster/feature/peering/move"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/testutil/slow"
	"muster/replication"
)

func renameAndSettle(c *nodetest.Cluster, from, to string) {
	if res, err := c.Leader().Propose(user.RenameEntry(from, to)); err != nil || res[0].Err != nil {
		panic(fmt.Sprint(res, err))
	}
	c.Until("the JID is free", trafficWait, func() bool { return user.MessagesSettled(c.Leader().Node().Router().State(), from) })
}

func createAtLeader(c *nodetest.Cluster, name string) {
	if res, err := c.Leader().Propose(user.CreateEntry(user.User{Name: name, IM: true, Presence: true})); err != nil || res[0].Err != nil {
		panic(fmt.Sprint(res, err))
	}
}

func lastFollower(c *nodetest.Cluster) *nodetest.Host {
	followers := slices.DeleteFunc(c.Hosts(), func(h *nodetest.Host) bool { return h == c.Leader() })
	return followers[len(followers)-1]
}

// userHandledBy creates users on a peer, and returns one whose outbound queue and inbound stanzas a node handles.
func userHandledBy(t *testing.T, m *nodetest.Mesh, peer, c *nodetest.Cluster, h *nodetest.Host) string {
	names := strings.Fields("u0 u1 u2 u3 u4 u5 u6 u7 u8 u9 u10 u11 u12 u13 u14 u15")
	peer.CreateUsers(names...)
	m.Peer(peer, c)
	time.Sleep(2 * time.Second) // the first resynchronization
	for _, name := range names {
		if node, _ := h.Node().Router().ServiceHome(nodetest.User(name)); node == h.Node().Router().Node() {
			return name
		}
	}
	t.Fatal("the node handles none of the users")
	return ""
}

func TestReusedJIDWithLaggingSender(t *testing.T) {
	slow.Test(t)
	for _, lagging := range []string{replication.ControlLog, replication.MessageLog} {
		t.Run(fmt.Sprint("message log ", lagging == replication.MessageLog), func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, c := m.Add("a", 1), m.Add("c", 3)
				c.CreateUsers("carol")
				slow := lastFollower(c)
				name := userHandledBy(t, m, a, c, slow)
				old, carol := nodetest.User(name).String(), c.Login("carol", "desk", nil)
				m.Cut(a, c)
				time.Sleep(10 * time.Second)
				renameAndSettle(a, old, "renamed@sim.test")
				a.CreateUsers(name)
				chatTo(carol, name, "m old")
				time.Sleep(500 * time.Millisecond)
				queue := nodetest.FeatureOf[*remote.Feature](slow)
				slow.SetDisk(nodetest.Disk{StalledLog: lagging})
				m.Heal(a, c)
				for range 36 { // without backoff, because the node exits after five seconds in one write
					time.Sleep(250 * time.Millisecond)
					queue.Resume(nodetest.User(name))
				}
				slow.SetDisk(nodetest.Disk{})
				expectOnce(t, a.Login(name, "desk", nil), "m ", nil)
				expectOnce(t, a.Login("renamed", "desk", nil), "m ", []string{"m old"})
			})
		})
	}
}

func TestReusedJIDWithLaggingReceiver(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, c := m.Add("a", 3), m.Add("c", 1)
		a.CreateUsers("alice")
		slow := lastFollower(a)
		chatTo(c.Login(userHandledBy(t, m, c, a, slow), "desk", nil), "alice", "m old")
		r := slow.Node().Router()
		a.Until("the message is stored", trafficWait, func() bool { return len(message.Queue(r.Messages(), mover)) == 1 })
		slow.SetDisk(nodetest.Disk{StalledLog: replication.MessageLog})
		renameAndSettle(a, mover, "alicia@sim.test")
		createAtLeader(a, mover)
		a.Until("the node knows the new account", trafficWait, func() bool { return user.Exists(r.State(), mover) && user.MessagesSettled(r.State(), mover) })
		if all := message.Queue(r.Messages(), mover); len(all) != 1 || !r.Unsettled(mover) {
			t.Errorf("the lagging node has the offline messages %v, and would attach the new account's sessions", all)
		}
		slow.SetDisk(nodetest.Disk{})
		expectOnce(t, a.Login("alicia", "desk", nil), "m ", []string{"m old"})
	})
}

func TestReusedJIDBeforeDirectorySync(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		_, carol := grantRights(t, a, c)
		m.Cut(a, c)
		time.Sleep(20 * time.Second)
		chatTo(carol, "alice", "m old")
		peeringOf(a.AnyReady()).Handle("directory.pull", func(context.Context, peering.Peer, []byte) ([]byte, error) {
			return nil, fault.New(fault.Unavailable, "test", "", "not yet")
		})
		loseAccount(a)
		a.CreateUsers("alice")
		m.Heal(a, c)
		time.Sleep(20 * time.Second)
		alice := a.Login("alice", "new", nil)
		mustContain(t, "reading the PEP node", askIQ(alice, "get", "carol@sim.test", pepItems), "is a new account")
		expectOnce(t, alice, "m ", nil)

		a.KillAll()
		a.StartAll()
		c.Until("the message bounces", 3*trafficWait, func() bool { return len(carol.Received("<message", "remote-server-not-found")) > 0 })
		chatTo(carol, "alice", "m new")
		expectOnce(t, a.Login("alice", "again", nil), "m ", []string{"m new"})
	})
}

func TestReusedJIDOnAThirdCluster(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		a.CreateUsers("u0")
		_, carol := grantRights(t, a, c)
		m.Cut(a, c)
		time.Sleep(10 * time.Second)
		chatTo(carol, "alice", "m old")
		for i := range 4 { // c applies these one by one, so the directory arrives before the last rename
			renameAndSettle(a, fmt.Sprintf("u%d@sim.test", i), fmt.Sprintf("u%d@sim.test", i+1))
		}
		renameAndSettle(a, mover, "alicia@sim.test")
		b.CreateUsers("alice")
		c.Until("both list the JID", trafficWait, func() bool { return len(peers.Homes(controlOf(c), mover)) == 2 })
		m.Heal(a, c)
		awaitRoster(c, "carol", "alicia@sim.test both")
		expectOnce(t, a.Login("alicia", "desk", nil), "m ", []string{"m old"})
		expectOnce(t, b.Login("alice", "desk", nil), "m ", nil)
	})
}

func TestReusedJIDOfASender(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		alice, carol := a.Login("alice", "desk", nil), c.Login("carol", "desk", nil)
		m.Cut(a, c)
		time.Sleep(10 * time.Second)
		alice.Send("<presence type='subscribe' to='carol@sim.test'/>")
		chatTo(alice, "carol", "m old")
		chatTo(alice, "dave@c.example", "m bounces")
		time.Sleep(time.Second)
		c.Must(user.EraseEntry("dave@c.example"))
		a.Must(user.EraseEntry(mover))
		a.CreateUsers("alice")
		m.Heal(a, c)
		expectOnce(t, carol, "m ", []string{"m old"})
		a.Until("the message has bounced", trafficWait, func() bool {
			return len(message.Queue(a.AnyReady().Node().Router().Messages(), "dave@c.example")) == 0
		})
		if got := carol.Received(`type="subscribe"`); len(got) > 0 {
			t.Errorf("the deleted account's request arrived in the new one's name: %v", got)
		}
		next := a.Login("alice", "new", nil)
		expectOnce(t, next, "Your message", nil)
		chatTo(next, "carol", "m new")
		expectOnce(t, carol, "m ", []string{"m old", "m new"})
		var senders []string
		message.Walk(c.AnyReady().Node().Router().Messages(), message.Range{Owner: "carol@sim.test"}, func(m *message.Message) bool {
			senders = append(senders, m.From)
			return true
		})
		if len(senders) != 2 || !user.IsAlias(senders[0]) || senders[1] != mover {
			t.Errorf("the messages of the two accounts are from %q", senders)
		}
	})
}

// loseAccount removes alice as a restore does: without a journal row for the peer c.
func loseAccount(a *nodetest.Cluster) {
	peer, _ := peeringOf(a.AnyReady()).PeerByName("c")
	a.Must(peers.RemoveEntry(peer.ID), user.EraseEntry(mover), peers.AddEntry(peers.Peer(controlOf(a), peer.ID), "a", nil))
}

func TestReconcileCancelsSubscriptionsWithLostAccounts(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		grantRights(t, a, c)
		loseAccount(a)
		m.Settle(a, c)
		peer, _ := peeringOf(c.AnyReady()).PeerByName("a")
		c.Until("the rosters are compared", trafficWait, func() bool {
			return nodetest.FeatureOf[*move.Feature](c.AnyReady()).Reconcile(t.Context(), peer.ID) == nil
		})
		awaitRoster(c, "carol", mover+" none")
	})
}

func TestReusedJIDKeepsAuthorsAndOrder(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		a.CreateUsers("anne")
		awaitIdentity(c, a, "anne@sim.test")
		_, carol := grantRights(t, a, c)
		m.Cut(a, c)
		time.Sleep(10 * time.Second)
		chatTo(carol, "anne", "m 1")
		chatTo(carol, "alice", "m for alicia")
		chatTo(carol, "anne", "m 2")
		renameAndSettle(a, mover, "alicia@sim.test")
		renameAndSettle(a, "anne@sim.test", mover)
		next, want := a.Login("alice", "next", nil), numbered("next", 40)
		m.Heal(a, c)
		for _, body := range want {
			chatTo(next, "carol", body)
			nodetest.FeatureOf[*remote.Feature](a.AnyReady()).Resume(carol.User)
			time.Sleep(300 * time.Millisecond)
		}
		expectOnce(t, carol, "next", want)
		next.Expect("<body>m 2<")
		if got := bodiesOf(next, "m "); !slices.Equal(got, []string{"m 1", "m 2"}) {
			t.Errorf("the renamed account received %v", got)
		}
		page, _ := message.Read(c.AnyReady().Node().Router().Messages(), message.Query{Owner: "carol@sim.test", With: "alicia@sim.test", Max: 100})
		if len(page.Messages) != 1 {
			t.Errorf("the conversation with the previous holder has %d messages, want 1", len(page.Messages))
		}
	})
}

func TestReusedJIDLeavesThePeersRooms(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		carol := c.Login("carol", "desk", nil)
		createRoom(carol, privateRoom)
		mustContain(t, "joining", joinRoom(a.Login("alice", "desk", nil), privateRoomOnC), `role="participant"`)
		a.Must(user.EraseEntry(mover), user.CreateEntry(user.User{Name: mover, IM: true, Presence: true}))
		carol.Expect(`from="`+privateRoom+`/alice"`, `type="unavailable"`)
	})
}
