package main

import (
	"encoding/json"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/feature/presence/composed"
	"muster/internal/admin/composedapi"
	"muster/router/stanza"
)

// ticketRig has two contacts, of whom alice is online.
type ticketRig struct {
	*accessRig
	admin, desk *actor
	alice       *xmppSession
}

func newTicketRig(t *testing.T) ticketRig {
	r := newAccessRig(t)
	for _, name := range []string{alice, bob, "carol@x.test"} {
		r.createUser(name, "")
	}
	r.must("roster.import", object{"body": []object{{"user": alice, "contact": bob}}})

	online := r.bind(alice)
	r.send(online, "<presence/>")
	return ticketRig{r, r.actors[0], r.actors[1], online}
}

// awaitPage returns the main part of a console page once it has a text.
func (r ticketRig) awaitPage(a *actor, path, text string) (page string) {
	r.t.Helper()
	if !nodetest.Poll(func() bool {
		_, page = r.verdictOf(r.browse(a, "GET "+path))
		return strings.Contains(page, text)
	}) {
		r.t.Fatalf("%s lacks %q:\n%s", path, text, page)
	}
	return page
}

func (r ticketRig) request(s *xmppSession, payload string) {
	r.t.Helper()
	r.send(s, "<iq type='set' id='q'>"+payload+"</iq>")
	if answer := <-s.answers; answer.Type != stanza.TypeResult {
		r.t.Fatalf("%s: %s", payload, answer.Inner)
	}
}

func (r ticketRig) blocking(s *xmppSession, verb, whom string) {
	r.request(s, "<"+verb+" xmlns='urn:xmpp:blocking'><item jid='"+whom+"'/></"+verb+">")
}

func (r ticketRig) buildWall() {
	r.must("wall.add-members", object{"group": "a", "users": []string{"alice"}})
	r.must("wall.add-members", object{"group": "b", "users": []string{"bob"}})
	r.must("wall.set", object{"name": "deal", "side_a": []string{"group:a"}, "side_b": []string{"group:b"}})
}

const gajimPresence = "<presence><c xmlns='http://jabber.org/protocol/caps' node='https://gajim.org' ver='1'/></presence>"

func TestTicketOfLostMessage(t *testing.T) { nodetest.Run(t, testTicketOfLostMessage) }

func testTicketOfLostMessage(t *testing.T) {
	r := newTicketRig(t)
	const trace = "messages/trace?user=alice&with=bob"
	say := func(to string) {
		r.send(r.alice, "<message type='chat' to='"+to+"'><body>"+privateText+"</body></message>")
	}

	say(bob)
	say("carol@x.test")
	r.awaitPage(r.desk, "messages/trace?user=alice", "2 messages")
	lacks(t, r.awaitPage(r.desk, trace, "Queued"), "carol")
	r.awaitPage(r.desk, trace+"&time="+time.Now().UTC().Format("15:04"), "1 message")
	r.awaitPage(r.desk, trace+"&day="+time.Now().UTC().Format(time.DateOnly), "1 message")
	r.awaitPage(r.desk, trace+"&day=1999-01-01", "0 messages")
	r.awaitPage(r.desk, "messages/trace?user=alcie", "Check the spelling")
	contains(t, r.shell().must("message", "trace", "alice", "--limit", "1"), "carol", "older messages are left out")
	contains(t, r.shell().must("message", "trace", "alice", "bob", "--limit", "1"), bob, "queued")

	r.set("offline.enabled", "false")
	say(bob)
	r.awaitPage(r.desk, trace, "offline messages are turned off")

	recipient := r.bind(bob)
	r.send(recipient, gajimPresence)
	r.awaitPage(r.desk, trace, "Sent to <bdi>gajim.org")
	contains(t, r.shell().must("sessions", "list", "bob"), "gajim.org")

	r.send(r.alice, "<message type='chat' id='once' to='"+bob+"'><no-permanent-store xmlns='urn:xmpp:hints'/></message>")
	r.await("the unarchived message", func() bool { p := recipient.message.Load(); return p != nil && p.ID == "once" })
	recipient.Acknowledged([]*stanza.Packet{recipient.message.Load()})
	r.awaitPage(r.desk, trace, "<h3>Delivered")

	r.blocking(recipient, "block", alice)
	say(bob)
	r.awaitPage(r.admin, trace, "recipient blocks the sender")
	r.blocking(r.alice, "block", bob)
	say(bob)
	r.awaitPage(r.admin, trace, "you have blocked")
	r.buildWall()
	say(bob)
	lacks(t, r.awaitPage(r.admin, trace, "ethical wall"), privateText)

	page := r.awaitPage(r.desk, trace, "6 messages")
	lacks(t, page, "block", "wall", "Passed to", privateText)
	if n := strings.Count(page, "A policy does not allow it"); n != 3 {
		t.Errorf("%d messages are attributed to a policy, want 3", n)
	}
}

