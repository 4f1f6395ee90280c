package router

import (
	"testing"
	"time"

	"muster/router/frame"
	"muster/router/link"
	"muster/router/stanza"
)

// TestHomeAwaitsSessionsAfterIsolation sends to a session on another node, before it has attached to its rejoined home again.
func TestHomeAwaitsSessionsAfterIsolation(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		g.net.SetDelay(func(string, string) (base, jitter time.Duration) { return 10 * time.Millisecond, 0 })
		g.users(1, "alice", "bob")
		time.Sleep(time.Second)
		g.online(1, "alice/desk") // keeps the actor through the isolation
		phone, bob := g.online(2, "alice/phone"), g.online(1, "bob/b")
		time.Sleep(time.Second)

		home := g.nodes[1].r
		home.LeaderContact(IsolationAfter + time.Millisecond)
		time.Sleep(time.Second)
		phone.take()
		bob.take()

		home.LeaderContact(0)
		time.Sleep(time.Millisecond)
		bob.send(message(stanza.TypeGroupchat, "alice/phone", "m"))
		time.Sleep(time.Second)
		phone.want("message groupchat bob/b m")
		bob.want()
	})
}

// A node that was declared down cannot know which frames arrived, or how late they are.
func TestFencedNodeRepeatsNoAnswerAndNoWrite(t *testing.T) {
	simulate(t, 2, func(g *rig) {
		g.users(1, "alice", "bob")
		time.Sleep(time.Second)
		phone := g.online(2, "alice/phone")
		time.Sleep(time.Second)
		phone.take()

		answer := func(from, id string) *stanza.Packet {
			return stanza.WithInner(stanza.KindIQ, stanza.TypeResult, id, addr(from), addr("alice/phone"), nil)
		}
		update := frame.Update{Session: phone.s.ID(), Items: []frame.Item{
			{Op: frame.OpDeliver, Packet: answer("bob", "account")}, {Op: frame.OpDeliver, Packet: answer("bob/b", "client")},
		}}
		lost := []link.Frame{
			{Kind: frame.KindUpdate, Payload: update.Encode()},
			{Kind: frame.KindRoute, Payload: frame.Route{Packet: answer("bob", "routed")}.Encode()},
		}
		write := stanza.WithInner(stanza.KindIQ, stanza.TypeSet, "set", addr("alice/phone"), addr("bob"), nil)

		home := g.nodes[1].r
		inTime := !home.isLateWrite(write)
		home.fenced.Store(1)
		if !inTime || !home.isLateWrite(write) {
			t.Error("an IQ set is late exactly while its node is declared down")
		}
		home.Lost(2, lost)
		home.fenced.Store(0)
		time.Sleep(time.Second)
		phone.want("iq result bob/b client") // the others have no open request
	})
}
