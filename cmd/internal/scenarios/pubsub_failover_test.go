package scenarios_test

import (
	"bytes"
	"regexp"
	"slices"
	"testing"
	"time"

	pubsub "muster/feature/messaging/pubsub/state"
	"muster/internal/testutil/slow"
	"muster/log"
)

// TestResumptionSendsMissedPEPData: after a crash, a client gets the last items and views that have changed, and no others.
func TestResumptionSendsMissedPEPData(t *testing.T) {
	slow.Test(t)
	const view, room = "storage:bookmarks", "a@conference.example.com"
	nodes := []string{view, "urn:contact", "urn:own"}
	features := []string{view + "+notify", "urn:contact+notify", "urn:own+notify"}
	item := pubsub.Item{ID: room, XML: []byte(`<conference xmlns="urn:xmpp:bookmarks:1"/>`)}

	for _, changed := range [][]string{nil, nodes} {
		for _, absence := range []time.Duration{time.Second, 4 * time.Minute} {
			withTakeover(t, func(t *testing.T, w *world, alice *client) {
				w.befriend("alice", "bob")
				bob := w.managedAt(2, "bob", "desk")
				owner := bob.conn.s.User()
				publish := func() {
					w.must(pubsub.PublishEntry(alice.session.User(), "urn:contact", nil, item))
					w.must(pubsub.PublishEntry(owner, "urn:own", nil, item))
				}
				publish()
				for _, e := range pubsub.PublishEntries(w.machine, owner, pubsub.BookmarksNode, nil, item) {
					w.must(e)
				}

				bob.send(capsPresence(features))
				bob.readAll(features)
				time.Sleep(w.router.LongestAbsence() + 5*time.Minute)
				bob.readAll(features)

				w.step("kill 2")
				if changed != nil {
					publish()
					w.must(pubsub.RetractEntry(owner, pubsub.BookmarksNode, true, room))
				}
				time.Sleep(absence)
				bob.resume(3)
				w.settle()

				var got []string
				for _, node := range nodes {
					for _, p := range bob.conn.Queue().Stanzas {
						if bytes.Contains(p.Inner, []byte(`node="`+node+`"`)) {
							got = append(got, node)
						}
					}
				}
				if !slices.Equal(got, changed) {
					t.Errorf("after %v, bob got %v, want %v", absence, got, changed)
				}
			})
		}
	}
}

// TestResumptionRepairsBookmarks: their node never sends its last item, and a resumed client does not fetch them.
func TestResumptionRepairsBookmarks(t *testing.T) {
	features := []string{pubsub.BookmarksNode + "+notify"}
	change := regexp.MustCompile(`<(item|retract) id="(\w+)@`)

	withTakeover(t, func(t *testing.T, w *world, _ *client) {
		bob := w.managedAt(2, "bob", "desk")
		owner := bob.conn.s.User()
		add := func(rooms ...string) {
			for _, room := range rooms {
				item := pubsub.Item{ID: room + "@conference.example.com", XML: []byte(`<conference xmlns="urn:xmpp:bookmarks:1"/>`)}
				for _, e := range pubsub.PublishEntries(w.machine, owner, pubsub.BookmarksNode, nil, item) {
					w.must(e)
				}
			}
		}
		remove := func(room string) {
			w.must(pubsub.RetractEntry(owner, pubsub.BookmarksNode, true, room+"@conference.example.com"))
		}

		add("kept", "removed", "returned", "old")
		remove("old")
		bob.send(capsPresence(features))
		bob.readAll(features)
		time.Sleep(w.router.LongestAbsence() + 5*time.Minute)
		bob.readAll(features)

		w.step("kill 2")
		remove("removed")
		remove("returned")
		add("new", "returned")
		time.Sleep(4 * time.Minute)
		bob.resume(3)
		w.settle()

		var got []string
		for _, p := range bob.conn.Queue().Stanzas {
			if m := change.FindStringSubmatch(string(p.Inner)); m != nil {
				got = append(got, m[1]+" "+m[2])
			}
		}
		if want := []string{"retract removed", "item new", "item returned"}; !slices.Equal(got, want) {
			t.Errorf("bob got %q, want %q", got, want)
		}
	})
}

// TestRepeatedPurgeKeepsLaterItems: the home node applies both long after their commit, as when it has lagged.
func TestRepeatedPurgeKeepsLaterItems(t *testing.T) {
	features := []string{"urn:own+notify"}
	withTakeover(t, func(t *testing.T, w *world, _ *client) {
		w.noProbes.Store(true)
		bob := w.managedAt(2, "bob", "desk")
		owner, item := bob.conn.s.User(), pubsub.Item{ID: "kept", XML: []byte(`<x xmlns="urn:x"/>`)}
		w.must(pubsub.PublishEntry(owner, "urn:own", nil, item))
		for _, c := range []*managedClient{bob, w.managedAt(3, "alice", "phone")} { // both homes learn the capabilities
			c.send(capsPresence(features))
			c.readAll(features)
		}

		purge, publish := pubsub.PurgeEntry(owner, "urn:own"), pubsub.PublishEntry(owner, "urn:own", nil, item)
		purge.Time, publish.Time = time.Now(), time.Now()
		time.Sleep(5 * time.Minute)
		for _, e := range []*log.Entry{purge, publish} {
			if _, err := w.Propose(t.Context(), e); err != nil {
				t.Fatal(err)
			}
		}
		w.settle()
		bob.readAll(features)

		w.step("home bob 3")
		time.Sleep(5 * time.Second)

		shown := true
		for _, p := range bob.conn.Queue().Stanzas {
			shown = shown && !bytes.Contains(p.Inner, []byte("<purge")) || bytes.Contains(p.Inner, []byte(`id="kept"`))
		}
		if !shown {
			t.Error("bob has lost the item")
		}
	})
}
