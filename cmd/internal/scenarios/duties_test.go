package scenarios_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	duties "muster/feature/messaging/duties/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

const (
	deskJID        = "desk@" + domain
	listDuties     = "<duties xmlns='urn:muster:duty:0'/>"
	notInTime      = "has not been answered in time"
	nobodyOnDuty   = "nobody is on duty"
	commandRefused = `type="error"`
)

// The rig has no audit log; cmd/internal/node/duties_test.go checks it.

// dutyRig has the duty "Desk" of bob and carol, which bob holds. Alice and erin ask. room is alice's conversation.
type dutyRig struct{ *mucRig }

func withDuty(t *testing.T, name string, play func(m dutyRig)) {
	withRoom(t, name, "", func(rig *mucRig) {
		m := dutyRig{rig}
		m.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
		m.steps("users erin", "online erin/pc", "name bob Bob Stone", "do usergroup.add group=Team users=bob users=carol",
			"do duty.create duty="+deskJID+" name=Desk group=Team answer_time=1m", "do duty.take duty="+deskJID+" users="+at("bob"), "forget")
		m.room = m.conversationOf("alice")
		play(m)
	})
}

func (w *world) conversationOf(asker string) jid.JID {
	state := w.living().machine
	d, _ := duties.Get(state, deskJID)
	account, _ := user.Get(state, at(asker))
	return jid.JID{Local: d.RoomName(state, account.ID()), Domain: "conference." + domain}
}

func (m dutyRig) ask(who, text string) string {
	return m.send(who, "<message type='chat' id='%s' to='%s'>%s</message>", text, deskJID, bodyXML(text))
}

func (m dutyRig) toServer(who, typ, payload string) string {
	return m.send(who, "<iq type='%s' id='d' to='%s'>%s</iq>", typ, domain, payload)
}

// command runs a personal ad-hoc command, and returns all that the user received meanwhile.
func (m dutyRig) command(who, name, fields string) string {
	open := "<command xmlns='http://jabber.org/protocol/commands' node='urn:muster:operations#duty.own-" + name + "' "
	session := regexp.MustCompile(`sessionid="[^"]+"`).FindString(m.toServer(who, "set", open+"action='execute'/>"))
	return m.toServer(who, "set", open+"action='complete' "+session+">"+dataForm("", fields)+"</command>")
}

func (m dutyRig) mustCommand(who, name, fields string) {
	m.t.Helper()
	m.lacks(m.command(who, name, fields), commandRefused)
}

func (m dutyRig) wantRefusal(text, name string, fields ...string) {
	m.t.Helper()
	values := map[string][]string{}
	for _, f := range fields {
		key, value, _ := strings.Cut(f, "=")
		values[key] = []string{value}
	}

	o, in := m.operation(name, values)
	_, err := m.living().router.Do(m.t.Context(), o, in)
	m.has(fmt.Sprint(err), text)
}

func (m dutyRig) wantOpen(want bool) {
	m.t.Helper()
	if got := rooms.IsOpen(m.living().machine, m.room); got != want {
		m.t.Errorf("the conversation is open: %v, want %v", got, want)
	}
}

func (m dutyRig) wantShutOut(who string) {
	m.t.Helper()
	m.has(m.join(who, ""), "registration-required")
	m.has(m.iq(who, "set", mamQuery), commandRefused)
	m.has(m.iq(who, "get", infoQuery), commandRefused)
}

func (m dutyRig) wantCount(xml, part string, want int) {
	m.t.Helper()
	if got := strings.Count(xml, part); got != want {
		m.t.Errorf("%q appears %d times, want %d: %s", part, got, want, xml)
	}
}

