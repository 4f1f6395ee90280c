package session

import (
	"runtime"
	"testing"
	"testing/synctest"

	"muster/router/frame"
	"muster/router/stanza"
)

// TestDeliverDuringEnd: every stanza that a closed stream cannot take returns to the home node, also while End runs.
func TestDeliverDuringEnd(t *testing.T) {
	const sent = 200
	for range 200 {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t)
			s, _, _ := g.login()
			s.Terminate(stanza.StreamResourceConstraint, "")
			go func() {
				for range sent {
					s.Deliver(message(stanza.TypeChat, "bob", "m"), nil)
				}
			}()
			runtime.Gosched()
			s.End(false, nil)
			synctest.Wait()
			if n := len(g.frames(frame.KindUndelivered)) + g.returned; n != sent {
				t.Fatalf("%d of %d stanzas returned", n, sent)
			}
		})
	}
}
