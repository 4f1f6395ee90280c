package router

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/fault"
	"muster/router/stanza"
)

func TestTerminateSessionsAfterTheHomeHasDied(t *testing.T) {
	simulate(t, 3, func(g *rig) {
		g.users(1, "alice")
		time.Sleep(time.Second)
		g.online(1, "alice/1")
		two, three := g.online(2, "alice/2"), g.online(3, "alice/3")
		r := g.nodes[3].r
		g.kill(1)

		_, err := r.TerminateSessions(r.ctx, addr("alice/2"))
		synctest.Wait()
		if err != nil || two.ended() != stanza.StreamReset || three.ended() != "" {
			t.Errorf("one resource: %v; ended: %q, %q", err, two.ended(), three.ended())
		}

		if _, err := r.TerminateSessions(r.ctx, addr("alice")); !fault.Is(err, fault.Unavailable) {
			t.Errorf("with a session on a silent node: %v", err)
		}

		g.down(1)
		confirmed, err := r.TerminateSessions(r.ctx, addr("alice"))
		if err != nil || len(confirmed) != 2 || three.ended() != stanza.StreamReset {
			t.Errorf("once that node is down: %v, %v; ended: %q", confirmed, err, three.ended())
		}
	})
}
