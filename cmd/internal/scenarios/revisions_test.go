package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestRemovedTextStaysRemoved(t *testing.T) {
	withRoom(t, "chat", "", func(m *mucRig) {
		m.startRecording(true)
		m.step("close bob/pc")
		m.chat("alice", "bob", "1", bodyXML("code secret1"))
		m.chat("alice", "bob", "2", bodyXML("code secret2"))
		m.chat("alice", "bob", "3", bodyXML("code secret3")+"<no-permanent-store xmlns='urn:xmpp:hints'/>")
		m.chat("alice", "bob", "4", correctionXML("1", "code in the vault"))
		m.chat("alice", "bob", "5", retractionXML("2"))
		m.chat("alice", "bob", "6", "<apply-to xmlns='urn:xmpp:fasten:0' id='3'><retract xmlns='urn:xmpp:message-retract:0'/></apply-to><store xmlns='urn:xmpp:hints'/>")
		for _, request := range []string{"<iq type='set' id='q'>" + mamQuery + "</iq>", "<iq type='set' id='q'>" + mamSearch("code") + "</iq>",
			"<iq type='get' id='q'><offline xmlns='http://jabber.org/protocol/offline'><fetch/></offline></iq>", "<presence/>"} {
			m.step("login bob/pc")
			got := m.send("bob", "%s", request)
			m.has(got, "in the vault")
			m.lacks(got, "secret")
			m.step("close bob/pc")
		}
		m.has(fmt.Sprint(m.recorded(0)), "secret1", "secret2", "secret3")
	})
	withRoom(t, "room", "", func(m *mucRig) {
		m.join("bob", "")
		far := m.idOf("stanza-id", m.post("bob", "1", bodyXML("code secret")))
		for i := range 210 {
			m.post("alice", fmt.Sprint(i), bodyXML("filler"))
		}
		m.post("bob", "2", correctionXML("1", "code secret!"))
		m.post("bob", "3", retractionXML(far))
		m.post("bob", "4", bodyXML("code secret"))
		m.post("bob", "5", correctionXML("4", "code in the vault"))
		m.post("alice", "x", correctionXML("4", "not the author"))
		for _, got := range []string{m.join("carol", ""), m.iq("carol", "set", mamSearch("code")),
			m.iq("carol", "set", "<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>250</max></set></query>")} {
			m.has(got, "in the vault")
			m.lacks(got, "secret")
		}
	})
	withRoom(t, "page size", "", func(m *mucRig) {
		for i := range 20 {
			m.post("alice", fmt.Sprint(i), correctionXML("0", "short"))
		}
		m.post("alice", "x", correctionXML("0", strings.Repeat("x", 50_000)))
		if got := m.iq("carol", "set", mamQuery); len(got) < 50_000 || len(got) > 300_000 || strings.Contains(got, "complete") {
			m.t.Errorf("a page of %d bytes", len(got))
		}
	})
}

func TestCorrectionWithoutOriginalIsUnread(t *testing.T) {
	withRoom(t, "chat", "", func(m *mucRig) {
		m.chat("alice", "bob", "1", bodyXML("typo"))
		m.chat("bob", "alice", "2", bodyXML("reply"))
		m.chat("alice", "bob", "3", correctionXML("1", "corrected"))
		m.wantInbox("bob", "alice 0/0 reply")
		m.chat("alice", "bob", "4", correctionXML("2", "not the author"))
		m.wantInbox("bob", "alice 1/0 not the author")
		m.chat("alice", "bob", "5", correctionXML("2", "again"))
		m.wantInbox("bob", "alice 1/0 again")
		m.chat("alice", "bob", "6", retractionXML("4"))
		m.wantInbox("bob", "alice 0/0")
	})
}

func TestRetractionOfReusedLongID(t *testing.T) {
	withRoom(t, "chat", "", func(m *mucRig) {
		for _, text := range []string{"earlier", "resent", "resent"} {
			m.chat("alice", "bob", longID, bodyXML(text))
		}
		m.chat("alice", "bob", "r", retractionXML(longID))
		m.has(m.history("bob"), "earlier")
		m.lacks(m.history("bob"), "resent")
	})
}
