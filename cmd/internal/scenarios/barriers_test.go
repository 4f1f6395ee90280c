package scenarios_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/feature/presence/composed"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// answerTo returns an operation's result as JSON, or its error, for a caller with a role.
func (w *world) answerTo(role operation.Role, name string, fields map[string][]string) string {
	o, in := w.operation(name, fields)
	out, err := w.living().router.Do(operation.As(w.t.Context(), operation.Caller{Name: "test", Role: role}), o, in)
	if err != nil {
		return err.Error()
	}
	text, _ := json.Marshal(out)
	return string(text)
}

func TestBarriersOfPurposes(t *testing.T) {
	withRoom(t, "each barrier", "", func(m *mucRig) {
		m.steps("users erin walter", "online erin/pc")
		m.blockJID("bob", at("alice"))
		m.blockJID("alice", at("erin"))
		m.client("carol/pc").goInvisible()
		m.wallBetween("alice", "walter")
		want := func(purpose router.Purpose, subject string, barrier router.Barrier) {
			m.t.Helper()
			if got := m.living().router.Between(local("alice"), purpose, local(subject)); got != barrier {
				m.t.Errorf("purpose %b toward %s: barrier %b, want %b", purpose, subject, got, barrier)
			}
		}

		for _, p := range []router.Purpose{router.Find, router.Name, router.Pick, router.ShareRoom, router.Route} {
			want(p, "walter", router.Wall)
			want(p, "bob", router.NoBarrier)
			want(p, "carol", router.NoBarrier)
		}
		want(router.Pick, "nobody", router.NoPerson)
		want(router.Contact, "bob", router.Blocklist)
		want(router.Contact, "erin", router.NoBarrier)
		want(router.Introduce, "erin", router.Ignored)
		want(router.SeePresence, "carol", router.Unsubscribed)
		want(router.SeeHolder, "bob", router.Blocklist)

		m.steps("set presence.auto_approve true", "set search.who nobody")
		want(router.SeePresence, "carol", router.Invisible)
		want(router.SeeAbsence, "carol", router.NoBarrier)
		want(router.Find, "carol", router.Unlisted)
	})
}

func TestDutyHidesHolderFromBlockedWatcher(t *testing.T) {
	watch := func(m dutyRig) {
		for _, who := range []string{"alice", "erin"} {
			m.send(who, "<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq>")
			m.send(who, "<presence type='subscribe' to='%s'/>", deskJID)
		}
		m.steps("wait 5s", "forget")
	}
	news := func(m dutyRig, who string) string {
		m.step("wait 5s")
		return m.received(who)
	}
	bySIP := func(m dutyRig, who string) string {
		for _, f := range m.living().features {
			if c, ok := f.(*composed.Feature); ok {
				v := c.ViewOf(jid.MustParse(deskJID), local(who))
				return v.Document.Note + " " + v.Absence.Text
			}
		}
		return ""
	}

	withDuty(t, "the members of a conversation", func(m dutyRig) {
		const members = "<query xmlns='http://jabber.org/protocol/muc#admin'><item affiliation='member'/></query>"
		m.ask("alice", "first")
		m.has(m.iq("alice", "get", members), at("bob"))
		m.blockJID("bob", at("alice"))
		m.lacks(m.iq("alice", "get", members), at("bob"))
	})

	withDuty(t, "a block", func(m dutyRig) {
		watch(m)
		m.blockJID("bob", at("alice"))
		got := news(m, "alice")
		m.has(got, `type="unavailable"`, "Offline: a colleague")
		m.lacks(got, "Bob")

		m.send("bob", "<presence><show>dnd</show></presence>")
		m.has(news(m, "erin"), "Do not disturb: Bob Stone")
		m.lacks(news(m, "alice"), "<presence")
		m.has(bySIP(m, "erin"), "Do not disturb: Bob Stone")
		m.lacks(bySIP(m, "alice"), "Bob", "disturb")
		m.has(m.toServer("erin", "get", listDuties), "Bob Stone")
		got = m.toServer("alice", "get", listDuties)
		m.has(got, `<holder name="a colleague"/>`)
		m.lacks(got, "Bob", at("bob"))

		m.send("alice", "<presence type='unavailable'/>")
		got = m.send("alice", "<presence/>") + m.send("alice", "<presence type='probe' to='%s'/>", deskJID)
		m.has(got, "a colleague")
		m.lacks(got, "Bob", "dnd")

		m.mustCommand("carol", "take", "duty=desk join=true")
		m.send("carol", "<presence><show>dnd</show></presence>")
		m.send("bob", "<presence/>")
		got = news(m, "alice")
		m.has(got, "Do not disturb: carol")
		m.lacks(got, "Bob")

		m.send("bob", "<iq type='set' id='u'><unblock xmlns='urn:xmpp:blocking'/></iq>")
		m.has(news(m, "alice"), "Available: Bob Stone")
	})

	withDuty(t, "the offline notice", func(m dutyRig) {
		watch(m)
		m.blockJID("bob", at("alice"))
		m.step("close bob/pc")
		m.has(news(m, "erin"), "Offline: Bob Stone")
		m.lacks(news(m, "alice")+bySIP(m, "alice"), "Bob")
	})

	withDuty(t, "privacy lists", func(m dutyRig) {
		watch(m)
		bob := m.client("bob/pc")
		bob.privacy("<list name='l'><item type='jid' value='" + at("alice") + "' action='deny' order='1'><presence-out/></item></list>")
		bob.privacy("<active name='l'/>")
		m.has(news(m, "alice"), "Offline: Bob Stone") // as if he had logged out
		m.has(bySIP(m, "erin"), "Available: Bob Stone")

		bob.privacy("<default name='l'/>")
		m.has(news(m, "alice"), "Offline: a colleague")
		m.lacks(m.toServer("alice", "get", listDuties), "Bob")
	})
}

