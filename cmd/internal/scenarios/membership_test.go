package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	private "muster/feature/clients/private/state"
	groups "muster/feature/identity/groups/state"
	membership "muster/feature/messaging/membership/state"
	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
)

const (
	autojoin     = `autojoin="true"`
	legacyQuery  = "<iq type='get' id='l'><query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'/></query></iq>"
	closedOption = "membersonly=1 roomname=Desk"
)

// bookmarkOf returns the XML of a user's bookmark, or "", once the bookmark job has had time to run.
func (w *world) bookmarkOf(who string, room jid.JID) string {
	time.Sleep(100 * time.Millisecond) // the job pauses between comparisons, and no time passes on one node otherwise
	return w.currentBookmark(who, room)
}

// currentBookmark is bookmarkOf without the wait for the job.
func (w *world) currentBookmark(who string, room jid.JID) string {
	w.settle()
	item, _ := pubsub.GetItem(w.living().machine, jid.MustParse(at(who)), pubsub.BookmarksNode, room.String())
	return string(item.XML)
}

func (m *mucRig) wantBookmark(who string, want bool) {
	m.t.Helper()
	if got := m.bookmarkOf(who, m.room); strings.Contains(got, autojoin) != want || !want && got != "" {
		m.t.Errorf("the bookmark of %s is %q, want one with autojoin: %v", who, got, want)
	}
}

// unbookmark deletes the bookmark that the job gives a member.
func (m *mucRig) unbookmark(who string) {
	m.t.Helper()
	m.wantBookmark(who, true)
	m.must(pubsub.RetractEntry(jid.MustParse(at(who)), pubsub.BookmarksNode, true, m.room.String()))
}

func TestMembersGetBookmarks(t *testing.T) {
	for name, add := range map[string]func(m *mucRig){
		"operation":  func(m *mucRig) { m.affiliate(at("bob"), "member") },
		"invitation": func(m *mucRig) { m.mediate("alice", "invite", at("bob")) },
		"admin list": func(m *mucRig) { m.admin("alice", "set", "affiliation='admin' jid='"+at("bob")+"'") },
		"owner form": func(m *mucRig) { m.configure("alice", "roomadmins="+at("bob")) },
		"import": func(m *mucRig) {
			m.step(`do room.import rows={"room":"` + m.room.String() + `","members":"bob"}`)
		},
		"group added": func(m *mucRig) {
			m.step("do usergroup.add group=Desk users=bob")
			m.step("do room.add-group group=Desk room=" + m.room.String())
		},
		"added to a group": func(m *mucRig) {
			m.step("do usergroup.add group=Desk")
			m.step("do room.add-group group=Desk room=" + m.room.String())
			m.step("do usergroup.add group=Desk users=bob")
		},
	} {
		withRoom(t, name, closedOption, func(m *mucRig) {
			m.step("wants bob/pc urn:xmpp:bookmarks:1")
			add(m)
			if got := m.received("bob"); strings.Count(got, autojoin) != 1 || !strings.Contains(got, `name="Desk"`) {
				m.t.Errorf("expected one PEP notification: %s", got)
			}
			m.has(m.send("bob", legacyQuery), m.room.String(), autojoin)
			m.wantBookmark("carol", false)
		})
	}
}

