package router

import (
	"testing"
	"time"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/stanza"
)

// TestFollowsBehind checks that a stanza waits only for the last preceding persisted message of its own session that
// awaits a token.
func TestFollowsBehind(t *testing.T) {
	ada, bob := jid.JID{Local: "ada", Domain: "example.test", Resource: "x"}, jid.JID{Local: "bob", Domain: "example.test", Resource: "y"}
	kept := func(from jid.JID, number uint64) waitingMessage {
		return waitingMessage{p: &stanza.Packet{From: from, Number: number}}
	}
	for _, c := range []struct {
		name  string
		from  jid.JID
		seq   uint64
		under int // index of the message that the stanza waits for; -1: none
	}{
		{"follows the message itself", ada, 10, 0},
		{"follows a later message to somebody else", ada, 15, 0},
		{"follows the second", ada, 30, 2},
		{"came before all kept messages", ada, 5, -1},
		{"follows none", ada, 0, -1},
		{"of another session", bob, 25, 1},
	} {
		a := &Actor{waitingMessages: []waitingMessage{kept(ada, 10), kept(bob, 20), kept(ada, 30)}}
		e := event{kind: eventRouted, p: &stanza.Packet{From: c.from}, seq: c.seq}
		if waits := a.waitsForMessage(&e); waits != (c.under >= 0) {
			t.Errorf("%s: waits %v", c.name, waits)
		}
		for i, b := range a.waitingMessages {
			if (len(b.then) == 1) != (i == c.under) {
				t.Errorf("%s: %d wait behind message %d", c.name, len(b.then), i)
			}
		}
	}
}

// TestFollowerOfAWaitingMessage checks that a later stanza does not overtake a persisted message that awaits its token.
func TestFollowerOfAWaitingMessage(t *testing.T) {
	simulate(t, 1, func(g *rig) {
		g.users(1, "alice", "bob")
		alice := g.online(1, "alice/a")
		alice.take()
		r, token := g.nodes[1].r, Token{Session: 1, Input: 2}
		kept := &stanza.Packet{Kind: stanza.KindMessage, From: addr("bob/b"), To: addr("alice"), Type: "chat", ID: "kept", Number: 7}
		after := &stanza.Packet{Kind: stanza.KindMessage, From: addr("bob/b"), To: addr("alice/a"), Type: "chat", ID: "after"}
		other := &stanza.Packet{Kind: stanza.KindMessage, From: addr("carol/c"), To: addr("alice/a"), Type: "chat", ID: "other"}
		r.Active(addr("alice"), func(c *Ctx) { c.receiveInOrder(kept, token) })
		r.arrive(addr("alice"), after, 0, 0, 7, nil)
		r.arrive(addr("alice"), other, 0, 0, 6, nil)
		alice.want("message chat carol/c other")
		r.Frame(2, frame.KindToken, frame.EncodeToken(token))
		alice.want("message chat bob/b kept", "message chat bob/b after")
	})
}

// TestRouteChange checks that a stanza announcing a change is delivered only after the recipient's home has applied the
// change.
func TestRouteChange(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		g.users(1, "alice")
		g.users(2, "bob")
		time.Sleep(time.Second)
		g.online(1, "alice/a")
		bob := g.online(2, "bob/b")
		time.Sleep(time.Second)
		bob.take()
		g.nodes[2].Control.Lag()
		change := g.must(config.AddDomainEntry("new.test"))
		report := func(id string, index uint64) {
			g.nodes[1].r.Active(addr("alice"), func(c *Ctx) {
				c.RouteChange(&stanza.Packet{Kind: stanza.KindMessage, From: addr("alice/a"), To: addr("bob/b"), Type: "chat", ID: id}, index)
			})
		}
		report("of an older one", change.Index-1)
		bob.want("message chat alice/a of an older one")
		report("of this one", change.Index)
		time.Sleep(time.Second)
		bob.want()
		g.nodes[2].Control.CatchUp()
		bob.want("message chat alice/a of this one")
	})
}
