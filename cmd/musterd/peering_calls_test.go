package main

import (
	"fmt"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/telephony/calls"
	"muster/fsm/config"
	"muster/internal/testutil/slow"
)

// Each cluster tracks its own side of a call, and one that ends the call notifies the other.
func TestJingleCallBetweenPeers(t *testing.T) {
	slow.Test(t)
	t.Run("ended by the server", func(t *testing.T) { callBetweenPeers(t, false) })
	t.Run("hangup while the link is down", func(t *testing.T) { callBetweenPeers(t, true) })
}

func callBetweenPeers(t *testing.T, linkFails bool) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b := m.Add("a", 1), m.Add("b", 1)
		a.CreateUsers("alice")
		b.CreateUsers("bob")
		m.Peer(a, b)
		alice, bob := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil)
		subscribeBoth(alice, bob)
		const iq = "<iq type='set' id='j' to='%s@sim.test/%s'><jingle xmlns='urn:xmpp:jingle:1' action='%s' sid='s'>" +
			"<content creator='initiator' name='0'><description xmlns='urn:xmpp:jingle:apps:rtp:1' media='audio'/></content></jingle></iq>"
		alice.Send(fmt.Sprintf(iq, "bob", bob.Resource, "session-initiate"))
		bob.Expect("session-initiate")
		bob.Send(fmt.Sprintf(iq, "alice", alice.Resource, "session-accept"))
		alice.Expect("bob@sim.test/Status", "On the phone")
		bob.Expect("alice@sim.test/Status", "On the phone")
		if linkFails {
			m.Cut(a, b)
			time.Sleep(time.Minute)
			alice.Send(fmt.Sprintf(iq, "bob", bob.Resource, "session-terminate"))
			time.Sleep(2 * time.Minute)
			m.Heal(a, b)
		} else {
			a.Must(config.SetEntry("calls.enabled", "false", 0))
			alice.Expect("bob@sim.test/Status", "unavailable")
		}
		b.Until("the call has ended", time.Minute, func() bool {
			var s calls.CallStatus
			b.MustDo("calls.status", nil, &s)
			return s.Established+s.Unrecorded == 0
		})
		bob.Expect("session-terminate")
	})
}
