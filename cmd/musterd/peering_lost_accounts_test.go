package main

import (
	"context"
	"fmt"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/peering"
	"muster/feature/peering/move"
	"muster/fsm/user"
	"muster/internal/fault"
)

const pepOwner = "carol@sim.test"

// guestOnTarget lets alice of a read and subscribe to a PEP node of carol, who is about to move from c to a.
func guestOnTarget(t *testing.T, m *nodetest.Mesh) (a, c *nodetest.Cluster) {
	a, _, c = meshOfThree(m, 1, 1)
	alice, _ := grantRights(t, a, c)
	mustContain(t, "subscribing", askIQ(alice, "set", pepOwner,
		"<pubsub xmlns='http://jabber.org/protocol/pubsub'><subscribe node='urn:example:note' jid='"+mover+"'/></pubsub>"), "subscribed")
	acceptMoves(a, "c")
	return a, c
}

func awaitOwnersMove(c *nodetest.Cluster, what string, reached func(move.Progress) bool) (p move.Progress) {
	c.Until("the move "+what, 3*trafficWait, func() bool {
		var s move.Status
		if c.Do("move.status", move.Filter{User: pepOwner}, &s) != nil || len(s.Moves) == 0 {
			return false
		}
		p = s.Moves[0]
		return reached(p)
	})
	return p
}

func expectGuestsAfterMove(t *testing.T, from, to *nodetest.Cluster, want string) {
	t.Helper()
	awaitOwnersMove(from, "is done", func(p move.Progress) bool { return p.Phase == "done" })

	got := ""
	for _, p := range pubsub.Listed(controlOf(to), nodetest.User("carol"), "urn:example:note") {
		got += fmt.Sprint(p.JID, " ", p.Affiliation, " ", len(p.Subscriptions))
	}
	if got != want {
		t.Errorf("the node lists %q, want %q", got, want)
	}
}

func TestMoveLeavesOutALostGuest(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, c := guestOnTarget(t, m)
		loseAccount(a)
		m.Settle(a, c)

		c.MustDo("user.move", move.Request{Users: []string{pepOwner}, To: "a", Force: true}, nil)
		expectGuestsAfterMove(t, c, a, "")
	})
}

func TestMoveWaitsForAGuestsRename(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, c := guestOnTarget(t, m)
		peeringOf(c.AnyReady()).Handle("user.renames", func(context.Context, peering.Peer, []byte) ([]byte, error) {
			return nil, fault.New(fault.Unavailable, "test", "", "not yet")
		})
		renameAndSettle(a, mover, "alicia@sim.test")
		c.Until("the old JID is unlisted", trafficWait, func() bool { return user.FormerPeer(controlOf(c), mover) != "" })

		c.MustDo("user.move", move.Request{Users: []string{pepOwner}, To: "a", Force: true}, nil)
		stalled := awaitOwnersMove(c, "stalls", func(p move.Progress) bool { return p.Problem != "" || p.Phase == "done" })
		mustContain(t, "the reason", stalled.Problem, "has delivered its renames")

		time.Sleep(time.Second)
		c.KillAll()
		c.StartAll()
		expectGuestsAfterMove(t, c, a, "alicia@sim.test member 1")
	})
}
