package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm/user"
	"muster/log"
	"muster/router/stanza"
)

func bodyXML(text string) string { return "<body>" + text + "</body>" }

func correctionXML(id, text string) string {
	return bodyXML(text) + "<replace xmlns='urn:xmpp:message-correct:0' id='" + id + "'/>"
}

func retractionXML(id string) string {
	return bodyXML("fallback") + "<retract xmlns='urn:xmpp:message-retract:1' id='" + id + "'/>"
}

func (m *mucRig) chat(from, to, id, inner string) {
	m.send(from, "<message type='chat' id='%s' to='%s@%s'>%s</message>", id, to, domain, inner)
}

func (m *mucRig) publishOwn(who, node, id, payload string) {
	m.has(m.send(who, "<iq type='set' id='p'><pubsub xmlns='%s'><publish node='%s'><item id='%s'>%s</item></publish></pubsub></iq>", stanza.NSPubSub, node, id, payload), iqAccepted)
}

func (m *mucRig) markRead(who, conversation, by, id string) {
	const ns = "urn:xmpp:mds:displayed:0"
	m.publishOwn(who, ns, conversation, "<displayed xmlns='"+ns+"'><stanza-id xmlns='urn:xmpp:sid:0' by='"+by+"' id='"+id+"'/></displayed>")
}

func (m *mucRig) bookmark(who string) {
	m.publishOwn(who, "urn:xmpp:bookmarks:1", m.room.String(), "<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'><nick>Bobby Tables</nick></conference>")
}

func (m *mucRig) store(entries ...*log.Entry) {
	m.t.Helper()
	if results, err := (keeper{m.world}).Propose(m.t.Context(), entries...); err != nil || results[0].Err != nil {
		m.t.Fatal(err, results)
	}
	m.settle()
}

// inboxPage returns entries as "NAME UNREAD/MENTIONS PREVIEW", and the next cursor.
func (m *mucRig) inboxPage(who, attrs, after string) (entries []string, last string) {
	m.t.Helper()
	const ns, own = "urn:xmpp:inbox:1", "urn:muster:inbox:0"
	xml := m.send(who, "<iq type='get' id='i'><inbox xmlns='%s' %s><set xmlns='%s'><max>1</max><after>%s</after></set></inbox></iq>", ns, attrs, stanza.NSRSM, after)
	m.has(xml, iqAccepted)
	all, err := stanza.ParseElement([]byte("<all>" + xml + "</all>"))
	if err != nil {
		m.t.Fatal(err)
	}
	for _, el := range all.Elements() {
		last += el.Find(ns, "fin").Find(stanza.NSRSM, "set").Find(stanza.NSRSM, "last").Text()
		if e := el.Find(ns, "entry"); e != nil {
			name := strings.NewReplacer(m.room.String(), "room", "@"+domain, "").Replace(e.Attr("jid"))
			text := el.Find(stanza.NSMAM, "result").Find(stanza.NSForward, "forwarded").Find(stanza.NSClient, "message").Find(stanza.NSClient, "body").Text()
			details := e.Find(own, "details")
			line := fmt.Sprint(name, " ", e.Attr("unread"), "/", details.Attr("mentions"), strings.Replace(details.Attr("more"), "true", "+", 1), " ", text)
			entries = append(entries, strings.TrimSpace(line)+strings.Repeat(" invited", len(e.All(own, "invitation"))))
		}
	}
	return entries, last
}

func (m *mucRig) wantInbox(who, want string, attrs ...string) {
	m.t.Helper()
	var all, page []string
	for after, more := "", true; more; more = after != "" {
		page, after = m.inboxPage(who, strings.Join(attrs, " "), after)
		all = append(all, page...)
	}
	if got := strings.Join(all, "; "); got != want {
		m.t.Errorf("conversations of %s: %q, want %q", who, got, want)
	}
}