func TestDutyConversations(t *testing.T) {
	withDuty(t, "a question passes to the next holder", func(m dutyRig) {
		m.has(m.ask("alice", "first"), "<invite", "Whoever holds the duty Desk can read")
		m.has(m.received("bob"), "<invite", m.room.String())
		m.wantBookmark("bob", true)
		m.has(m.join("alice", ""), selfCode, "first")
		m.has(m.join("bob", ""), selfCode, "first")
		for _, who := range []string{"carol", "erin", "root"} {
			m.wantShutOut(who)
		}

		m.has(m.command("bob", "hand-over", "duty=desk to=carol"), `type="unavailable"`)
		m.has(m.received("carol"), "You are on duty now.", "<invite")
		m.wantBookmark("bob", false)
		m.wantBookmark("carol", true)
		m.post("alice", "2", bodyXML("second"))
		m.lacks(m.received("bob"), "second")
		m.wantShutOut("bob")

		m.has(m.join("carol", ""), "first", "second")
		m.post("carol", "3", bodyXML("answer"))
		m.has(m.received("alice"), "answer", m.room.String()+"/carol")
	})

	withDuty(t, "Done closes until the next question", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("alice", "")
		m.join("bob", "")
		done := "room=" + m.room.String()
		m.has(m.command("bob", "done", done), "read the new message first")
		m.has(m.command("carol", "done", done), commandRefused)
		m.wantRefusal("open conversations", "duty.delete", "duty="+deskJID)

		m.post("bob", "2", bodyXML("answer"))
		m.mustCommand("bob", "done", done)
		m.wantOpen(false)
		m.wantShutOut("bob")
		m.wantBookmark("bob", false)

		m.post("alice", "3", bodyXML("again"))
		m.wantOpen(true)
		m.has(m.join("bob", ""), "first", "answer", "again")
		m.mustCommand("bob", "done", done+" seen="+m.idOf("result", m.iq("bob", "set", "<query xmlns='urn:xmpp:mam:2' queryid='q'/>")))
		m.wantOpen(false)
	})

	withDuty(t, "the longest wait is first", func(m dutyRig) {
		m.ask("erin", "early")
		m.step("wait 10s")
		m.ask("alice", "late")
		before := func(a, b string) {
			m.t.Helper()
			list := m.toServer("bob", "get", listDuties)
			if i := strings.Index(list, m.conversationOf(a).String()); i < 0 || i > strings.Index(list, m.conversationOf(b).String()) {
				m.t.Errorf("%s should come before %s: %s", a, b, list)
			}
		}
		before("erin", "alice")

		m.room = m.conversationOf("erin")
		m.join("bob", "")
		m.post("bob", "1", bodyXML("answer"))
		before("alice", "erin")
		m.lacks(m.toServer("carol", "get", listDuties), "<conversation")
		m.lacks(m.toServer("alice", "get", listDuties), "<conversation", m.room.String())
	})

	withDuty(t, "nobody can let a third party in", func(m dutyRig) {
		m.ask("alice", "first")
		for _, who := range []string{"alice", "bob"} {
			m.join(who, "")
			m.has(m.mediate(who, "invite", at("erin")), commandRefused)
			m.has(m.configure(who, "membersonly=0"), commandRefused)
		}
		m.wantRefusal("conversations with a duty", "room.affiliation", "room="+m.room.String(), "jid="+at("erin"), "affiliation=member")
		m.wantShutOut("erin")

		m.room = m.conversationOf("erin")
		m.has(m.join("alice", ""), commandRefused)
	})

	withDuty(t, "a new duty with the JID gets no history", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("alice", "")
		m.join("bob", "")
		m.post("bob", "2", bodyXML("answer"))
		m.mustCommand("bob", "done", "room="+m.room.String())
		m.step("do duty.delete duty=" + deskJID)
		m.has(m.post("alice", "3", bodyXML("lost")), "the duty was deleted")
		if results, _ := m.Propose(m.t.Context(), user.CreateEntry(user.User{Name: deskJID})); !fault.Is(results[0].Err, fault.Conflict) {
			m.t.Errorf("a user with the JID of a deleted duty: %v", results[0].Err)
		}

		m.steps("do duty.create duty="+deskJID+" name=Desk group=Team", "do duty.take duty="+deskJID+" users="+at("carol"))
		m.ask("alice", "new")
		m.wantShutOut("carol")
	})

	withDuty(t, "what a duty cannot take bounces with the reason", func(m dutyRig) {
		m.has(m.ask(remoteUser, "remote"), "peer clusters or federated domains")
		m.has(m.send(remoteUser, "<presence type='subscribe' to='%s'/>", deskJID), "peer clusters or federated domains")
		m.has(m.send("alice", "<message type='chat' id='e' to='%s'><body>x</body><encrypted xmlns='urn:xmpp:omemo:2'/></message>", deskJID), "unencrypted")
		m.has(m.command("alice", "take", "duty=desk"), "cannot hold the duty")
		m.wantRefusal("already belongs to a user", "duty.create", "duty="+at("alice"), "name=Alice", "group=Team")
	})

	withDuty(t, "an ethical wall", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("bob", "")
		m.wallBetween("alice", "bob")
		m.has(m.ask("alice", "second"), commandRefused)
		m.lacks(m.received("bob")+m.join("bob", "")+m.iq("bob", "set", mamQuery), "first", "second")
		m.lacks(m.toServer("alice", "get", listDuties), deskJID)
	})
}

func TestDutyEscalation(t *testing.T) {
	withDuty(t, "once for each wait", func(m dutyRig) {
		m.ask("alice", "secret")
		m.join("alice", "")
		m.step("wait 50s")
		m.lacks(m.received("carol"), notInTime)

		m.step("wait 15s")
		m.post("alice", "2", bodyXML("hello?"))
		m.step("wait 3m")
		alert := m.received("carol")
		m.wantCount(alert, notInTime, 1)
		m.lacks(alert, "secret", "alice")
		m.wantCount(m.iq("alice", "set", mamQuery), "Nobody has answered yet.", 1)

		m.join("bob", "")
		m.post("bob", "3", bodyXML("answer"))
		m.step("wait 3m")
		m.lacks(m.received("carol"), notInTime)
		m.post("alice", "4", bodyXML("more"))
		m.step("wait 70s")
		m.wantCount(m.received("carol"), notInTime, 1)
	})

	withDuty(t, "at once if nobody is on duty", func(m dutyRig) {
		m.mustCommand("bob", "release", "duty=desk")
		m.ask("alice", "first")
		m.step("wait 5s")
		m.wantCount(m.received("bob"), nobodyOnDuty, 1)
		m.has(m.join("alice", ""), "Nobody is on duty. The duty")

		m.mustCommand("carol", "take", "duty=desk")
		m.has(m.join("carol", ""), "first")
	})

	for _, node := range []int{2, 3} {
		withDuty(t, fmt.Sprint("node ", node, " fails"), func(m dutyRig) {
			askers := []string{"alice", "erin", "root"}
			for _, who := range askers {
				m.ask(who, "from-"+who)
			}
			m.steps("wait 30s", fmt.Sprint("kill ", node), "wait 5m")
			m.wantCount(m.received("carol"), notInTime, len(askers))

			m.mustCommand("carol", "take", "duty=desk")
			for _, who := range askers {
				m.room = m.conversationOf(who)
				m.wantCount(m.join("carol", ""), "<body>from-"+who, 1)
				m.wantShutOut("bob")
			}
		})
	}
}

