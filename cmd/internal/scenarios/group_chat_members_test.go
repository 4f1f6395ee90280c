package scenarios_test

import (
	"strings"
	"testing"

	rooms "muster/feature/messaging/rooms/state"
	"muster/internal/testutil/slow"
	"muster/log"
)

// withMembers runs a subtest in a group chat of alice, who is joined, and Bob Ott, who was.
func withMembers(t *testing.T, name string, play func(m *mucRig)) {
	withGroupChats(t, name, log.NewestVersion, func(m *mucRig) {
		m.step("name bob Bob Ott")
		m.step("name carol Carol Roe")
		m.has(m.startGroupChat("alice", 1), iqAccepted)
		m.lacks(m.mediate("alice", "invite", at("bob")), "<added")
		m.wantInvitations("bob", 1)

		m.has(m.join("bob", ""), selfCode)
		m.leave("bob")
		play(m)
	})
}

// wantInvitations has alice write twice.
func (m *mucRig) wantInvitations(who string, want int) {
	m.t.Helper()
	m.has(m.post("alice", "1", bodyXML("one"))+m.post("alice", "2", bodyXML("two")), "<stanza-id")
	if got := m.received(who); strings.Count(got, "<invite") != want {
		m.t.Errorf("%s should have %d invitations: %s", who, want, got)
	}
}

func (m *mucRig) blockJID(who, blocked string) {
	m.has(m.send(who, "<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='%s'/></block></iq>", blocked), iqAccepted)
}

func (m *mucRig) wallBetween(a, b string) {
	m.do("wall.add-members", []string{"group=a", "users=" + at(a)})
	m.do("wall.add-members", []string{"group=b", "users=" + at(b)})
	m.do("wall.set", []string{"name=deal", "side_a=group:a", "side_b=group:b"})
	m.settle()
}

func TestGroupChatInvitesAgain(t *testing.T) {
	slow.Test(t)
	withMembers(t, "once for each absence", func(m *mucRig) {
		m.post("alice", "r", "<reactions xmlns='urn:xmpp:reactions:0' id='1'/>")
		m.lacks(m.received("bob"), "<invite")
		m.wantInvitations("bob", 1)

		m.leave("alice")
		m.step("wait 2h") // the room's actor ends
		m.join("alice", "")
		m.wantInvitations("bob", 0)

		m.join("bob", "")
		m.leave("bob")
		m.wantInvitations("bob", 1)
		m.lacks(m.ownArchive("bob"), "invite-again")
	})
	withMembers(t, "at the next login", func(m *mucRig) {
		m.step("close bob/pc")
		m.wantInvitations("alice", 0)
		m.step("login bob/pc")
		m.has(m.send("bob", "<presence/>"), "invite-again")
	})
	withMembers(t, "again an hour after a bounce", func(m *mucRig) {
		m.wantInvitations("bob", 1)
		m.send("bob", "<message type='error' id='invite-again-1' to='%s'><error type='wait'/></message>", m.room)
		m.wantInvitations("bob", 0)
		m.step("wait 1h")
		m.wantInvitations("bob", 1)
	})
	withMembers(t, "after a change of the members", func(m *mucRig) {
		m.join("bob", "")
		m.wantInvitations("bob", 0)
		m.affiliate(at("bob"), "none")
		m.affiliate(at("carol"), "member")
		m.received("carol")
		m.wantInvitations("carol", 1)
		m.wantInvitations("bob", 0)
	})
	withMembers(t, "without offline messages", func(m *mucRig) {
		m.step("set offline.enabled false")
		m.step("close bob/pc")
		m.wantInvitations("alice", 0)
		m.step("online bob/pc")
		m.wantInvitations("bob", 1)
	})
	withMembers(t, "without a push notification of its own", func(m *mucRig) {
		m.step("confirm bob/pc")
		m.step("wait 5m") // a node that has just started repeats recent notifications
		m.step("set push.rooms mentions")
		m.step("name bob 田中 太郎")
		m.has(m.send("bob", "<iq type='set' id='p'><enable xmlns='urn:xmpp:push:0' jid='%s/pc' node='n'/></iq>", at("carol")), iqAccepted)
		m.step("close bob/pc")
		m.wantInvitations("alice", 0)
		m.step("wait 1m")
		m.lacks(m.received("carol"), "push-")

		m.step("name alice 田中一")
		m.post("alice", "4", bodyXML("@田中一さん"))
		m.lacks(m.received("carol"), "push-")

		m.post("alice", "3", bodyXML("@田中さん"))
		m.has(m.received("carol"), "push-")
	})

	for name, exclude := range map[string]func(m *mucRig){
		"deleted bookmark": func(m *mucRig) { m.unbookmark("bob") },
		"removed":          func(m *mucRig) { m.affiliate(at("bob"), "none") },
		"banned":           func(m *mucRig) { m.affiliate(at("bob"), "outcast") },
		"blocks author":    func(m *mucRig) { m.blockJID("bob", at("alice")) },
		"blocks room":      func(m *mucRig) { m.blockJID("bob", m.room.String()) },
		"blocked":          func(m *mucRig) { m.blockJID("alice", at("bob")) },
		"wall":             func(m *mucRig) { m.wallBetween("alice", "bob") },
		"named room":       func(m *mucRig) { m.configure("alice", "roomname=Desk") },
		"disabled":         func(m *mucRig) { m.step("disable bob") },
		"created again": func(m *mucRig) {
			m.step("delete bob")
			m.step("wait 1h")
			m.step("users bob")
			m.step("online bob/pc")
		},
	} {
		withMembers(t, name, func(m *mucRig) {
			exclude(m)
			m.wantInvitations("bob", 0)
			if room, _ := rooms.Get(m.machine, m.room); len(room.Awaited) > 0 {
				m.t.Error("the room has sent an invitation")
			}
		})
	}
}

