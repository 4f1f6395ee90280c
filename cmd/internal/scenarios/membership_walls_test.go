package scenarios_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	blocking "muster/feature/contacts/blocking/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/log"
)

func wallGroup(name string) []blocking.Party {
	return []blocking.Party{{Kind: blocking.LocalGroup, Name: name}}
}

func wallBetween(a, b []blocking.Party) *log.Entry {
	return blocking.WallEntry(blocking.Wall{Name: "deal", Sides: [2][]blocking.Party{a, b}})
}

func joinsWallGroup(group, who string) *log.Entry {
	return blocking.GroupEntry(group, []jid.JID{jid.MustParse(at(who))}, nil)
}

func leavesWallGroup(group, who string) *log.Entry {
	return blocking.GroupEntry(group, nil, []jid.JID{jid.MustParse(at(who))})
}

// deskOfAlice creates a room that alice owns and in which bob has a bookmark.
func deskOfAlice(t *testing.T, w *world) jid.JID {
	w.step("users alice bob carol dave")
	room, entry := deskWith(rooms.Person{JID: at("alice"), Affiliation: rooms.Owner}, rooms.Person{JID: at("bob"), Affiliation: rooms.Member})
	w.must(entry)
	wantIn(t, w.bookmarkOf("bob", room), autojoin)
	return room
}

func TestBookmarksFollowWalls(t *testing.T) {
	a, b, everybody := wallGroup("a"), wallGroup("b"), []blocking.Party{{Kind: blocking.Domain, Name: domain}}
	elsewhere := []blocking.Party{{Kind: blocking.Domain, Name: "rival.example"}}
	for name, c := range map[string]struct {
		inA, inB       string
		sideB          []blocking.Party
		separate, undo *log.Entry
	}{
		"the owner joins a side":    {"carol", "bob", b, joinsWallGroup("a", "alice"), leavesWallGroup("a", "alice")},
		"the member joins a side":   {"alice", "dave", b, joinsWallGroup("b", "bob"), leavesWallGroup("b", "bob")},
		"the member's domain":       {"alice", "dave", b, wallBetween(a, everybody), wallBetween(a, b)},
		"the owner's domain":        {"bob", "dave", b, wallBetween(a, everybody), blocking.WallEntry(blocking.Wall{Name: "deal"})},
		"the owner leaves a domain": {"carol", "dave", everybody, joinsWallGroup("a", "alice"), leavesWallGroup("a", "alice")},
		"domains on both sides":     {"carol", "dave", b, wallBetween(everybody, everybody), wallBetween(everybody, elsewhere)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				defer w.close()
				room := deskOfAlice(t, w)
				w.must(joinsWallGroup("a", c.inA))
				w.must(joinsWallGroup("b", c.inB))
				w.must(wallBetween(a, c.sideB))
				wantIn(t, w.bookmarkOf("bob", room), autojoin)

				w.must(c.separate)
				if got := w.bookmarkOf("bob", room); got != "" {
					t.Errorf("the bookmark outlasts the wall: %s", got)
				}

				w.must(c.undo)
				wantIn(t, w.bookmarkOf("bob", room), autojoin)
			})
		})
	}
}

// The node that runs the job dies before it sees the wall.
func TestWallTakesBookmarkAfterFailover(t *testing.T) {
	for id := uint32(1); id <= 3; id++ {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 3)
			defer w.close()
			room := deskOfAlice(t, w)
			w.must(joinsWallGroup("a", "alice"))
			w.must(joinsWallGroup("b", "bob"))

			w.die(id)
			w.must(wallBetween(wallGroup("a"), wallGroup("b")))
			w.down(id)
			time.Sleep(10 * time.Second)
			if got := w.bookmarkOf("bob", room); got != "" {
				t.Errorf("the bookmark outlasts the wall: %s", got)
			}
		})
	}
}

func TestWallReadsOnlyItsMembersRooms(t *testing.T) {
	reads := func(others int) (n uint64) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.close()
			room := deskOfAlice(t, w)
			for i := range others {
				owner := fmt.Sprint("u", i)
				w.addUser(owner, false)
				w.must(rooms.SetEntry(rooms.Change{
					Room:   jid.MustParse(owner + "@conference." + domain),
					Config: &rooms.Config{Persistent: true},
					People: []rooms.Person{{JID: at(owner), Affiliation: rooms.Owner}},
				}))
			}
			w.must(joinsWallGroup("a", "alice"))
			w.must(joinsWallGroup("b", "bob"))
			time.Sleep(5 * time.Second)

			control := w.living().stores[0]
			before := control.Reads()
			w.must(wallBetween(wallGroup("a"), wallGroup("b")))
			if got := w.bookmarkOf("bob", room); got != "" {
				t.Errorf("the bookmark outlasts the wall: %s", got)
			}
			n = control.Reads() - before
		})
		return n
	}
	if few, many := reads(1), reads(101); many >= few+100 {
		t.Errorf("a wall costs %d reads with 1 other user and room, and %d with 101", few, many)
	}
}
