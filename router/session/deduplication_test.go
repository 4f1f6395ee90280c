package session

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"muster/router/frame"
	"muster/router/stanza"
)

// TestBothHomesOffer: a persisted message that the old and the new home both send reaches the client once, in either order.
func TestBothHomesOffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, old := g.login()
		deliver := func(from frame.Attach, id string, number uint64) {
			p := message("chat", "bob", id)
			p.Number = number
			g.update(from, frame.Item{Op: frame.OpDeliver, Packet: p})
		}
		next := g.move(s, 3)
		deliver(old, "one", 1)
		g.accept(next)
		deliver(next, "one", 1)
		deliver(next, "two", 2)
		deliver(old, "two", 2)
		c.want(t, "message chat ann one", "message chat ann two")
	})
}

// TestHomeChangesTwice: a second change of home node does not forget what the first one may still repeat.
func TestHomeChangesTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, first := g.login()
		p := message("chat", "bob", "one")
		p.Number = 1
		second := g.move(s, 3)
		g.update(first, frame.Item{Op: frame.OpDeliver, Packet: p})
		g.move(s, 2)
		g.update(second, frame.Item{Op: frame.OpDeliver, Packet: p})
		c.want(t, "message chat ann one")
	})
}

func TestRemoteRoomMessageAfterFailover(t *testing.T) {
	const id, delay = `<stanza-id xmlns='urn:xmpp:sid:0' by='room@remote.test' id='%d'/>`, `<delay xmlns='urn:xmpp:delay'/>`
	const relayed = `<stanza-id xmlns='urn:xmpp:sid:0' by='ann@remote.test' id='1'/>`
	for _, tc := range []struct {
		name, first, second string
		moved, dropped      bool
	}{
		{"sent again to the new home", fmt.Sprintf(id, 1), fmt.Sprintf(id, 1), true, true},
		{"the same text again", fmt.Sprintf(id, 1), fmt.Sprintf(id, 2), true, false},
		{"a room without IDs", "", "", true, false},
		{"an occupant's ID", relayed, relayed, true, false},
		{"history", fmt.Sprintf(id, 1) + delay, fmt.Sprintf(id, 1) + delay, true, false},
		{"no failover", fmt.Sprintf(id, 1), fmt.Sprintf(id, 1), false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t)
			s, _, _ := g.login()
			time.Sleep(2 * overlapWindow)
			repeats := func(children string) bool {
				return s.repeats(remoteRoomMessage(t, children))
			}

			if repeats(tc.first) {
				t.Errorf("%s: the first message is dropped", tc.name)
			}
			if tc.moved {
				g.accept(g.move(s, 3))
			}
			if got := repeats(tc.second); got != tc.dropped {
				t.Errorf("%s: dropped is %v", tc.name, got)
			}
		})
	}
}

// TestRemoteRoomMessageAfterHandover: the node that gave the session away was also its home node, and may not have
// acknowledged a message that is in the queue.
func TestRemoteRoomMessageAfterHandover(t *testing.T) {
	numbered := func(id int) *stanza.Packet {
		return remoteRoomMessage(t, fmt.Sprintf(`<stanza-id xmlns='urn:xmpp:sid:0' by='room@remote.test' id='%d'/>`, id))
	}

	g := newRig(t)
	old := g.table.newSession(7, addr("bob"), &movingClient{}, "", "")
	old.Deliver(numbered(1), nil)
	encoded, err := json.Marshal(old.transfer(0))
	if err != nil {
		t.Fatal(err)
	}

	k := &takeover{transfer: new(Transfer)}
	if err := json.Unmarshal(encoded, k.transfer); err != nil {
		t.Fatal(err)
	}
	next := g.table.newSession(7, addr("bob"), &client{}, "", "")
	next.load(k, addr("bob/b"))

	if !next.repeats(numbered(1)) {
		t.Error("the message is delivered again")
	}
	if next.repeats(numbered(2)) {
		t.Error("the next message is dropped")
	}
}

func remoteRoomMessage(t *testing.T, children string) *stanza.Packet {
	p, err := stanza.ParsePacket([]byte(`<message xmlns='jabber:client' type='groupchat' from='room@remote.test/ann'><body>yes</body>` + children + `</message>`))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// movingClient is a client that has acknowledged everything, and whose session can move.
type movingClient struct {
	client
	Mover
}

func (*movingClient) Queue() *Queue { return &Queue{} }