func TestInboxChats(t *testing.T) {
	const alice, bob = "alice@" + domain, "bob@" + domain
	withRoom(t, "counts", "", func(m *mucRig) {
		m.chat("carol", "bob", "c", bodyXML("hello"))
		m.chat("alice", "bob", "1", bodyXML("one"))
		first := m.idOf("stanza-id", m.received("bob"))
		for _, id := range []string{"2", "3", "4"} {
			m.chat("alice", "bob", id, bodyXML("secret"))
		}
		m.chat("alice", "bob", "5", correctionXML("4", "four"))
		m.chat("alice", "bob", "6", retractionXML("3"))
		m.chat("alice", "bob", "7", bodyXML("+1")+"<reactions xmlns='urn:xmpp:reactions:0' id='1'/>")
		m.chat("bob", "alice", "8", "<received xmlns='urn:xmpp:receipts' id='4'/>")
		m.wantInbox("bob", "alice 3/0 four; carol 1/0 hello")
		m.wantInbox("alice", "bob 0/0 four")
		m.has(m.send("bob", "<iq type='get' id='i'><inbox xmlns='urn:xmpp:inbox:1'/></iq>"), `total="2" unread="2" all-unread="4"`)
		m.lacks(m.send("alice", "<iq type='get' id='i' to='%s'><inbox xmlns='urn:xmpp:inbox:1'/></iq>", bob), iqAccepted, "<entry")
		m.markRead("bob", alice, bob, first)
		m.wantInbox("bob", "alice 2/0; carol 1/0", "messages='false'")
		m.chat("bob", "alice", "9", "<displayed xmlns='urn:xmpp:chat-markers:0' id='2'/>")

		_, after := m.inboxPage("bob", "", "")
		m.chat("bob", "carol", "r", bodyXML("reply"))
		page, _ := m.inboxPage("bob", "", after)
		m.has(fmt.Sprint(page), "carol 0/0 reply") // although it has moved to the top
		m.wantInbox("bob", "alice 1/0 four", "unread-only='true'")
		m.chat("alice", "bob", "10", retractionXML("4"))

		m.step("home bob 2")
		m.step("kill 2")
		m.step("wait 10s")
		m.wantInbox("bob", "alice 0/0; carol 0/0 reply")
	})
	withRoom(t, "rename, retention and re-creation", "", func(m *mucRig) {
		m.startRecording(false)
		m.chat("carol", "bob", "1", bodyXML("one"))
		read := m.idOf("stanza-id", m.received("bob"))
		m.markRead("bob", "carol@"+domain, bob, read)
		m.chat("carol", "bob", "2", bodyXML("two"))
		m.affiliate("carol@"+domain, "member")
		m.join("carol", "")
		m.post("carol", "3", bodyXML("mine"))
		m.step("wait 1m")
		m.must(user.RenameEntry("carol@"+domain, "caro@"+domain))
		if pending, ok := user.PendingRename(m.nodes[1].router.State(), "caro@"+domain); ok {
			m.store(message.RenameEntry(pending, pending.From))
		}
		m.step("online caro/pc")
		m.wantInbox("caro", "room 0/0 mine; bob 0/0 two")
		m.wantInbox("bob", "caro 1/0 two")
		m.store(message.TrimEntry(message.NumberOf(read) + 1))
		m.wantInbox("bob", "caro 1/0 two")
		m.step("delete bob")
		m.step("wait 1m")
		m.step("users bob")
		m.step("online bob/pc")
		m.wantInbox("bob", "")
	})
	withRoom(t, "imported and moved", "", func(m *mucRig) {
		m.startRecording(false)
		const moved = "AAAAAAAAAAEAAAAAAAAAA"
		for i, row := range [][2]string{{"carol", "cisco-1"}, {"alice", moved + "A"}, {"alice", moved + "Q"}} {
			m.store(message.PastEntry(message.Past{Owner: bob, Other: row[0] + "@" + domain, ID: row[1], Time: time.Now().Add(time.Duration(i-9) * time.Hour),
				XML: fmt.Appendf(nil, `<message from="%s@%s" type="chat"><body>old%d</body></message>`, row[0], domain, i)}))
		}
		m.markRead("bob", alice, bob, moved+"A")
		m.wantInbox("bob", "alice 1/0 old2; carol 0/0 old0")
		m.chat("carol", "bob", "1", bodyXML("new"))
		m.wantInbox("bob", "carol 1/0 new; alice 1/0 old2")
	})
	withRoom(t, "bounded", "", func(m *mucRig) {
		m.step("close bob/pc")
		for range 51 {
			var entries []*log.Entry
			for range 100 {
				entries = append(entries, message.PutEntry(message.Put{From: alice, To: bob, KeepReceived: true, XML: []byte(`<message type="chat"><body>x</body></message>`)}))
			}
			m.store(entries...)
		}
		m.step("online bob/pc")
		m.wantInbox("bob", "alice 5000/0+ x")
	})
}

