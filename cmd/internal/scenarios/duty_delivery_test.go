package scenarios_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/feature/messaging/bots"
	"muster/feature/messaging/duties"
	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/simnet"
	"muster/log"
	"muster/monitor/health"
)

const onlyOwnClients = "only from the chat clients of its own cluster"

// logInAgain returns what waits for a user.
func (m dutyRig) logInAgain(who string) string {
	m.step("login " + who + "/pc")
	return m.send(who, "<presence/>")
}

func (m dutyRig) answerAndClose() {
	m.t.Helper()
	m.join("bob", "")
	m.post("bob", "a", bodyXML("answer"))
	m.mustCommand("bob", "done", "room="+m.room.String())
}

// TestDutyInvitations is for clients that ignore bookmarks.
func TestDutyInvitations(t *testing.T) {
	withDuty(t, "an answer waits for an offline asker", func(m dutyRig) {
		m.ask("alice", "first")
		m.step("close alice/pc")
		m.answerAndClose()
		m.wantCount(m.logInAgain("alice"), "<invite", 1)
		m.has(m.join("alice", ""), "answer")
	})

	withDuty(t, "a question waits for an offline holder", func(m dutyRig) {
		m.step("close bob/pc")
		m.ask("alice", "first")
		m.ask("alice", "second")
		waiting := m.logInAgain("bob")
		m.wantCount(waiting, "<invite", 1)
		m.lacks(waiting+m.ownArchive("bob"), "alice", "<body>first")
	})

	withDuty(t, "once for each absence", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("bob", "")
		m.leave("bob")
		m.ask("alice", "second")
		m.ask("alice", "third")
		m.wantCount(m.received("bob"), "<invite", 1)
	})
}

func TestDutyAmendments(t *testing.T) {
	withDuty(t, "a correction opens a closed conversation", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("alice", "")
		m.answerAndClose()

		m.post("alice", "2", bodyXML("corrected")+"<replace xmlns='urn:xmpp:message-correct:0' id='first'/>")
		m.has(m.received("bob"), "<invite")
		m.has(m.join("bob", ""), "corrected")
		m.step("wait 3m")
		m.lacks(m.received("carol"), notInTime)
		m.mustCommand("bob", "done", "room="+m.room.String())
	})

	withDuty(t, "a retracted question is not escalated", func(m dutyRig) {
		m.ask("alice", "first")
		id := m.idOf("stanza-id", m.join("alice", ""))
		m.post("alice", "2", "<retract xmlns='urn:xmpp:message-retract:1' id='"+id+"'/>")
		m.step("wait 3m")
		m.lacks(m.received("carol"), notInTime)

		m.post("alice", "3", bodyXML("second"))
		m.step("wait 70s")
		m.wantCount(m.received("carol"), notInTime, 1)
	})

	withDuty(t, "an answer overtakes the notice of an escalation", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("bob", "")
		m.post("bob", "a", bodyXML("answer"))
		notice := fmt.Sprintf(`<message type="groupchat" from="%s" to="%[1]s"><body>late</body><escalated xmlns="urn:muster:rooms"/></message>`, m.room)
		m.mustMessage(message.PutEntry(message.Put{From: deskJID, To: m.room.String(), Origin: message.Origin{ID: "late"}, RecipientID: 1, KeepReceived: true, XML: []byte(notice)}))

		m.ask("alice", "second")
		m.step("wait 70s")
		m.wantCount(m.received("carol"), notInTime, 1)
	})

	withDuty(t, "a question requests acknowledgement", func(m dutyRig) {
		m.ask("alice", "first")
		m.join("alice", "")
		m.answerAndClose()

		posted := m.post("alice", "2", bodyXML("second")+"<request xmlns='"+nsAck+"'/>")
		requests := "<requests xmlns='" + nsAck + "'/>"
		m.has(posted, "<request ")
		m.has(m.iq("bob", "get", requests), `state="pending"`)

		m.mustCommand("carol", "take", "duty=desk")
		m.has(m.iq("bob", "get", requests), commandRefused)
	})
}

func TestDutyFormerHolder(t *testing.T) {
	for _, node := range []int{2, 3} {
		withDuty(t, fmt.Sprint("node ", node, " fails during the handover"), func(m dutyRig) {
			askers := []string{"alice", "erin", "root"}
			for _, who := range askers {
				m.ask(who, "secret")
				m.room = m.conversationOf(who)
				m.has(m.join("bob", ""), "secret")
			}

			m.steps(fmt.Sprint("die ", node), "do duty.take duty="+deskJID+" users="+at("carol"), fmt.Sprint("down ", node), "wait 10s")
			for _, who := range askers {
				m.ask(who, "secret-again")
			}

			m.step("wait 10s")
			got := m.received("bob") + m.ownArchive("bob")
			got += m.send("bob", "<iq type='get' id='i'><inbox xmlns='urn:xmpp:inbox:1'/></iq>")
			m.lacks(got, "secret")
			for _, who := range askers {
				m.room = m.conversationOf(who)
				m.wantBookmark("bob", false)
				m.has(m.iq("bob", "set", mamSearch("secret")), commandRefused)
				m.has(m.iq("carol", "set", mamSearch("secret")), "secret-again")
			}
		})
	}
}