func (r ticketRig) say(s *xmppSession, to, id, extra string) {
	r.send(s, "<message type='chat' to='"+to+"' id='"+id+"'><body>"+privateText+"</body>"+extra+"</message>")
}

func TestTicketOfUndeliveredMessage(t *testing.T) { nodetest.Run(t, testTicketOfUndeliveredMessage) }

func testTicketOfUndeliveredMessage(t *testing.T) {
	r := newTicketRig(t)
	const trace = "messages/trace?user=alice&with=bob"

	r.say(r.alice, bob, "transient", "<no-store xmlns='urn:xmpp:hints'/>")
	r.awaitPage(r.desk, trace, "no-store hint")

	recipient := r.bind(bob)
	for _, c := range []struct {
		separate func()
		why      string
	}{
		{func() { r.blocking(recipient, "block", alice) }, "recipient blocks the sender"},
		{r.buildWall, "ethical wall"},
	} {
		r.send(recipient, "<presence><priority>-1</priority></presence>")
		r.blocking(recipient, "unblock", alice)
		r.say(r.alice, bob, "carol", "")
		r.awaitPage(r.desk, trace, "negative priority")

		c.separate()
		r.send(recipient, "<presence/>")
		r.awaitPage(r.admin, trace, c.why)
		lacks(t, r.awaitPage(r.desk, trace, "Bounced"), "Delivered", "Confirmed", "block", "wall")
	}

	// The ID is also a user's name.
	contains(t, r.shell().must("message", "trace", "carol", "--json"), `"id": "carol"`)
	contains(t, r.shell().must("message", "trace", "carol"), "bounced:", "trace carol@x.test")

	carol := r.bind("carol@x.test")
	r.request(carol, "<query xmlns='jabber:iq:privacy'><list name='l'><item action='deny' order='1'><message/></item></list></query>")
	r.request(carol, "<query xmlns='jabber:iq:privacy'><default name='l'/></query>")
	r.say(r.alice, "carol@x.test", "listed", "")
	r.awaitPage(r.admin, "messages/trace?user=carol", "privacy list")
	lacks(t, r.awaitPage(r.desk, "messages/trace?user=carol", "A policy"), "privacy")
}

func TestTicketOfDeletedUser(t *testing.T) { nodetest.Run(t, testTicketOfDeletedUser) }

func testTicketOfDeletedUser(t *testing.T) {
	r := newTicketRig(t)
	const trace = "messages/trace?user=bob"

	r.say(r.alice, bob, "queued", "")
	r.say(r.bind(bob), "nobody@x.test", "rejected", "")
	r.awaitPage(r.desk, trace, "2 messages")
	time.Sleep(time.Second)

	r.shell().must("user", "disable", bob)
	r.awaitPage(r.desk, trace, "inactive account")
	r.shell().must("user", "delete", "--yes", bob)
	contains(t, r.awaitPage(r.desk, trace, "Recipient deleted"), "nobody")

	r.createUser(bob, "")
	page := r.awaitPage(r.desk, trace, "0 messages")
	lacks(t, page, "may not have sent")
	contains(t, r.awaitPage(r.desk, traceLink(page), "2 messages"), "Recipient deleted", "nobody")
	contains(t, r.shell().must("message", "trace", "alice", "bob"), "trace bob#deleted-")
}

// traceLink returns the path of the first message trace to which a page links; "" if there is none.
func traceLink(page string) string {
	return html.UnescapeString(regexp.MustCompile(`messages/trace\?[^"]*`).FindString(page))
}

func TestTracePagesReachEveryMessage(t *testing.T) { nodetest.Run(t, testTracePagesReachEveryMessage) }