func TestGroupChatNamesMembers(t *testing.T) {
	for name, add := range map[string]func(m *mucRig) string{
		"invitation": func(m *mucRig) string { return m.mediate("alice", "invite", at("carol")) },
		"admin list": func(m *mucRig) string { return m.admin("alice", "set", "affiliation='member' jid='"+at("carol")+"'") },
		"operation": func(m *mucRig) string {
			m.affiliate(at("carol"), "member")
			return m.received("alice")
		},
	} {
		withMembers(t, name, func(m *mucRig) {
			m.lacks(m.iq("carol", "get", infoQuery), "Bob")
			m.has(add(m), "Carol Roe was added", `code="104"`)
			m.lacks(add(m), "<added")
			m.has(m.iq("alice", "get", infoQuery), `name="Bob Ott, Carol Roe"`)
			m.has(m.iq("bob", "set", mamQuery), "Carol Roe")

			m.wallBetween("bob", "carol")
			m.lacks(m.iq("bob", "set", mamQuery)+m.iq("bob", "get", infoQuery), "Carol")

			m.configure("alice", "roomname=Desk")
			m.affiliate(at("carol"), "none")
			m.has(m.iq("alice", "get", infoQuery), `name="Desk"`)
		})
	}

	for name, part := range map[string]func(m *mucRig){
		"wall":     func(m *mucRig) { m.wallBetween("bob", "carol") },
		"disabled": func(m *mucRig) { m.step("disable carol") },
		"block":    func(m *mucRig) { m.blockJID("carol", at("bob")) },
	} {
		withMembers(t, name, func(m *mucRig) {
			part(m)
			m.join("bob", "")
			m.has(m.mediate("alice", "invite", at("carol")), "A user was added")
			m.lacks(m.received("bob")+m.iq("bob", "get", infoQuery), "Carol")
		})
	}

	withMembers(t, "a change just before a join", func(m *mucRig) {
		m.mediate("alice", "invite", at("carol"))
		m.has(m.join("bob", ""), `code="104"`)
		m.step("wait 1m")
		m.lacks(m.join("carol", ""), `code="104"`)
	})
	withMembers(t, "authors of an anonymous time", func(m *mucRig) {
		const list = "<query xmlns='" + nsMUC + "#admin'><item affiliation='member'/><nick xmlns='http://jabber.org/protocol/nick'/></query>"
		m.has(m.iq("alice", "get", list), "<occupant-id")
		m.configure("alice", "whois=moderators")
		m.configure("alice", "whois=anyone")
		m.lacks(m.iq("alice", "get", list), "<occupant-id")
		m.has(m.iq("alice", "get", infoQuery), "}disclosed")
	})
}

func TestGroupChatStatusPrivacy(t *testing.T) {
	hide := func(as string) func(m *mucRig) {
		return func(m *mucRig) {
			const request = "<iq type='set' id='p'><query xmlns='jabber:iq:privacy'>%s</query></iq>"
			m.send("bob", request, "<list name='l'><item action='deny' order='1'><presence-out/></item></list>")
			m.has(m.send("bob", request, "<"+as+" name='l'/>"), iqAccepted)
		}
	}
	for name, tt := range map[string]struct {
		prepare func(m *mucRig)
		shown   bool
	}{
		"blocks a stranger": {func(m *mucRig) { m.blockJID("bob", at("carol")) }, true},
		"blocks a member":   {func(m *mucRig) { m.blockJID("bob", at("alice")) }, false},
		"default list":      {hide("default"), false},
		"invisible":         {hide("active"), false},
	} {
		withMembers(t, name, func(m *mucRig) {
			tt.prepare(m)
			m.has(m.send("bob", "<presence to='%s/bob'><show>dnd</show><status-copy xmlns='urn:muster:rooms'/></presence>", m.room), selfCode)
			if got := m.received("alice"); strings.Contains(got, "<show>") != tt.shown {
				m.t.Errorf("shown should be %t: %s", tt.shown, got)
			}

			m.send("bob", "<presence to='%s/bob'><show>away</show></presence>", m.room)
			m.has(m.received("alice"), "<show>away")
		})
	}
}