func TestMembershipBookmarks(t *testing.T) {
	withRoom(t, "leaving lasts", closedOption, func(m *mucRig) {
		m.affiliate(at("bob"), "member")
		m.wantBookmark("bob", true)
		m.unbookmark("bob")
		m.affiliate(at("bob"), "admin")
		m.configure("alice", "membersonly=0")
		m.wantBookmark("bob", false)
		m.must(user.RenameEntry(at("bob"), at("robert")))
		m.wantBookmark("robert", false)
		m.affiliate(at("robert"), "none")
		m.settle()
		m.affiliate(at("robert"), "member")
		m.wantBookmark("robert", true)
	})
	withRoom(t, "an own bookmark stays", closedOption, func(m *mucRig) {
		m.publishOwn("bob", pubsub.BookmarksNode, m.room.String(), "<conference xmlns='urn:xmpp:bookmarks:1' name='Mine'><nick>B</nick></conference>")
		before := m.bookmarkOf("bob", m.room)
		m.affiliate(at("bob"), "member")
		if after := m.bookmarkOf("bob", m.room); after != before {
			m.t.Errorf("%s became %s", before, after)
		}
	})
	withRoom(t, "legacy bookmarks stay", closedOption, func(m *mucRig) {
		m.must(private.SetEntry(jid.MustParse(at("bob")), "storage", "storage:bookmarks",
			[]byte(`<storage xmlns="storage:bookmarks"><conference jid="old@conference.example.com"/></storage>`)))
		m.affiliate(at("bob"), "member")
		m.has(m.send("bob", legacyQuery), "old@conference.example.com", m.room.String())
	})
	for format, xml := range map[string]string{
		"PEP": "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'><item id='%s'>" +
			"<conference xmlns='urn:xmpp:bookmarks:1'><nick>Imported</nick></conference></item></items></pubsub>",
		"legacy": "<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'><conference jid='%s'><nick>Imported</nick></conference></storage></query>",
	} {
		withRoom(t, "an imported "+format+" bookmark replaces the server's", closedOption, func(m *mucRig) {
			other, entry := deskWith(rooms.Person{JID: at("bob"), Affiliation: rooms.Owner})
			m.must(entry)
			m.affiliate(at("bob"), "member")
			m.wantBookmark("bob", true)
			if err := m.call("cisco.import", map[string]any{"user": at("bob"), "xml": fmt.Sprintf(xml, m.room)}, nil); err != nil {
				m.t.Fatal(err)
			}
			m.has(m.bookmarkOf("bob", m.room), "Imported")
			m.has(m.bookmarkOf("bob", other), autojoin)
		})
	}
	withRoom(t, "password", closedOption+" roomsecret=sesame", func(m *mucRig) {
		m.affiliate(at("bob"), "member")
		m.has(m.bookmarkOf("bob", m.room), `autojoin="false"`)
		m.lacks(m.bookmarkOf("bob", m.room), "sesame")
	})
	withRoom(t, "temporary room", closedOption, func(m *mucRig) {
		m.configure("alice", "persistentroom=0")
		m.affiliate(at("bob"), "member")
		m.wantBookmark("bob", false)
		m.configure("alice", "persistentroom=1")
		m.wantBookmark("bob", true)
	})
	withRoom(t, "a federated inviter needs consent", closedOption+" allowinvites=1", func(m *mucRig) {
		m.affiliate("dan@partner.example", "member")
		m.has(m.join(remoteUser, ""), selfCode)
		m.mediate(remoteUser, "invite", at("bob"))
		m.has(m.received("bob"), "<invite")
		m.affiliate(at("bob"), "admin")
		m.wantBookmark("bob", false)
	})
	for name, blocked := range map[string]func(*mucRig) string{
		"blocked inviter": func(*mucRig) string { return at("alice") },
		"blocked room":    func(m *mucRig) string { return m.room.String() },
	} {
		withRoom(t, name, closedOption, func(m *mucRig) {
			m.has(m.send("bob", "<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='%s'/></block></iq>", blocked(m)), iqAccepted)
			m.has(m.admin("alice", "set", "affiliation='member' jid='"+at("bob")+"'"), iqAccepted)
			m.wantBookmark("bob", false)
		})
	}
	withRoom(t, "ethical wall", closedOption, func(m *mucRig) {
		m.separate()
		m.affiliate(at("bob"), "member")
		m.wantBookmark("bob", false)
		m.step("do wall.delete name=deal")
		m.wantBookmark("bob", true)
		m.separate()
		m.wantBookmark("bob", false)
	})
	withRoom(t, "a new account with the JID starts afresh", closedOption, func(m *mucRig) {
		m.affiliate(at("bob"), "member")
		m.wantBookmark("bob", true)
		m.must(user.EraseEntry(at("bob")))
		m.addUser("bob", false)
		m.wantBookmark("bob", false)
		m.affiliate(at("bob"), "member")
		m.wantBookmark("bob", true)
	})
	withRoom(t, "a message from before the bookmark is unread", closedOption, func(m *mucRig) {
		m.post("alice", "1", bodyXML("welcome"))
		m.affiliate(at("bob"), "member")
		m.wantBookmark("bob", true)
		m.wantInbox("bob", "room 1/0 welcome")
	})
}