func TestReadersDoNotSeeInvisibleUsers(t *testing.T) {
	withRoom(t, "list, explain and follow", "", func(m *mucRig) {
		named := map[string][]string{"users": {at("bob")}}
		o, in := m.operation("presence.list", named)
		stream, err := o.Follow(operation.As(m.t.Context(), operation.Caller{Role: operation.Reader}), in)
		if err != nil {
			m.t.Fatal(err)
		}
		defer stream.Close()
		next := func() string {
			events, _ := stream.Next(m.t.Context(), 5*time.Second)
			return fmt.Sprint(events)
		}
		m.has(next(), "available")

		m.client("bob/pc").goInvisible()
		m.settle()
		m.has(next(), "offline")
		m.lacks(m.answerTo(operation.Reader, "presence.list", nil), at("bob"))
		m.has(m.answerTo(operation.Reader, "presence.list", named), `"state":"offline"`)
		m.has(m.answerTo(operation.Reader, "presence.explain", map[string][]string{"user": {at("bob")}}), `"state":"offline"`, `"inputs":[]`)
		m.has(m.answerTo(operation.HelpDesk, "presence.list", named), `"state":"available"`)
	})
}

func TestDutyConversationIsForComplianceOnly(t *testing.T) {
	withDuty(t, "room operations and the file log", func(m dutyRig) {
		m.addFile()
		m.send("alice", "<message type='chat' id='1' to='%s'>%s</message>", deskJID, attachmentXML(plainFile))
		m.join("alice", "")
		m.post("alice", "2", attachmentXML(plainFile))
		m.send("alice", "%s", directXML("erin", "3", attachmentXML(plainFile)))
		m.step("wait 1m")

		room := map[string][]string{"room": {m.room.String()}}
		for _, name := range []string{"room.show", "room.occupants"} {
			m.has(m.answerTo(operation.Compliance, name, room), at("alice"))
			for _, role := range []operation.Role{operation.Reader, operation.Auditor, operation.HelpDesk} {
				m.has(m.answerTo(role, name, room), "there is no such room")
			}
		}

		m.has(m.answerTo(operation.Administrator, "file.log", nil), m.room.String())
		got := m.answerTo(operation.Auditor, "file.log", nil)
		m.has(got, at("erin"))
		m.lacks(got, m.room.Local, deskJID)
	})
}

// sidesRig has bob and tina in the group a, and rita in b.
type sidesRig struct{ *mucRig }

func withSides(t *testing.T, name string, play func(m sidesRig)) {
	withRoom(t, name, "", func(rig *mucRig) {
		m := sidesRig{rig}
		m.steps("users tina rita", "online tina/pc", "online rita/pc")
		m.change("add", "a", "bob")
		m.change("add", "a", "tina")
		m.change("add", "b", "rita")
		play(m)
	})
}

func (m sidesRig) change(how, group, who string) {
	m.do("wall."+how+"-members", []string{"group=" + group, "users=" + at(who)})
	m.step("wait 25s")
}

