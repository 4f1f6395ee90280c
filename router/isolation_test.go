package router

import (
	"testing"
	"time"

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