func TestLostMembershipRemovesBookmark(t *testing.T) {
	for name, lose := range map[string]func(m *mucRig){
		"removed":   func(m *mucRig) { m.step("do usergroup.remove group=Desk users=bob") },
		"no group":  func(m *mucRig) { m.step("do room.remove-group group=Desk room=" + m.room.String()) },
		"banned":    func(m *mucRig) { m.affiliate(at("bob"), "outcast") },
		"destroyed": func(m *mucRig) { m.step("do room.destroy room=" + m.room.String()) },
		"closed later": func(m *mucRig) {
			m.configure("alice", "membersonly=0")
			m.step("do usergroup.remove group=Desk users=bob")
			m.wantBookmark("bob", true)
			m.configure("alice", "membersonly=1")
		},
	} {
		withRoom(t, name, closedOption, func(m *mucRig) {
			m.step("do usergroup.add group=Desk users=bob")
			m.step("do room.add-group group=Desk room=" + m.room.String())
			m.wantBookmark("bob", true)
			m.step("wants bob/pc urn:xmpp:bookmarks:1")
			lose(m)
			m.has(m.received("bob"), `<retract id="`+m.room.String())
			m.wantBookmark("bob", false)
		})
	}
}

func deskWith(people ...rooms.Person) (jid.JID, *log.Entry) {
	room := jid.MustParse("desk@conference." + domain)
	return room, rooms.SetEntry(rooms.Change{Room: room, Config: &rooms.Config{Persistent: true, MembersOnly: true}, People: people})
}

func TestExistingMembersGetBookmarksOnceEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		w.must(config.SetEntry("rooms.member_bookmarks", "false", 0))
		w.step("users bob")
		room, entry := deskWith(rooms.Person{JID: at("bob"), Affiliation: rooms.Owner})
		w.must(entry)
		if got := w.bookmarkOf("bob", room); got != "" {
			t.Errorf("with the setting off, bob got %s", got)
		}
		w.must(config.SetEntry("rooms.member_bookmarks", "true", 0))
		wantIn(t, w.bookmarkOf("bob", room), autojoin)
	})
}

func TestMemberBookmarksOff(t *testing.T) {
	withRoom(t, "off", closedOption, func(m *mucRig) {
		m.affiliate(at("bob"), "member")
		m.wantBookmark("bob", true)
		m.must(config.SetEntry("rooms.member_bookmarks", "false", 0))
		m.affiliate(at("carol"), "member")
		m.wantBookmark("carol", false)
		m.wantBookmark("bob", true)
		m.unbookmark("bob")
		m.post("alice", "1", bodyXML("hello"))
		m.wantInbox("bob", "")
		m.wantInbox("carol", "room 1/0 hello")
		m.must(config.SetEntry("rooms.member_bookmarks", "true", 0))
		m.wantBookmark("carol", true)
		m.wantBookmark("bob", false)
	})
}

// The node that runs the job dies before it sees the affiliation.
func TestMembershipBookmarkSurvivesFailover(t *testing.T) {
	for id := uint32(1); id <= 3; id++ {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 3)
			defer w.close()
			w.step("users bob carol")
			room, entry := deskWith(rooms.Person{JID: at("carol"), Affiliation: rooms.Owner})
			w.must(entry)
			wantIn(t, w.bookmarkOf("carol", room), autojoin)
			w.must(pubsub.RetractEntry(jid.MustParse(at("carol")), pubsub.BookmarksNode, true, room.String()))
			w.die(id)
			_, entry = deskWith(rooms.Person{JID: at("bob"), Affiliation: rooms.Member})
			w.must(entry)
			w.down(id)
			time.Sleep(10 * time.Second)
			wantIn(t, w.bookmarkOf("bob", room), autojoin)
			if got := w.bookmarkOf("carol", room); got != "" {
				t.Errorf("a deleted bookmark returned: %s", got)
			}
		})
	}
}

func TestLargeGroupDelaysNoOtherMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.step("users bob carol")
		var names []string
		var entries []*log.Entry
		for i := range 3 * membership.MaxChanges {
			names = append(names, at(fmt.Sprint("u", 1000+i)))
			entries = append(entries, user.CreateEntry(user.User{Name: names[i], IM: true}))
		}
		if _, err := w.Propose(t.Context(), entries...); err != nil {
			t.Fatal(err)
		}
		w.must(groups.Update{ID: "local:all", Name: "All", Put: groups.Plain(names...)}.Entry())
		room, entry := deskWith(rooms.Person{JID: at("carol"), Affiliation: rooms.Owner})
		w.must(entry)
		time.Sleep(time.Second)
		w.must(rooms.SetEntry(rooms.Change{Room: room, AddGroup: "local:all"}))
		w.settle()
		_, entry = deskWith(rooms.Person{JID: at("bob"), Affiliation: rooms.Member})
		w.must(entry)
		for w.currentBookmark("bob", room) == "" && len(membership.Users(w.machine, room.String())) < len(names) {
			time.Sleep(time.Millisecond)
		}
		if done := len(membership.Users(w.machine, room.String())); done > len(names) {
			t.Errorf("bob waited for the group: %d records", done)
		}
		time.Sleep(time.Minute)
		for _, name := range names {
			wantIn(t, w.bookmarkOf(strings.TrimSuffix(name, "@"+domain), room), autojoin)
		}
	})
}

func TestBookmarkWaitsForTheRoomsNode(t *testing.T) {
	for _, id := range []uint32{2, 3} { // at least one of them does not run the job
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 3)
			defer w.close()
			w.step("users bob carol dave")
			room := roomAt(t, w, id)
			w.step("do room.create room=" + room.String() + " owner=" + at("carol"))
			wantIn(t, w.bookmarkOf("carol", room), autojoin)

			catchUp := w.lagControlLog(id)
			affiliate := func(people ...rooms.Person) { w.must(rooms.SetEntry(rooms.Change{Room: room, People: people})) }
			affiliate(rooms.Person{JID: at("bob"), Affiliation: rooms.Member}, rooms.Person{JID: at("dave"), Affiliation: rooms.Member})
			time.Sleep(time.Second)
			if item, ok := pubsub.GetItem(w.machine, jid.MustParse(at("bob")), pubsub.BookmarksNode, room.String()); ok {
				t.Errorf("node %d does not know the member who has %s", id, item.XML)
			}

			affiliate(rooms.Person{JID: at("dave"), Affiliation: rooms.None})
			catchUp()
			wantIn(t, w.bookmarkOf("bob", room), autojoin)
			if got := w.bookmarkOf("dave", room); got != "" {
				t.Errorf("a membership that ended during the wait gave %s", got)
			}
		})
	}
}

func TestStalledRoomNodeDelaysBookmarksOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.step("users bob carol dave")
		const stalled = 3 // it does not run the job
		room := roomAt(t, w, stalled)
		w.step("do room.create room=" + room.String() + " owner=" + at("carol"))
		wantIn(t, w.bookmarkOf("carol", room), autojoin)

		defer w.lagControlLog(stalled)()
		bookmarkedWithin := func(who string, wait time.Duration) bool {
			w.must(rooms.SetEntry(rooms.Change{Room: room, People: []rooms.Person{{JID: at(who), Affiliation: rooms.Member}}}))
			time.Sleep(wait)
			_, ok := pubsub.GetItem(w.machine, jid.MustParse(at(who)), pubsub.BookmarksNode, room.String())
			return ok
		}

		if !bookmarkedWithin("bob", 6*time.Second) {
			t.Error("the job does not give up on the node")
		}
		if !bookmarkedWithin("dave", time.Second) {
			t.Error("the job waits for the node again")
		}
	})
}
