package router

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/cluster"
	"muster/log"
)

// TestStartDeclaredDown covers a fenced node whose new incarnation is declared down before the node applies its start.
// The node never sees itself up and must propose another start.
func TestStartDeclaredDown(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		g.users(1, "alice")
		g.users(2, "bob")
		g.befriend("bob", "alice")
		time.Sleep(time.Second)
		alice := g.online(1, "alice/a")
		g.online(2, "bob/b")
		alice.want("presence - bob/b ")
		n2 := g.nodes[2]
		g.down(2)
		alice.want("presence unavailable bob/b ")
		next := uint64(len(g.Control.Records()) + 1) // the start's index is the incarnation
		g.must(cluster.StartEntry(2, "test", log.NewestVersion), cluster.DownEntry(2, next))
		synctest.Wait()
		if n2.fenced != 2 {
			t.Errorf("two incarnations are down, and the node was asked for another start %d times", n2.fenced)
		}
		g.must(cluster.StartEntry(2, "test", log.NewestVersion))
		time.Sleep(time.Second)
		if st := n2.r.Status(); st.Fenced || st.Isolated {
			t.Errorf("the node is up, and fenced: %v, isolated: %v", st.Fenced, st.Isolated)
		}
		alice.want("presence - bob/b ")
	})
}

// TestStartUnseen covers presence rows that arrive before their node's start is applied. They must be dropped if the
// start and the end of that incarnation then arrive together, as in a snapshot.
func TestStartUnseen(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		g.users(1, "alice")
		g.users(2, "bob")
		g.befriend("bob", "alice")
		time.Sleep(time.Second)
		alice := g.online(1, "alice/a")
		g.online(2, "bob/b")
		alice.want("presence - bob/b ")
		n1, n2 := g.nodes[1], g.nodes[2]
		n1.Control.Lag()
		n2.Announce("test")
		time.Sleep(time.Second)
		if row, _ := n1.Presence.Row(addr("bob"), "b"); row.Incarnation != n2.Incarnation() {
			t.Fatalf("node 1 has a row of incarnation %d, not of %d", row.Incarnation, n2.Incarnation())
		}
		alice.take()
		g.down(2)
		n1.catchUpBySnapshot()
		alice.want("presence unavailable bob/b ")
	})
}

// TestRestartAheadOfTheLog: a restarted node's link waits for a moment until its start is applied, which resets it.
func TestRestartAheadOfTheLog(t *testing.T) {
	for lag, early := range map[time.Duration]bool{startWait - time.Millisecond: false, 2 * time.Second: true} {
		for restarted, other := range map[uint32]uint32{1: 2, 2: 1} { // node 1 dials
			simulate(t, 2, func(g *rig) {
				time.Sleep(time.Second)
				n := g.nodes[other]
				connected := func() bool { return n.r.links.Peers()[0].Connected }

				n.Control.Lag()
				g.kill(restarted)
				g.start(restarted)
				time.Sleep(lag)
				if connected() != early {
					t.Errorf("after %v, node %d is connected ahead of the log: %t", lag, restarted, !early)
				}

				n.Control.CatchUp()
				time.Sleep(time.Second)
				if !connected() {
					t.Errorf("after %v, node %d does not connect", lag, restarted)
				}
			})
		}
	}
}