func TestInboxRooms(t *testing.T) {
	withRoom(t, "mentions and access", "", func(m *mucRig) {
		m.post("alice", "0", bodyXML("@all before bob came"))
		m.wantInbox("bob", "")
		m.step("wait 1m")
		m.bookmark("bob")
		m.step("wait 1m")
		m.join("carol", "")
		first := m.idOf("stanza-id", m.post("carol", "1", bodyXML("@bobby look")))
		m.lacks(m.post("carol", "2", bodyXML("@all")+"<mention xmlns='urn:xmpp:mentions:0' mentions='urn:xmpp:mentions:0#channel'/>"), "<mention")
		m.post("alice", "3", bodyXML("@all"))
		m.has(m.post("alice", "4", bodyXML("@here")), "<active")
		m.post("carol", "6", retractionXML(m.idOf("stanza-id", m.post("carol", "5", bodyXML("@bob oops")))))
		m.post("carol", "7", bodyXML("@bbo"))
		m.post("carol", "8", correctionXML("7", "@bob"))
		m.post("alice", "9", "<subject>@bob</subject>")
		m.wantInbox("bob", "room 5/3 @bob")
		m.markRead("bob", m.room.String(), m.room.String(), first)
		m.step("kill 3")
		m.step("wait 10s")
		m.step("do room.configure room=" + m.room.String() + " mention_all=participants")
		m.post("carol", "10", bodyXML("@all"))
		m.startRecording(true)
		m.wantInbox("bob", "room 5/3 @all")
		m.has(fmt.Sprint(m.recorded(0)), "history room>bob")
		m.configure("alice", "membersonly=1")
		m.wantInbox("bob", "")
		m.affiliate("bob@"+domain, "member")
		m.wantInbox("bob", "room 5/3 @all")
		m.post("alice", "11", bodyXML("yes")+"<reply xmlns='urn:xmpp:reply:0' to='"+m.room.String()+"/Bobby Tables' id='question'/>")
		m.wantInbox("bob", "room 6/4 yes")
		m.configure("alice", "enablelogging=0")
		m.wantInbox("bob", "")
	})
	for name, enter := range map[string]func(m *mucRig){
		"member": func(m *mucRig) { m.affiliate(at("carol"), "member") },
		"author": func(m *mucRig) {
			m.join("carol", "")
			m.post("carol", "0", bodyXML("早"))
		},
	} {
		withRoom(t, "longer name: "+name, "", func(m *mucRig) {
			m.step("name bob 王伟")
			m.step("name carol 王伟东")
			enter(m)
			m.step("wait 1m")
			m.bookmark("bob")
			m.step("wait 1m")

			m.post("alice", "1", bodyXML("@王伟东请看"))
			m.wantInbox("bob", "room 1/0 @王伟东请看")
			m.post("alice", "2", bodyXML("@王伟来"))
			m.wantInbox("bob", "room 2/1 @王伟来")
		})
	}
	withRoom(t, "mentions of former JIDs", "", func(m *mucRig) {
		m.startRecording(false)
		rename := func(from, to string) {
			m.step("wait 5s")
			m.must(user.RenameEntry(from+"@"+domain, to+"@"+domain))
			if pending, ok := user.PendingRename(m.nodes[1].router.State(), to+"@"+domain); ok {
				m.store(message.RenameEntry(pending, pending.From))
				m.must(user.RenamedEntry(pending))
			}
			m.step("wait 5s")
			m.step("online " + to + "/pc")
		}
		m.affiliate("bob@"+domain, "member")
		m.affiliate("carol@"+domain, "member")
		m.post("alice", "1", bodyXML("@bob"))
		m.post("alice", "2", bodyXML("you")+"<reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:bob@"+domain+"'/>")
		rename("bob", "rob")
		m.post("alice", "3", bodyXML("@rob"))
		rename("rob", "robert")
		m.wantInbox("robert", "room 3/3 @rob")

		rename("carol", "rob")
		m.step("users bob")
		m.step("name bob Bob New")
		m.step("online bob/pc")
		m.affiliate("bob@"+domain, "member")
		m.post("alice", "4", bodyXML("@bob @rob"))
		m.wantInbox("robert", "room 4/3 @bob @rob")
		m.wantInbox("rob", "room 4/1 @bob @rob")
		m.wantInbox("bob", "room 4/1 @bob @rob")
		m.join("rob", "")
		m.wantInbox("rob", "room 4/1 @bob @rob")
		for _, line := range []string{"wait 5s", "delete bob", "wait 5s", "users bob", "online bob/pc"} {
			m.step(line)
		}
		m.affiliate("bob@"+domain, "member")
		m.wantInbox("bob", "room 4/0 @bob @rob")

		const query = "<iq type='get' id='f' to='rob@" + domain + "'><former-jids xmlns='urn:muster:inbox:0'/></iq>"
		own := m.send("rob", query)
		m.has(own, `<item jid="carol@`+domain+`" until="`)
		m.lacks(own, "bob@")
		m.lacks(m.send("alice", query), iqAccepted, "carol@")
	})
	withRoom(t, "password and private messages", "passwordprotectedroom=1 roomsecret=x", func(m *mucRig) {
		m.bookmark("bob")
		m.step("wait 1m")
		m.post("alice", "1", bodyXML("one"))
		m.wantInbox("bob", "")
		m.join("bob", "<password>x</password>")
		m.join("carol", "<password>x</password>")
		m.send("alice", "<message type='chat' to='%s/bob'><body>psst</body></message>", m.room)
		m.send("bob", "<message type='chat' to='%s/carol'><body>hi</body></message>", m.room)
		m.wantInbox("bob", "room/carol 0/0 hi; room/alice 1/0 psst; room 1/0 one")
	})
	withRoom(t, "ethical wall", "", func(m *mucRig) {
		m.affiliate("bob@"+domain, "member")
		m.mediate("alice", "invite", remoteJID)
		m.join(remoteUser, "")
		m.post("alice", "1", bodyXML("one"))
		m.post(remoteUser, "2", bodyXML("@bob deal"))
		m.wantInbox("bob", "room 2/1 @bob deal")
		m.step("do wall.add-members group=a users=bob@" + domain)
		m.step("do wall.set name=deal side_a=group:a side_b=domain:partner.example")
		m.wantInbox("bob", "room 1/0 one")
	})
	withRoom(t, "invitations", "", func(m *mucRig) {
		m.mediate("alice", "invite", "bob@"+domain)
		m.has(m.received("bob"), "<invite")
		m.chat("carol", "bob", "1", bodyXML("one"))
		m.chat("carol", "bob", "2", "<x xmlns='jabber:x:conference' jid='far@muc.partner.example'/>")
		direct := m.idOf("stanza-id", m.received("bob"))
		m.wantInbox("bob", "carol 1/0 one invited; room 0/0 invited", "unread-only='true'")
		m.markRead("bob", "far@muc.partner.example", "bob@"+domain, direct)
		m.bookmark("bob")
		m.wantInbox("bob", "carol 1/0 one")
		m.step("wait 1m")
		m.chat("carol", "bob", "3", "<x xmlns='jabber:x:conference' jid='far@muc.partner.example'/>")
		m.chat("bob", "carol", "4", bodyXML("later"))
		m.wantInbox("bob", "carol 0/0 later invited")
	})
}
