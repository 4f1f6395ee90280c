package scenarios_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/log"
)

// withGroupChats runs a subtest on a cluster that was created at a version, and in which alice, bob and carol are online.
func withGroupChats(t *testing.T, name string, created log.ClusterVersion, play func(m *mucRig)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := &mucRig{world: newClusterAt(t, created, 1), t: t}
			defer m.close()
			m.step("users alice bob carol")
			for _, name := range []string{"alice", "bob", "carol"} {
				m.step("online " + name + "/pc")
			}

			play(m)
		})
	})
}

// startGroupChat makes group chat n the rig's room, and returns the answers to the join and to the empty configuration.
func (m *mucRig) startGroupChat(who string, n int) string {
	m.room = jid.MustParse(fmt.Sprintf("group-chat-%024x@conference.%s", n, domain))
	return m.join(who, "") + m.configure(who, "")
}

func (m *mucRig) wantGroupChat(want bool, persistent int) {
	m.t.Helper()
	if is, n := rooms.IsGroupChat(m.machine, m.room), rooms.Persistent(m.machine); is != want || n != persistent {
		m.t.Errorf("group chat: %v, persistent rooms: %d; want %v and %d", is, n, want, persistent)
	}
}

func TestGroupChats(t *testing.T) {
	withGroupChats(t, "members invite", log.NewestVersion, func(m *mucRig) {
		m.step("set rooms.anonymous true")
		m.has(m.startGroupChat("alice", 1), selfCode, iqAccepted)
		m.has(m.iq("alice", "get", infoQuery), "muc_persistent", "muc_membersonly", "muc_hidden", "muc_nonanonymous")
		m.has(m.join("bob", ""), "registration-required")
		m.mediate("alice", "invite", at("bob"))
		m.has(m.received("bob"), "<invite")
		m.has(m.join("bob", ""), selfCode)
		m.mediate("bob", "invite", at("carol"))
		for _, who := range []string{"alice", "bob", "carol"} {
			m.wantBookmark(who, true)
			m.lacks(m.bookmarkOf(who, m.room), "name=")
		}
		m.wantGroupChat(true, 0)
	})
	withGroupChats(t, "limits", log.NewestVersion, func(m *mucRig) {
		m.step("set rooms.max_persistent 1")
		m.step("set rooms.max_group_chats 1")
		m.step("do room.create room=lobby@conference." + domain + " owner=" + at("alice"))
		m.has(m.startGroupChat("alice", 1), iqAccepted)
		m.has(m.configure("alice", "roomname=Desk"), "rooms.max_persistent")
		m.has(m.startGroupChat("alice", 2), "rooms.max_group_chats")
		m.has(m.startGroupChat("bob", 2), iqAccepted)
		m.step("do room.destroy room=" + m.room.String())
		m.has(m.startGroupChat("bob", 3), iqAccepted)
		m.wantGroupChat(true, 1)
		items := ""
		for i := range rooms.MaxGroupChatMembers {
			items += fmt.Sprintf("<item affiliation='member' jid='u%d@%s'/>", i, domain)
		}
		m.has(m.iq("bob", "set", "<query xmlns='"+nsMUC+"#admin'>"+items+"</query>"), "limited to 100 members")
		m.step("set rooms.max_group_chats 0")
		m.has(m.startGroupChat("carol", 4), "disabled")
	})
	withGroupChats(t, "naming needs the right to create rooms", log.NewestVersion, func(m *mucRig) {
		m.step("set rooms.create administrators")
		m.has(m.startGroupChat("alice", 1), iqAccepted)
		for _, option := range []string{"roomname=Desk", "membersonly=0", "publicroom=1", "persistentroom=0", "whois=moderators", "allowinvites=0"} {
			m.has(m.configure("alice", option), "not-allowed")
		}
		m.room.Local = fmt.Sprintf("group-chat-%024x", 2)
		m.join("alice", "")
		m.has(m.configure("alice", "roomname=Desk"), "not-allowed")
		m.has(m.configure("alice", ""), iqAccepted)
		m.step("set rooms.create everyone")
		m.has(m.configure("alice", "roomname=Desk"), iqAccepted)
		m.wantGroupChat(false, 1)
		m.has(m.configure("alice", "roomname="), iqAccepted)
		m.wantGroupChat(false, 1)
	})
	withGroupChats(t, "an upgrade keeps the restriction", rooms.GroupChatsSince-1, func(m *mucRig) {
		m.step("set rooms.create administrators")
		m.must(cluster.VersionEntry(log.ServingVersion))
		m.has(m.startGroupChat("alice", 1), "only administrators")
		m.must(config.SetEntry("rooms.group_chats_for_all", "true", 0))
		m.has(m.startGroupChat("alice", 1), iqAccepted)
	})
}

func TestGroupChatsExpire(t *testing.T) {
	slow.Test(t)
	withGroupChats(t, "with their last message", log.NewestVersion, func(m *mucRig) {
		m.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
		m.step("do room.create room=unnamed@conference." + domain + " members_only=true hidden=true owner=" + at("alice"))
		start := func(n int, member string) jid.JID {
			m.has(m.startGroupChat("alice", n), iqAccepted)
			m.mediate("alice", "invite", at(member))
			m.post("alice", "1", bodyXML("hello"))
			return m.room
		}
		expired, held := start(1, "bob"), start(2, "carol")
		m.store(message.TrimEntry(message.Last(m.messages) + 1))
		inUse := start(3, "bob")
		m.mustOfficer("hold", map[string]any{"name": "case", "jids": []string{at("carol")}}, nil)
		time.Sleep(13 * time.Hour)
		if !rooms.IsGroupChat(m.machine, expired) {
			m.t.Error("a new group chat has expired")
		}
		time.Sleep(18 * time.Hour)
		for room, want := range map[jid.JID]bool{expired: false, held: true, inUse: true, jid.MustParse("unnamed@conference." + domain): true} {
			if _, exists := rooms.Get(m.machine, room); exists != want || (m.bookmarkOf("alice", room) != "") != want {
				m.t.Errorf("%s exists: %v, want %v; bookmark: %s", room, exists, want, m.bookmarkOf("alice", room))
			}
		}
	})
}
