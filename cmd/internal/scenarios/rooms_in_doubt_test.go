package scenarios_test

import (
	"slices"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router/stanza"
)

// TestRefusedRepeatOfARoomMessageDoesNotBounce: bob loses the right to speak after the room has accepted his message,
// and before the message is submitted again.
func TestRefusedRepeatOfARoomMessageDoesNotBounce(t *testing.T) {
	for name, tc := range map[string]struct {
		commit time.Duration
		repeat func(*world)
	}{
		"the RPC times out": {12 * time.Second, func(*world) {}},
		"his home crashes":  {4 * time.Second, func(w *world) { w.step("kill 2") }},
		"the room moves":    {4 * time.Second, func(w *world) { w.must(cluster.FailoverEntry(3)) }},
	} {
		for _, role := range []string{"visitor", "none"} {
			t.Run(name+", role "+role, func(t *testing.T) {
				withLateNews(t, func(t *testing.T, w *world, room jid.JID, bob *client) {
					knock(bob, room)
					w.commit.Store(int64(tc.commit))
					say(w, "bob/x", room, "accepted")
					w.commit.Store(0)
					changeRole(w, room, "bob", role)

					w.commit.Store(int64(tc.commit)) // as in Raft, no later record overtakes the message
					tc.repeat(w)
					time.Sleep(tc.commit)
					w.commit.Store(0)
					time.Sleep(30 * time.Second)
					if slices.ContainsFunc(bob.take(), (*stanza.Packet).IsBounce) {
						t.Error("the accepted message bounced")
					}

					say(w, "bob/x", room, "refused")
					if !slices.ContainsFunc(bob.take(), (*stanza.Packet).IsBounce) {
						t.Error("the next message did not bounce")
					}
					if got := w.client("alice/x").bodies(); !slices.Equal(got, []string{"accepted"}) {
						t.Errorf("alice received %q", got)
					}
				})
			})
		}
	}
}
