package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	message "muster/feature/messaging/message/state"
	"muster/feature/peering"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

func postText(cl *nodetest.Client, typ, to, id, text, inner string) {
	cl.Send(fmt.Sprintf("<message type='%s' to='%s' id='%s'><body>%s</body>%s</message>", typ, to, id, text, inner))
}

func correctionOf(id string) string {
	return "<replace xmlns='urn:xmpp:message-correct:0' id='" + id + "'/>"
}

func historyOf(cl *nodetest.Client, owner string) string {
	cl.Forget()
	askIQ(cl, "set", owner, "<query xmlns='urn:xmpp:mam:2'/>")
	return strings.Join(cl.Received("<forwarded"), "")
}

func awaitPeerRenames(from *nodetest.Cluster, peers ...*nodetest.Cluster) {
	for _, c := range peers {
		awaitJournal(from, c)
		c.Until("the archives are renamed", trafficWait, func() bool { return len(user.PendingRenames(controlOf(c))) == 0 })
	}
}

func TestRenameReachesCorrespondentsOnPeers(t *testing.T) {
	for _, cut := range []bool{false, true} {
		t.Run(fmt.Sprint("link down ", cut), func(t *testing.T) {
			inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
				a, _, c := meshOfThree(m, 1, 1)
				carol := c.Login("carol", "desk", nil)
				archivedWith := func(owner, other string) bool {
					return message.HasWith(c.AnyReady().Node().Router().Messages(), owner, other)
				}
				chatTo(a.Login("alice", "first", nil), "dave@c.example", "from the predecessor")
				c.Until("the message is stored", trafficWait, func() bool { return archivedWith("dave@c.example", mover) })
				a.Must(user.EraseEntry(mover))
				a.Until("the JID is free", trafficWait, func() bool { return user.MessagesSettled(controlOf(a), mover) })
				a.CreateUsers("alice")
				postText(a.Login("alice", "desk", nil), "chat", "carol@sim.test", "1", "secret", "")
				carol.Expect("<body>secret<")
				if cut {
					m.Cut(a, c)
				}
				renameAndSettle(a, mover, "alicia@sim.test")
				renameAndSettle(a, "alicia@sim.test", "alix@sim.test")
				a.CreateUsers("anne") // another account passes through the same JID
				chatTo(a.Login("anne", "desk", nil), "dave@c.example", "from anne")
				time.Sleep(time.Second)
				renameAndSettle(a, "anne@sim.test", "alicia@sim.test")
				renameAndSettle(a, "alicia@sim.test", "annie@sim.test")
				m.Heal(a, c)
				postText(a.Login("alix", "desk", nil), "chat", "carol@sim.test", "2", "corrected", correctionOf("1"))
				c.Until("the correction applies", trafficWait, func() bool {
					got := historyOf(carol, "carol@sim.test")
					return strings.Contains(got, "corrected") && !strings.Contains(got, "secret")
				})
				awaitPeerRenames(a, c)
				with := message.Correspondents(c.AnyReady().Node().Router().Messages(), "dave@c.example")
				if !slices.ContainsFunc(with, user.IsAlias) || slices.Contains(with, "alix@sim.test") || rosterOf(c, "carol") != "" {
					t.Errorf("dave has conversations with %v, and carol the roster %q", with, rosterOf(c, "carol"))
				}
			})
		})
	}
}

// The rooms are on the source of the move, its target and a third cluster.
func TestOccupantIDFollowsTheAccount(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		clusters, owners := []*nodetest.Cluster{a, b, c}, map[*nodetest.Cluster]*nodetest.Client{}
		for _, host := range clusters {
			host.CreateUsers("owner" + host.Name())
			owners[host] = host.Login("owner"+host.Name(), "desk", nil)
			createRoom(owners[host], privateRoom)
		}
		// speak posts a version of the message 1 in all rooms, and checks its current text.
		speak := func(home *nodetest.Cluster, name, text, want string) {
			t.Helper()
			time.Sleep(10 * time.Second) // the peers learn of the change
			cl, id, inner := home.Login(name, text, nil), text, correctionOf("1")
			if text == "original" {
				id, inner = "1", ""
			}
			for _, host := range clusters {
				room := privateRoom
				if host != home {
					room = "team@conference-" + host.Name() + ".sim.test"
				}
				mustContain(t, "joining", joinRoom(cl, room), `role="participant"`)
				postText(cl, "groupchat", room, id, text, inner)
				owners[host].Expect("<body>" + text + "<")
				if _, got, _ := strings.Cut(historyOf(owners[host], privateRoom), "<body>"); !strings.HasPrefix(got, want+"<") {
					t.Errorf("after %q, the message on %s is %.20q, want %q", text, host.Name(), got, want)
				}
			}
		}
		speak(a, "alice", "original", "original")
		acceptMoves(b, "a")
		startMove(a, b, mover)
		awaitPhase(a, "done")
		speak(b, "alice", "moved", "moved")
		renameAndSettle(b, mover, "alicia@sim.test")
		speak(b, "alicia", "renamed", "renamed")
		peer, _ := peeringOf(c.AnyReady()).PeerByName("b") // as after a restore of b
		c.Must(user.RemoteRenamesEntry(peer.ID, []user.RemoteRename{{Position: user.RenameCursor(controlOf(c), peer.ID) + 1, From: mover, To: "alicia@sim.test"}}))
		speak(b, "alicia", "repeated", "repeated")
		a.CreateUsers("alice")
		speak(a, "alice", "successor", "repeated")
		c.CreateUsers("alicia") // a duplicate, which shelves the rights on c
		c.Must(user.EraseEntry("alicia@sim.test"))
		speak(b, "alicia", "unshelved", "unshelved")
		b.Must(user.EraseEntry("alicia@sim.test"))
		b.CreateUsers("alicia")
		speak(b, "alicia", "recreated", "unshelved")
	})
}