func TestDutyMulticast(t *testing.T) {
	withDuty(t, "one message to two duties and a user", func(m dutyRig) {
		m.steps("do duty.create duty=lab@"+domain+" name=Lab group=Team", "do duty.take duty=lab@"+domain+" users="+at("carol"))
		addresses := ""
		for _, to := range []string{"desk", "lab", "erin"} {
			addresses += "<address type='bcc' jid='" + at(to) + "'/>"
		}

		got := m.send("alice", "<message type='chat' id='1' to='%s'><body>to-all</body><addresses xmlns='http://jabber.org/protocol/address'>%s</addresses></message>", domain, addresses)
		m.wantCount(got, "<invite", 2)
		m.has(m.received("erin"), "to-all")
		m.has(m.received("carol"), "<invite")
		m.wantCount(m.join("bob", ""), "to-all", 1)
	})
}

func TestDutyAtItsLimit(t *testing.T) {
	withDuty(t, "an alarm comes before the refusals", func(m dutyRig) {
		open := func(from, to int) {
			for i := from; i < to; i++ {
				name := fmt.Sprint("u", i)
				m.must(user.CreateEntry(user.User{Name: at(name), IM: true}))
				m.must(rooms.AskEntry(m.conversationOf(name), jid.MustParse(at(name)), true))
			}
		}
		alarmed := func() bool {
			return slices.ContainsFunc(featureOf[*duties.Feature](m.living()).Alarms(), func(a health.Alarm) bool { return a.Name == "duty-full" })
		}

		open(0, 179)
		early := alarmed()
		open(179, 180)
		if early || !alarmed() {
			m.t.Errorf("the alarm at 179: %v, at 180: %v", early, alarmed())
		}

		open(180, rooms.MaxOpenConversations)
		m.has(m.ask("alice", "first"), "cannot take another")
	})
}

// TestDutyPush: alice holds the duty in her quiet hours, and has only her closed browser and app.
func TestDutyPush(t *testing.T) {
	onDuty := func(name string, play func(w alertWorld, ask func(string))) {
		t.Run(name, func(t *testing.T) {
			withAlerts(t, func(w alertWorld) {
				w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
				w.steps("users carol", "do usergroup.add group=Team users=alice users=carol", "do duty.create duty="+deskJID+" name=Desk group=Team answer_time=24h")
				w.desk.choose("alerts", quietUntilOne)
				w.steps("close alice/desk", "do duty.take duty="+deskJID+" users="+aliceJID)
				w.wantBoth(time.Second, "You are on duty now.")

				play(w, func(text string) {
					w.bob.send("<message type='chat' to='" + deskJID + "'>" + bodyXML(text) + "</message>")
				})
			})
		})
	}

	onDuty("only questions interrupt her, until the handover", func(w alertWorld, ask func(string)) {
		ask("first")
		w.wantBoth(time.Second, "first")
		w.bob.write("private")
		w.wantBoth(time.Minute)
		ask("second")
		w.wantBoth(time.Second, "second")

		w.step("do duty.take duty=" + deskJID + " users=" + at("carol"))
		w.step("online alice/desk 3")
		w.client("alice/desk").choose("alerts", askAlerts)
		w.step("close alice/desk")
		w.wantSummary(time.Minute, "")
		ask("third")
		w.wantBoth(time.Minute)
	})

	onDuty("her node gets the question before the new conversation", func(w alertWorld, ask func(string)) {
		asker := 0
		for ; ; asker++ { // one whose room is not on her node
			w.step(fmt.Sprint("users u", asker))
			if home, _ := w.router.HomeOf(w.conversationOf(fmt.Sprint("u", asker))); home.Node != 2 {
				break
			}
		}
		w.steps(fmt.Sprint("home u", asker, " 1"), fmt.Sprint("online u", asker, "/pc"))

		catchUp := w.lagControlLog(2)
		w.client(fmt.Sprint("u", asker, "/pc")).send("<message type='chat' to='" + deskJID + "'>" + bodyXML("first") + "</message>")
		catchUp()
		w.wantBoth(time.Second, "first")
	})
}

func TestDutyRefusesBots(t *testing.T) {
	withBot(t, "with the reason", func(b *botRig) {
		b.steps("do usergroup.add group=Team users=bob", "do duty.create duty="+deskJID+" name=Desk group=Team")
		b.has(b.asBot(http.StatusForbidden, deskJID, "disk full"), "a bot cannot write to a duty")

		_, err := b.tryOperation("webhook.create", &bots.NewWebhook{Name: "Builds", Bot: ciBot, To: deskJID})
		b.has(fmt.Sprint(err), "a bot cannot write to a duty")
	})
}

func TestDutyRefusesPeers(t *testing.T) {
	network := simnet.New(1)
	near, far := newPeerWorld(t, network, "a", 1), newPeerWorld(t, network, "b", 1)
	near.addUser("alice", false)
	far.addUser("deskin", false)
	far.do("usergroup.add", []string{"group=Team", "users=deskin"})
	far.do("duty.create", []string{"duty=" + deskJID, "name=Desk", "group=Team"})
	pairWorlds(t, near, far, "desk")
	for end := time.Now().Add(time.Minute); !far.router.IsPeer(jid.MustParse(aliceJID)); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the directory was not synchronized")
		}
	}

	alice := near.login("alice/pc")
	alice.send("<presence/>")
	for _, xml := range []string{"<message type='chat' id='1' to='%s'><body>first</body></message>", "<presence type='subscribe' to='%s'/>"} {
		alice.send(fmt.Sprintf(xml, deskJID))
		alice.eventually(onlyOwnClients)
		alice.take()
	}

	alice.send(fmt.Sprintf(searchDesk, "desk"))
	alice.eventually("deskin@")
	for _, p := range alice.take() {
		if strings.Contains(string(p.Inner), deskJID) {
			t.Errorf("a peer's user finds the duty: %s", p.Inner)
		}
	}
}