func testTracePagesReachEveryMessage(t *testing.T) {
	r := newTicketRig(t)
	const sent = 140
	for i := range sent {
		r.say(r.alice, bob, fmt.Sprint(i), "")
		if i%7 == 6 { // a page ends within messages of the same time
			time.Sleep(time.Second)
		}
	}

	shown, pages := 0, 0
	for path := "messages/trace?user=bob"; path != "" && pages < 3; pages++ {
		page := r.awaitPage(r.desk, path, "Queued")
		shown += strings.Count(page, "<h3>Queued")
		path = traceLink(page)
	}
	if shown != sent || pages != 2 {
		t.Errorf("%d messages on %d pages, want %d on 2", shown, pages, sent)
	}
}

func TestTicketOfWrongStatus(t *testing.T) { nodetest.Run(t, testTicketOfWrongStatus) }

func testTicketOfWrongStatus(t *testing.T) {
	r := newTicketRig(t)
	const trace = "presence/trace?watcher=alice&contact=bob"

	// expect also compares the trace with the presence that alice's session has really received.
	expect := func(state composed.State, why string) {
		t.Helper()
		r.awaitPage(r.admin, trace, why)
		r.await("the trace to agree with the client: "+why, func() bool {
			var got composedapi.Traced
			r.check(json.Unmarshal([]byte(r.shell().must("presence", "trace", "alice", "bob", "--json")), &got))

			for resource, name := range map[string]string{"desk": "gajim.org", composed.Resource: composed.Resource} {
				available, _ := r.alice.available.Load(bob + "/" + resource)
				sent := slices.ContainsFunc(got.Sessions[0].Sent, func(s string) bool { return strings.HasPrefix(s, name) })
				if sent != (available == true) {
					return false
				}
			}
			return got.Sessions[0].State == state && got.Direct == state
		})
	}
	restricted := func(why string) {
		t.Helper()
		expect(composed.Offline, why)
		lacks(t, r.awaitPage(r.desk, trace, "A policy restricts"), "block", "wall", "privacy")
	}

	expect(composed.Offline, "no client or phone is online")
	contact := r.bind(bob)
	r.send(contact, gajimPresence)
	expect(composed.Available, "the client gajim.org")
	r.shell().must("presence", "override", "bob", "in-a-meeting")
	expect(composed.InAMeeting, "Reported by an administrator")
	for _, path := range []string{"users?search=bob", "users/" + alice, "users/" + bob} {
		r.awaitPage(r.desk, path, "In a meeting")
	}

	contains(t, r.awaitPage(r.desk, trace, "(priority 0)"), `do-not-disturb "In a meeting"`)
	r.awaitPage(r.desk, "presence/trace?watcher=alice&contact=x@remote.test", "trace it there")

	r.awaitPage(r.desk, "presence/trace?watcher=carol&contact=bob", "has no presence subscription")
	r.send(r.alice, "<presence type='subscribe' to='carol@x.test'/>")
	r.awaitPage(r.desk, "presence/trace?watcher=alice&contact=carol", "has not answered")

	r.blocking(contact, "block", alice)
	restricted("contact blocks the watcher")
	r.blocking(contact, "unblock", alice)

	for _, c := range []struct {
		owner        *xmppSession
		traffic, why string
	}{{contact, "presence-out", "contact is invisible"}, {r.alice, "presence-in", "privacy list of the watcher"}} {
		privacy := func(inner string) { r.request(c.owner, "<query xmlns='jabber:iq:privacy'>"+inner+"</query>") }
		privacy("<list name='l'><item action='deny' order='1'><" + c.traffic + "/></item></list>")
		privacy("<default name='l'/>")
		restricted(c.why)
		privacy("<default/>")
		expect(composed.InAMeeting, "Reported by an administrator")
	}

	r.buildWall()
	restricted("ethical wall separates")
}

func TestTraceNamesTheFilterThatRefused(t *testing.T) {
	nodetest.Run(t, testTraceNamesTheFilterThatRefused)
}

func testTraceNamesTheFilterThatRefused(t *testing.T) {
	r := newTicketRig(t)
	r.set("account.refuse_inactive", "false")
	r.blocking(r.bind(bob), "block", alice)
	r.shell().must("user", "disable", bob)

	r.say(r.alice, bob, "blocked", "")
	lacks(t, r.awaitPage(r.admin, "messages/trace?user=alice&with=bob", "recipient blocks the sender"), "account is disabled")
}

func lacks(t *testing.T, text string, unwanted ...string) {
	t.Helper()
	for _, one := range unwanted {
		if strings.Contains(text, one) {
			t.Errorf("%q must not be in:\n%s", one, text)
		}
	}
}