func TestPeerRoomWaitsForTheRename(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		createRoom(c.Login("carol", "desk", nil), privateRoom)
		id := attributeOf(joinRoom(a.Login("alice", "desk", nil), privateRoomOnC), "occupant-id", "id")
		peeringOf(c.AnyReady()).Handle("user.renames", func(context.Context, peering.Peer, []byte) ([]byte, error) {
			return nil, fault.New(fault.Unavailable, "test", "", "not yet")
		})
		renameAndSettle(a, mover, "alicia@sim.test")
		c.Until("the directory lists the new JID", trafficWait, func() bool { return c.AnyReady().Node().Router().IsPeer(nodetest.User("alicia")) })
		alicia := a.Login("alicia", "desk", nil)
		mustContain(t, "joining early", joinRoom(alicia, privateRoomOnC), `type="wait"`)
		c.KillAll()
		c.StartAll()
		c.Until("the user has joined with the same ID", trafficWait, func() bool { return strings.Contains(joinRoom(alicia, privateRoomOnC), id) })
	})
}

func TestReusedJIDLeavesARoomThatFailsOver(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, c := m.Add("a", 1), m.Add("c", 3)
		a.CreateUsers("alice", "anne")
		c.CreateUsers("carol")
		m.Peer(a, c)
		home, name := lastFollower(c), "team"
		for r := home.Node().Router(); ; name += "x" {
			if node, _ := r.ServiceHome(jid.MustParse(name + "@conference.sim.test")); node == r.Node() {
				break
			}
		}
		room := name + "@conference.sim.test"
		createRoom(c.Login("carol", "desk", c.Leader()), room)
		for _, who := range []string{"alice", "anne"} {
			mustContain(t, "joining", joinRoom(a.Login(who, "desk", nil), name+"@conference-c.sim.test"), `role="participant"`)
		}
		time.Sleep(time.Second) // the backup has the occupants
		peer, _ := peeringOf(c.Leader()).PeerByName("a")
		home.Kill(0)
		if res, err := c.Leader().Propose(user.RemoteRenamesEntry(peer.ID, []user.RemoteRename{{Position: 1, From: mover}})); err != nil || res[0].Err != nil {
			t.Fatal(res, err)
		}
		time.Sleep(10 * time.Second)
		carol := c.Login("carol", "later", nil)
		joinRoom(carol, room)
		if alice, anne := carol.Received(room+"/alice"), carol.Received(room+"/anne"); len(alice) > 0 || len(anne) == 0 {
			t.Errorf("the deleted user is listed as %v, and the other as %v", alice, anne)
		}
	})
}

func TestMutingFollowsARename(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		a.CreateUsers("anne")
		alice, readers := a.Login("alice", "desk", nil), []*nodetest.Client{a.Login("anne", "desk", nil), c.Login("carol", "desk", nil)}
		const request = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><%s node='urn:muster:chat:conversations'>%s</%[1]s></pubsub>"
		for _, cl := range readers {
			chatTo(alice, cl.User.Local, "hello")
			cl.Expect("<body>hello<")
			askIQ(cl, "set", cl.User.String(), fmt.Sprintf(request, "publish", "<item id='"+mover+"'><conversation xmlns='urn:muster:chat'>"+
				"<notify xmlns='urn:xmpp:notification-settings:1'><never/></notify></conversation></item>"))
		}
		renameAndSettle(a, mover, "alicia@sim.test")
		awaitPeerRenames(a, c)
		for _, cl := range readers {
			items := askIQ(cl, "get", cl.User.String(), fmt.Sprintf(request, "items", ""))
			mustContain(t, "the preferences", items, `id="alicia@sim.test"`, "<never")
			if strings.Contains(items, `id="`+mover+`"`) {
				t.Errorf("the next holder of %s is muted: %s", mover, items)
			}
		}
	})
}

func TestReadMarkersFollowARename(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, _, c := meshOfThree(m, 1, 1)
		a.CreateUsers("anne")
		alice, readers := a.Login("alice", "desk", nil), []*nodetest.Client{a.Login("anne", "desk", nil), c.Login("carol", "desk", nil)}
		for _, cl := range readers {
			chatTo(alice, cl.User.Local, "hello")
			markRead(cl, mover, attributeOf(cl.Expect("<body>hello<"), "stanza-id", "id"))
		}
		renameAndSettle(a, mover, "alicia@sim.test")
		awaitPeerRenames(a, c)
		for _, cl := range readers {
			markRead(cl, mover, "of-the-next-holder")
			askIQ(cl, "get", cl.User.String(), "<inbox xmlns='urn:xmpp:inbox:1'/>")
			mustContain(t, "the conversation list", cl.Expect("<entry"), `jid="alicia@sim.test"`, `unread="0"`)
		}
	})
}