func (m sidesRig) wall(sideB string) {
	m.do("wall.set", []string{"name=deal", "side_a=group:a", "side_b=" + sideB})
	m.step("wait 25s")
}

func (m sidesRig) write(who, text string) {
	m.has(m.join(who, ""), selfCode)
	m.has(m.post(who, text, bodyXML(text)), "<stanza-id")
	m.leave(who)
	m.steps("wait 25s", "forget")
}

// wantReads checks the history on joining, MAM and its search.
func (m sidesRig) wantReads(who, text string, want bool) {
	m.t.Helper()
	answers := map[string]string{"MAM": m.iq(who, "set", mamQuery), "search": m.iq(who, "set", mamSearch(text)), "history": m.join(who, "")}
	m.has(answers["history"], selfCode)
	m.leave(who)
	for how, xml := range answers {
		if strings.Contains(xml, "<body>"+text) != want {
			m.t.Errorf("%s reads %q by %s: %v, want %v", who, text, how, !want, want)
		}
	}
}

func (m sidesRig) wantOnSideA(text string) {
	m.t.Helper()
	m.wantReads("tina", text, true)
	m.wantReads("rita", text, false)
}

func TestMessageStaysOnItsSide(t *testing.T) {
	withSides(t, "the author leaves, and is renamed, deleted and purged", func(m sidesRig) {
		m.wall("group:b")
		m.write("bob", "price")
		forward := forwardedMessage("chat", at("rita"), at("bob"))
		m.step("wait 25s")
		m.change("remove", "a", "bob")
		m.wantOnSideA("price")
		m.has(m.send("carol", "%s", forward), router.WallText)
		m.bookmark("rita")
		m.lacks(m.send("rita", "<iq type='get' id='i'><inbox xmlns='urn:xmpp:inbox:1'/></iq>"), "price")

		m.write("bob", "weather")
		m.wantReads("rita", "weather", true)

		m.must(user.RenameEntry(at("bob"), at("robert")))
		m.step("wait 25s")
		m.wantOnSideA("price")
		m.must(user.DeleteEntry(m.machine, at("robert")))
		m.step("wait 25s")
		m.wantOnSideA("price")
		m.wantReads("rita", "weather", true)
		m.must(user.PurgeEntry(user.OwnerName(m.machine, at("robert"))))
		m.step("wait 25s")
		m.wantOnSideA("price")
	})

	for _, when := range []string{"before", "after"} {
		withSides(t, "the author moves, and the wall comes "+when, func(m sidesRig) {
			if when == "before" {
				m.wall("group:b")
			}
			m.write("bob", "price")
			m.change("add", "b", "bob")
			m.change("remove", "a", "bob")
			m.write("bob", "report")
			m.wall("group:b")

			m.wantOnSideA("price")
			m.wantReads("bob", "price", true)
			m.wantReads("rita", "report", true)
			m.wantReads("tina", "report", false)
		})
	}

	withSides(t, "the author corrects it from the other side", func(m sidesRig) {
		m.wall("group:b")
		m.write("bob", "price")
		m.change("add", "b", "bob")
		m.change("remove", "a", "bob")
		m.join("bob", "")
		m.post("bob", "edit", correctionXML("price", "report"))
		m.leave("bob")

		m.bookmark("tina")
		m.lacks(m.send("tina", "<iq type='get' id='i'><inbox xmlns='urn:xmpp:inbox:1'/></iq>"), "report")
		m.wantReads("tina", "report", false)
		m.wantReads("tina", "price", true)
		m.wantReads("rita", "report", true)
	})

	// The room's owner is on the side of the domain, which closes the room to tina.
	wantOnSideOfGroup := func(m sidesRig, written time.Time, want bool) {
		if m.living().router.MayRead(local("tina"), router.Author{JID: local("carol"), Account: at("carol"), Written: written}) != want {
			m.t.Errorf("the message should be on the side of the group: %v", want)
		}
	}

	withSides(t, "the author joins a side later", func(m sidesRig) {
		written := time.Now()
		m.write("carol", "early")
		m.change("add", "a", "carol")
		m.wall("domain:" + domain)
		m.wantReads("rita", "early", false)
		wantOnSideOfGroup(m, written, true)
	})

	withSides(t, "the author leaves the side of the domain", func(m sidesRig) {
		m.wall("domain:" + domain)
		written := time.Now()
		m.write("carol", "staff")
		m.change("add", "a", "carol")
		m.wantReads("rita", "staff", true)
		wantOnSideOfGroup(m, written, false)
	})
}
