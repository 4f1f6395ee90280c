package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func (m *mucRig) admin(who, typ, item string) string {
	return m.iq(who, typ, "<query xmlns='"+nsMUC+"#admin'><item "+item+"/></query>")
}

func (m *mucRig) ownArchive(who string) string {
	return m.send(who, "<iq type='set' id='a'>%s</iq>", mamQuery)
}

// TestRoomArchiveAuthors: XEP-0313 section 6.1.2.
func TestRoomArchiveAuthors(t *testing.T) {
	const author = `<item jid="bob@example.com"/>`
	withRoom(t, "non-anonymous", "whois=anyone", func(m *mucRig) {
		m.join("bob", "")
		m.post("bob", "1", "<body>hello</body>")
		m.leave("bob")
		archive := m.iq("carol", "set", mamQuery)
		m.has(archive, author)
		m.lacks(archive, `to="`+m.room.String()+`"`)
	})
	withRoom(t, "semi-anonymous", "whois=moderators", func(m *mucRig) {
		m.join("bob", "")
		m.post("bob", "1", "<body>hello</body>")
		m.has(m.iq("alice", "set", mamQuery), author)
		m.lacks(m.iq("carol", "set", mamQuery), "bob@")
		m.configure("alice", "whois=anyone")
		m.lacks(m.iq("carol", "set", mamQuery), "bob@")
		m.post("bob", "2", "<body>now</body>")
		m.has(m.iq("carol", "set", mamQuery), author)
	})
}

func TestRoomMemberList(t *testing.T) {
	withRoom(t, "non-anonymous", "membersonly=1 whois=anyone", func(m *mucRig) {
		m.affiliate("bob@"+domain, "member")
		m.has(m.admin("bob", "get", "affiliation='member'"), iqAccepted, "bob@")
		m.has(m.admin("bob", "get", "affiliation='outcast'"), "forbidden")
		m.has(m.admin("carol", "get", "affiliation='member'"), "forbidden")
		m.join("bob", "")
		for _, as := range []string{"member", "admin", "none"} {
			m.affiliate("carol@"+domain, as)
			m.has(m.received("bob"), `<item jid="carol@example.com" affiliation="`+as+`"`)
		}
		m.affiliate("carol@"+domain, "outcast")
		m.lacks(m.received("bob"), "carol@")
	})
	withRoom(t, "semi-anonymous", "membersonly=1 whois=moderators", func(m *mucRig) {
		m.affiliate("bob@"+domain, "member")
		m.has(m.admin("bob", "get", "affiliation='member'"), "forbidden")
		m.join("bob", "")
		m.affiliate("carol@"+domain, "member")
		m.lacks(m.received("bob"), "carol@")
		m.has(m.received("alice"), "carol@")
	})
}

// TestAffiliationErrors: XEP-0045 sections 9.1, 10.5 and 10.8.
func TestAffiliationErrors(t *testing.T) {
	withRoom(t, "as admin", "", func(m *mucRig) {
		m.affiliate("bob@"+domain, "admin")
		for _, tc := range []struct{ who, as, want string }{
			{"bob", "outcast", "<conflict"}, {"alice", "outcast", "<not-allowed"}, {"alice", "member", "<forbidden"},
			{"carol", "owner", "<forbidden"}, {"carol", "admin", "<forbidden"}, {"carol", "outcast", iqAccepted},
		} {
			m.has(m.admin("bob", "set", fmt.Sprintf("jid='%s@%s' affiliation='%s'", tc.who, domain, tc.as)), tc.want)
		}
	})
}

func TestSimilarReservedNickname(t *testing.T) {
	withRoom(t, "other case", "", func(m *mucRig) {
		m.join("carol", "")
		m.has(m.admin("alice", "set", "jid='bob@example.com' affiliation='member' nick='ROOT'"), iqAccepted)
		m.has(m.join("root", ""), "<conflict")
		m.has(m.register("root"), "<conflict")
		m.has(m.send("carol", "<presence to='%s/Root'/>", m.room), "<conflict")
		m.has(m.admin("alice", "set", "jid='carol@example.com' affiliation='member' nick='root'"), "<conflict")
		m.affiliate("bob@"+domain, "none")
		m.has(m.join("root", ""), selfCode)
	})
}

