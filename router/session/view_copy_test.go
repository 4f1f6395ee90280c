package session

import (
	"slices"
	"testing"
	"testing/synctest"

	"muster/router/frame"
)

// A keeper that lists a contact as anything else would have it withdrawn after a crash, although it is online.
func TestCopyListsAContactWhoReturnsBeforeTheAcknowledgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, c, at := g.login()
		s.beginCopy()

		var kept keptView
		send := func() {
			updates, _ := s.appendUpdates(nil, s.copy.keeper)
			for i := range updates {
				kept.apply(&updates[i])
			}
		}

		g.update(at, shown(frame.OpPresence, "alice/x", 1), shown(frame.OpPresence, "alice/x", 0))
		send()
		g.update(at, shown(frame.OpPresence, "alice/x", 2))
		send()

		c.want(t, "presence alice", "presence unavailable alice", "presence alice")
		isContact := func(e viewEntry) bool { return e.key.Value() == addr("alice/x") && e.origin == fromSnapshot }
		if !slices.ContainsFunc(kept.entries, isContact) {
			t.Errorf("the keeper has %+v", kept.entries)
		}
	})
}

// No snapshot repeats directed presence, so its sender must be probed after a crash.
func TestCopyListsNoDirectedPresenceAsAContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		s, _, _ := g.login()
		s.beginCopy()
		s.Deliver(presence("alice/x", ""), nil)
		s.Deliver(presence("alice/x", "unavailable"), nil)

		updates, _ := s.appendUpdates(nil, s.copy.keeper)
		if got := updates[0].entries; len(got) != 1 || got[0].origin != withdrawing {
			t.Errorf("the keeper gets %+v", got)
		}
	})
}
