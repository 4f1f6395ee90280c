package main

import (
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/records/e2ee"
	"muster/fsm/config"
)

// Cluster a records and b does not.
func TestPeerEncryptionIsRefused(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, _ := meshOfThree(m, 1, 1)
		a.Must(config.SetEntry("compliance.enabled", "true", 0))
		alice, bob := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil)
		const room, roomOnB = "team@conference.sim.test", "team@conference-b.sim.test"
		createRoom(bob, room)
		joinRoom(alice, roomOnB)

		const secret = "<encrypted xmlns='urn:xmpp:omemo:2'><payload>SECRET</payload></encrypted></message>"
		bob.Send("<message type='chat' id='1' to='alice@sim.test'>" + secret)
		bob.Expect(e2ee.RefusalText)
		bob.Send("<message type='groupchat' id='2' to='" + room + "'>" + secret)
		alice.Expect(e2ee.PlaceholderText)
		sayIn(bob, room, "readable")
		alice.Expect("<body>readable")
		time.Sleep(time.Minute)
		sayIn(bob, room, "still in the room")
		alice.Expect("<body>still in the room")
		if got := alice.Received("SECRET"); len(got) > 0 {
			t.Errorf("alice received %q", got)
		}
	})
}
