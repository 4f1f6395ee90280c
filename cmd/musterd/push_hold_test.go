package main

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/testutil/slow"
)

// wantNotifications checks a gateway's notifications of the next minute.
func wantNotifications(t *testing.T, gateway *nodetest.Client, want ...string) {
	t.Helper()
	time.Sleep(time.Minute)
	if got := gateway.Received("<notification"); len(got) != len(want) || len(got) > 0 && !strings.Contains(got[0], want[0]) {
		t.Errorf("notifications: %q, want %q", got, want)
	}
	gateway.Forget()
}

// TestHeldPushOfPeerRoom reads one message at the desk, and loses the home node while the next is held.
func TestHeldPushOfPeerRoom(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 3)
		a.CreateUsers("host")
		b.CreateUsers("guest", "gateway")
		m.Peer(a, b)
		time.Sleep(2 * time.Second) // the first resynchronization
		home, _ := b.AnyReady().Node().Router().HomeOf(nodetest.User("guest"))
		failing, surviving := b.Hosts()[home.Node-1], b.Hosts()[home.Node%3]
		p := parity{t, a, b, a.Login("host", "desk", nil), b.Login("guest", "phone", surviving), "team@conference.sim.test", "team@conference-a.sim.test"}
		p.meet()
		b.Must(config.SetEntry("push.tell_text", "true", 0))
		gateway, desk := b.Login("gateway", "in", surviving), b.Login("guest", "desk", surviving)
		askIQ(p.guest, "set", "", "<enable xmlns='urn:xmpp:push:0' jid='gateway@sim.test/in' node='phone'/>")
		p.guest.Disconnect(true)
		joinRoom(desk, p.guestRoom)

		sayIn(p.host, p.room, "first")
		sayIn(p.host, p.room, "second")
		markRead(desk, p.guestRoom, attributeOf(desk.Expect("second"), "stanza-id", "id"))
		wantNotifications(t, gateway)

		sayIn(p.host, p.room, "third")
		time.Sleep(10 * time.Second)
		failing.Kill(0)
		wantNotifications(t, gateway, "New message") // only the peer knows whether the text was retracted
	})
}

func TestHeldPushSurvivesRestart(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		c := m.Add("a", 1)
		c.CreateUsers("alice", "bob", "gateway")
		c.Must(config.SetEntry("push.tell_text", "true", 0))
		phone := c.Login("alice", "phone", nil)
		askIQ(phone, "set", "", "<enable xmlns='urn:xmpp:push:0' jid='gateway@sim.test/in' node='phone'/>")
		phone.Disconnect(true)
		desk, gateway := c.Login("alice", "desk", nil), c.Login("gateway", "in", nil)
		chatTo(c.Login("bob", "desk", nil), "alice", "urgent")
		desk.Expect("urgent")
		time.Sleep(10 * time.Second)
		if got := gateway.Received("<notification"); len(got) > 0 {
			t.Fatalf("not held: %q", got)
		}
		c.KillAll()
		c.StartAll()
		m.Settle(c)
		wantNotifications(t, c.Login("gateway", "in", nil), "urgent")
	})
}