func TestDutyShifts(t *testing.T) {
	holders := func(m dutyRig, want ...string) {
		m.t.Helper()
		d, _ := duties.Get(m.living().machine, deskJID)
		var got []string
		for _, h := range d.Holders(m.living().machine) {
			got = append(got, h.JID.Local)
		}
		if !slices.Equal(got, want) {
			m.t.Errorf("on duty: %v, want %v", got, want)
		}
	}

	withDuty(t, "a shift ends on time", func(m dutyRig) {
		m.mustCommand("carol", "take", "duty=desk join=true until=5m")
		m.step("wait 4m")
		holders(m, "bob", "carol")
		m.step("wait 62s")
		holders(m, "bob")
		m.has(m.received("carol"), "You are off duty now.")
	})

	withDuty(t, "a holder leaves the group", func(m dutyRig) {
		m.ask("alice", "first")
		m.steps("do usergroup.remove group=Team users=bob", "wait 2s")
		holders(m)
		m.wantShutOut("bob")
	})
}

func TestDutyPresence(t *testing.T) {
	withDuty(t, "the most available holder", func(m dutyRig) {
		sees := func(parts ...string) {
			m.t.Helper()
			m.step("wait 5s")
			got := m.received("alice")
			m.has(got[max(strings.LastIndex(got, "<presence"), 0):], parts...)
		}
		m.client("alice/pc").send("<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq>")
		m.client("alice/pc").send("<presence type='subscribe' to='" + deskJID + "'/>")
		sees("Available: Bob Stone")

		m.send("bob", "<presence><show>dnd</show></presence>")
		sees("<show>dnd</show>", "Bob Stone")
		m.mustCommand("carol", "take", "duty=desk join=true until=8h")
		sees("Available: carol (until ")

		m.client("carol/pc").goInvisible()
		sees("<show>dnd</show>", "Bob Stone")
		m.step("close bob/pc")
		sees(`type="unavailable"`, "Offline: Bob Stone")
		m.step("do duty.release duty=" + deskJID)
		sees(`type="unavailable"`, "Nobody is on duty")
	})

	withDuty(t, "a holder's quiet hours", func(m dutyRig) {
		m.ask("alice", "first")
		paused := func(who string, about any) bool {
			return strings.Contains(m.send(who, "<iq type='get' id='a'><alerts xmlns='urn:muster:chat' conversation='%s'/></iq>", about), `paused="true"`)
		}
		for _, who := range []string{"bob", "carol"} {
			m.client(who+"/pc").choose("alerts", quietUntilOne)
		}

		if paused("bob", m.room) || paused("bob", deskJID) || !paused("bob", at("alice")) || !paused("carol", deskJID) {
			m.t.Error("only the duty's messages interrupt quiet hours, and only its holder's")
		}
	})
}

func TestDutyCalls(t *testing.T) {
	const propose = "<message type='chat' id='p' to='%s'><propose xmlns='urn:xmpp:jingle-message:0' id='c1'>" +
		"<description xmlns='urn:xmpp:jingle:apps:rtp:1' media='audio'/></propose><store xmlns='urn:xmpp:hints'/></message>"

	withDuty(t, "all holders ring until one answers", func(m dutyRig) {
		m.mustCommand("carol", "take", "duty=desk join=true")
		m.lacks(m.send("alice", propose, deskJID), commandRefused)
		m.has(m.received("bob"), "<propose", `from="`+at("alice"))
		m.has(m.received("carol"), "<propose")

		m.send("carol", "<message type='chat' id='a' to='%s/pc'><proceed xmlns='urn:xmpp:jingle-message:0' id='c1'/><store xmlns='urn:xmpp:hints'/></message>", at("alice"))
		m.step("wait 2s")
		m.has(m.received("alice"), "<proceed")
		m.has(m.received("bob"), "<retract")
	})

	withDuty(t, "nobody is on duty", func(m dutyRig) {
		m.step("do duty.release duty=" + deskJID)
		m.has(m.send("alice", propose, deskJID), "Nobody is on duty")
	})
}