func TestRoomHistoryPrefersContent(t *testing.T) {
	withRoom(t, "markers and reactions", "", func(m *mucRig) {
		for _, text := range []string{"one", "two"} {
			m.post("alice", text, "<body>"+text+"</body>")
			m.post("alice", "r", "<reactions xmlns='urn:xmpp:reactions:0' id='"+text+"'/>")
			m.post("alice", "d", "<displayed xmlns='urn:xmpp:chat-markers:0' id='"+text+"'/>")
		}
		history := m.join("bob", "<history maxstanzas='3'/>")
		m.has(history, "<body>one", "<body>two", `urn:xmpp:reactions:0" id="two"`)
		m.lacks(history, `urn:xmpp:reactions:0" id="one"`)
		m.post("alice", "3", "<body>three</body>")
		m.lacks(history+m.received("bob"), "displayed")
	})
}

func TestAvatarInRoom(t *testing.T) {
	withRoom(t, "set, changed, removed", "", func(m *mucRig) {
		publish := func(info string) string {
			m.send("bob", "<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='urn:xmpp:avatar:metadata'><item>"+
				"<metadata xmlns='urn:xmpp:avatar:metadata'>%s</metadata></item></publish></pubsub></iq>", info)
			return m.received("alice")
		}
		publish("<info id='first' bytes='1' type='image/png'/>")
		m.join("bob", "")
		m.has(m.received("alice"), "<photo>first</photo>")
		m.has(publish("<info id='second' bytes='1' type='image/png'/>"), "<photo>second</photo>")
		m.has(publish(""), "<photo/>")
	})
}

// TestPrivateMessagesInArchives: each client gets the message, and each user's archive has it once.
func TestPrivateMessagesInArchives(t *testing.T) {
	once := func(m *mucRig, xml string) {
		m.t.Helper()
		if strings.Count(xml, "lunch") != 1 {
			m.t.Errorf("want the message once in %s", xml)
		}
	}
	withRoom(t, "local room", "", func(m *mucRig) {
		m.step("online bob/phone")
		m.join("bob", "")
		m.join("carol", "")
		m.client("bob/phone").send("<presence to='" + m.room.String() + "/bob'/>")
		m.send("alice", "<message type='chat' to='%s/bob'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>", m.room)
		m.send("alice", "<message type='chat' id='1' to='%s/bob'><body>lunch?</body></message>", m.room)
		once(m, m.received("bob"))
		if _, bodies := roomView(m.room, "bob", m.client("bob/phone").take()); len(bodies) != 1 {
			m.t.Errorf("the second client received %v", bodies)
		}
		for _, who := range []string{"alice", "bob"} {
			archive := m.ownArchive(who)
			once(m, archive)
			m.lacks(archive, "composing")
		}
		m.lacks(m.received("carol")+m.iq("alice", "set", mamQuery), "lunch")
	})
	withRoom(t, "remote room", "", func(m *mucRig) {
		m.step("online bob/phone")
		for _, client := range []string{"pc", "phone"} {
			m.fromPartner("<message type='chat' id='1' from='team@partner.example/dan' to='bob@example.com/" + client + "'><body>lunch?</body><x xmlns='" + nsMUC + "#user'/></message>")
		}
		once(m, m.received("bob"))
		once(m, m.ownArchive("bob"))
	})
}

func TestPushInRemoteRooms(t *testing.T) {
	withRoom(t, "mentions", "", func(m *mucRig) {
		bob, relay := m.client("bob/pc"), m.client("carol/pc")
		bob.request("", "set", "<enable xmlns='urn:xmpp:push:0' jid='carol@example.com/pc' node='n1'/>")
		bob.send("<presence to='team@partner.example/Bobby'><x xmlns='" + nsMUC + "'/></presence>")
		bob.mu.Lock()
		bob.asleep = true
		bob.mu.Unlock()
		for _, tc := range []struct {
			from, text string
			want       bool
		}{
			{"team@partner.example/dan", "hello", false},
			{"team@partner.example/Bobby", "Bobby is me", false},
			{"other@partner.example/dan", "bob?", false},
			{"team@partner.example/dan", "Bobby?", true},
		} {
			m.fromPartner(fmt.Sprintf("<message type='groupchat' from='%s' to='bob@example.com/pc'><body>%s</body></message>", tc.from, tc.text))
			time.Sleep(time.Second)
			if got := relay.notified() != nil; got != tc.want {
				m.t.Errorf("%q from %s: notified %v", tc.text, tc.from, got)
			}
		}
	})
}
