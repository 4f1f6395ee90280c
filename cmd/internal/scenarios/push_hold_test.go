package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

const (
	aliceJID = "alice@example.com"
	bobJID   = "bob@example.com"
	holdRoom = "talk@conference.example.com"
)

// alertWorld is a cluster in which alice has a browser with Web Push, an app with XEP-0357, both closed, and a client at her desk.
type alertWorld struct {
	*webPushWorld
	desk, gateway *client
}

func withAlerts(t *testing.T, play func(w alertWorld)) {
	withWebPush(t, func(base *webPushWorld) {
		for _, line := range []string{"set chat.notify_text true", "set push.tell_text true", "users relay", "home relay 1", "online relay/in 1", "online alice/app 3"} {
			base.step(line)
		}
		base.client("alice/app").request("", "set", "<enable xmlns='urn:xmpp:push:0' jid='relay@example.com/in' node='n1'/>")
		base.step("close alice/app")
		base.step("online alice/desk 3")
		play(alertWorld{base, base.client("alice/desk"), base.client("relay/in")})
	})
}

// wantApp checks that each new XEP-0357 notification contains its text, and confirms it.
func (w alertWorld) wantApp(want ...string) {
	w.t.Helper()
	w.settle()
	var got []string
	for _, p := range w.gateway.take() {
		if p.Kind == stanza.KindIQ && strings.HasPrefix(p.ID, "push-") {
			got = append(got, string(p.Inner))
			w.gateway.send(string(p.Result(nil).AppendTo(nil)))
		}
	}
	if w.settle(); len(got) != len(want) || len(got) > 0 && !strings.Contains(got[0], want[0]) {
		w.t.Fatalf("the gateway received %q, want %q", got, want)
	}
}

// wantBoth checks what the browser and the app have received after a time.
func (w alertWorld) wantBoth(after time.Duration, want ...string) {
	w.t.Helper()
	time.Sleep(after)
	w.wantPushed(want...)
	w.wantApp(want...)
}

// newestID returns the ID of the newest entry of an archive.
func (w alertWorld) newestID(owner string) string {
	w.settle()
	_, last, _ := message.Ends(w.living().router.Messages(), owner)
	return last.ID(owner)
}

func (w alertWorld) publishAtDesk(node, id, payload string) {
	w.t.Helper()
	if w.desk.request(aliceJID, "set", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='"+node+"'><item id='"+id+"'>"+payload+"</item></publish></pubsub>").IsError() {
		w.t.Fatal("the item was refused")
	}
}

func (w alertWorld) markRead(conversation, by, id string) {
	w.publishAtDesk("urn:xmpp:mds:displayed:0", conversation, "<displayed xmlns='urn:xmpp:mds:displayed:0'><stanza-id xmlns='urn:xmpp:sid:0' by='"+by+"' id='"+id+"'/></displayed>")
}

func (w alertWorld) readChat() { w.markRead(bobJID, aliceJID, w.newestID(aliceJID)) }

func (w alertWorld) leaveDesk() {
	w.desk.send("<presence><idle xmlns='urn:xmpp:idle:1' since='2000-01-01T00:00:00Z'/></presence>")
	w.settle()
}

// createRoom makes alice a member of a room with the given configuration fields and values.
func (w alertWorld) createRoom(fields ...string) {
	w.bob.send("<presence to='" + holdRoom + "/Bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
	form := "<field var='muc#roomconfig_persistentroom'><value>1</value></field>"
	for i := 0; i < len(fields); i += 2 {
		form += fmt.Sprintf("<field var='muc#roomconfig_%s'><value>%s</value></field>", fields[i], fields[i+1])
	}
	w.bob.request(holdRoom, "set", "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'>"+form+"</x></query>")
	w.bob.request(holdRoom, "set", "<query xmlns='http://jabber.org/protocol/muc#admin'><item jid='"+aliceJID+"' affiliation='member'/></query>")
}

func (w alertWorld) post(text, extra string) {
	w.bob.send("<message type='groupchat' to='" + holdRoom + "'><body>" + text + "</body>" + extra + "</message>")
	w.settle()
}

func TestPushHold(t *testing.T) {
	slow.Test(t)
	const original = "<message type='chat' id='m1' to='alice@example.com'><body>the password is 1234</body></message>"
	for name, play := range map[string]func(w alertWorld){
		"unread": func(w alertWorld) {
			w.bob.write("one")
			w.wantBoth(20 * time.Second)
			w.bob.write("two")
			w.wantBoth(10*time.Second, "two")
			w.wantBoth(5 * time.Minute)
		},
		"read": func(w alertWorld) {
			w.bob.write("one")
			w.bob.write("two")
			w.readChat()
			w.wantBoth(5 * time.Minute)
		},
		"each message has its own 30 seconds": func(w alertWorld) {
			w.bob.write("one")
			first := w.newestID(aliceJID)
			time.Sleep(25 * time.Second)
			w.bob.write("two")
			w.markRead(bobJID, aliceJID, first)
			w.wantBoth(25 * time.Second)
			w.wantBoth(5*time.Second, "two")
		},
		"a marker from another cluster is not newer": func(w alertWorld) {
			w.bob.write("one")
			w.markRead(bobJID, aliceJID, "f_________8AAAAAAAAAAQ")
			w.wantBoth(30*time.Second, "one")
		},
		"answered in a client without markers": func(w alertWorld) {
			w.bob.write("one")
			w.desk.send("<message type='chat' to='bob@example.com'><body>yes</body></message>")
			w.wantBoth(time.Minute)
		},
		"absent": func(w alertWorld) {
			w.bob.write("one")
			w.leaveDesk()
			w.bob.write("two")
			w.wantBoth(0, "two")
			w.wantBoth(time.Minute)
		},
		"retracted": func(w alertWorld) {
			w.bob.send(original)
			w.bob.send("<message type='chat' to='alice@example.com'><retract xmlns='urn:xmpp:message-retract:1' id='m1'/><body>fallback</body></message>")
			w.wantBoth(time.Minute)
		},
		"corrected": func(w alertWorld) {
			w.bob.send(original)
			w.bob.send("<message type='chat' to='alice@example.com'><replace xmlns='urn:xmpp:message-correct:0' id='m1'/><body>call me</body></message>")
			w.wantBoth(31*time.Second, "call me")
		},
		"a call is not held": func(w alertWorld) {
			w.startRecording(false)
			w.bob.send(callMessage(aliceJID, "propose", rtpAudio))
			w.wantBoth(0, "call")
		},
		"room": func(w alertWorld) {
			w.createRoom()
			w.post("@alice one", "")
			w.markRead(holdRoom, holdRoom, w.newestID(holdRoom))
			w.wantBoth(time.Minute)
			w.post("@alice two", "")
			w.wantBoth(25 * time.Second)
			w.wantBoth(5*time.Second, "two")
		},
		"disabled meanwhile": func(w alertWorld) {
			w.bob.write("one")
			w.step("disable alice")
			w.wantBoth(time.Minute)
		},
		"re-created meanwhile": func(w alertWorld) {
			w.bob.write("one")
			for _, line := range []string{"delete alice", "wait 5s", "users alice", "home alice 2", "online alice/app 3"} {
				w.step(line)
			}
			w.client("alice/app").request("", "set", "<enable xmlns='urn:xmpp:push:0' jid='relay@example.com/in' node='n1'/>")
			w.step("close alice/app")
			w.subscribe(browserEndpoint, browserAuth)
			w.wantBoth(time.Minute)
		},
		"an app counts only while it is active": func(w alertWorld) {
			w.leaveDesk()
			w.step("online alice/app 3")
			w.bob.write("one")
			w.wantPushed()
			w.readChat()
			app := w.client("alice/app")
			app.mu.Lock()
			app.asleep = true
			app.mu.Unlock()
			w.bob.write("two")
			w.wantBoth(0, "two")
		},
	} {
		t.Run(name, func(t *testing.T) { withAlerts(t, play) })
	}
}

// TestPushHoldSurvives changes alice's home node, which is node 2, while a notification is held.
func TestPushHoldSurvives(t *testing.T) {
	slow.Test(t)
	for name, change := range map[string][]string{
		"failover":          {"kill 2"},
		"assignment":        {"home alice 3"},
		"there and back":    {"home alice 3", "wait 5s", "home alice 2"},
		"another node left": {"kill 3"},
	} {
		for _, room := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, room %t", name, room), func(t *testing.T) {
				withAlerts(t, func(w alertWorld) {
					if w.createRoom(); room {
						w.post("@alice, urgent", "")
					} else {
						w.bob.write("urgent")
					}
					w.wantBoth(10 * time.Second)
					for _, line := range change {
						w.step(line)
					}
					w.wantBoth(55*time.Second, "urgent")
					w.wantBoth(5 * time.Minute)
				})
			})
		}
	}
	t.Run("before the failure is detected", func(t *testing.T) {
		withAlerts(t, func(w alertWorld) {
			w.die(2)
			w.bob.write("urgent")
			w.down(2)
			w.wantBoth(35*time.Second, "urgent")
		})
	})
	t.Run("read after the failover", func(t *testing.T) {
		withAlerts(t, func(w alertWorld) {
			w.bob.write("one")
			w.step("kill 2")
			w.step("wait 10s")
			w.readChat()
			w.wantBoth(5 * time.Minute)
		})
	})
	t.Run("a failure elsewhere repeats nothing", func(t *testing.T) {
		withAlerts(t, func(w alertWorld) {
			w.bob.write("one")
			w.wantBoth(31*time.Second, "one")
			w.step("kill 3")
			w.wantBoth(5 * time.Minute)
		})
	})
	t.Run("an occupant who is no member", func(t *testing.T) {
		withAlerts(t, func(w alertWorld) {
			w.step("online alice/app 3")
			room, app := roomAt(t, w.world, 1), w.client("alice/app")
			enter(w.world, room, "bob/pad", "alice/app")
			app.mu.Lock()
			app.asleep = true
			app.mu.Unlock()
			say(w.world, "bob/pad", room, "alice: urgent")
			w.wantApp()
			w.step("kill 2")
			time.Sleep(35 * time.Second)
			w.wantApp("urgent")
		})
	})
}

func TestPushWanted(t *testing.T) {
	notify := func(level string) string {
		return "<notify xmlns='urn:xmpp:notification-settings:1'><" + level + "/></notify>"
	}
	bookmark := func(w alertWorld, level string) {
		w.publishAtDesk("urn:xmpp:bookmarks:1", holdRoom, "<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'><extensions>"+notify(level)+"</extensions></conference>")
	}
	for name, play := range map[string]func(w alertWorld){
		"muted chat": func(w alertWorld) {
			w.publishAtDesk("urn:muster:chat:conversations", bobJID, "<conversation xmlns='urn:muster:chat'>"+notify("never")+"</conversation>")
			w.bob.write("one")
			w.wantBoth(time.Minute)
			w.publishAtDesk("urn:muster:chat:conversations", bobJID, "<conversation xmlns='urn:muster:chat'/>")
			w.bob.write("two")
			w.wantBoth(0, "two")
		},
		"private group": func(w alertWorld) {
			w.createRoom("membersonly", "1", "whois", "anyone")
			w.publishAtDesk("urn:xmpp:bookmarks:1", holdRoom, "<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'/>")
			w.post("one", "")
			w.wantBoth(0, "one")
			bookmark(w, "on-mention")
			w.post("two", "")
			w.wantBoth(time.Minute)
		},
		"a room that the member has left": func(w alertWorld) {
			w.createRoom()
			w.step("wait 10s")
			w.post("@alice one", "")
			w.wantPushed("one")
			w.desk.request(aliceJID, "set", "<pubsub xmlns='http://jabber.org/protocol/pubsub'><retract node='urn:xmpp:bookmarks:1'><item id='"+holdRoom+"'/></retract></pubsub>")
			w.post("@alice two", "")
			w.wantPushed()
		},
		"group chat": func(w alertWorld) {
			room := "group-chat-" + strings.Repeat("a", 24) + "@conference.example.com"
			w.bob.send("<presence to='" + room + "/Bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
			w.bob.request(room, "set", "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query>")
			w.bob.request(room, "set", "<query xmlns='http://jabber.org/protocol/muc#admin'><item jid='"+aliceJID+"' affiliation='member'/></query>")
			w.step("wait 10s")
			w.bob.send("<message type='groupchat' to='" + room + "'><body>one</body></message>")
			w.wantPushed(`"sender":"Bob","group":true,"text":"one"`)
			w.wantApp("one")

			w.steps("set chat.notify_text false", "wait 1s")
			w.bob.send("<message type='groupchat' to='" + room + "'><body>Join</body><invite xmlns='urn:xmpp:call-invites:0' id='c'/></message>")
			w.wantPushed(`"group":true,"rings":true`)
		},
		"push.rooms includes anonymous members-only rooms": func(w alertWorld) {
			w.createRoom("membersonly", "1", "whois", "moderators")
			w.post("one", "")
			w.wantPushed()
			w.wantApp("one")
		},
		"reply": func(w alertWorld) {
			w.createRoom()
			w.post("one", "<reply xmlns='urn:xmpp:reply:0' to='carol@example.com' id='x'/>")
			w.wantBoth(0)
			w.post("two", "<reply xmlns='urn:xmpp:reply:0' to='alice@example.com' id='x'/>")
			w.wantBoth(0, "two")
		},
		"stored level and push.rooms": func(w alertWorld) {
			w.createRoom()
			bookmark(w, "always")
			w.post("one", "")
			w.wantBoth(0, "one")
			for _, policy := range []string{"mentions", "none"} {
				w.step("set push.rooms " + policy)
				w.post(policy, "")
				w.wantPushed(policy)
				w.wantApp()
			}
			w.step("set push.rooms all")
			bookmark(w, "never")
			w.post("@alice", "")
			w.wantBoth(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAlerts(t, func(w alertWorld) {
				w.leaveDesk()
				play(w)
			})
		})
	}
}

func TestWebPushWithdrawal(t *testing.T) {
	withAlerts(t, func(w alertWorld) {
		w.leaveDesk()
		w.bob.write("for an older service worker")
		w.wantPushed("older")
		w.readChat()
		w.wantPushed()

		w.withdrawals = true
		w.subscribe(browserEndpoint, browserAuth)
		w.bob.write("one")
		first := w.newestID(aliceJID)
		w.bob.write("two")
		second := w.newestID(aliceJID)
		w.wantPushed(`"id":"`+first+`"`, `"id":"`+second+`"`)
		w.markRead(bobJID, aliceJID, first)
		w.wantPushed()
		w.step("home alice 1") // the node that has sent it withdraws it
		w.markRead(bobJID, aliceJID, second)
		w.wantPushed(`{"id":"` + second + `","kind":"read","jid":"bob@example.com"`)
		w.markRead(bobJID, aliceJID, second)
		w.wantPushed()
		for _, topic := range w.topics {
			if topic != w.topics[0] || len(topic) != 32 {
				t.Errorf("topics: %q", w.topics)
			}
		}
	})
}

func TestWebPushWithdrawsRetractedMessage(t *testing.T) {
	retraction := func(kind, to, id string) string {
		return "<message type='" + kind + "' to='" + to + "'><retract xmlns='urn:xmpp:message-retract:1' id='" + id + "'/><body>fallback</body></message>"
	}
	withAlerts(t, func(w alertWorld) {
		w.leaveDesk()
		w.withdrawals = true
		w.subscribe(browserEndpoint, browserAuth)
		for _, id := range []string{"m1", "m2"} {
			w.bob.send("<message type='chat' id='" + id + "' to='alice@example.com'><body>salary " + id + "</body></message>")
			w.wantPushed("salary " + id)
		}
		w.bob.send(retraction("chat", aliceJID, "m1"))
		w.wantPushed()
		w.bob.send(retraction("chat", aliceJID, "m2"))
		w.wantPushed(`"deleted":true`)

		w.createRoom()
		w.step("wait 10s")
		w.post("@alice salary", "")
		id := w.newestID(holdRoom)
		w.wantPushed("salary")
		w.bob.send(retraction("groupchat", holdRoom, id))
		w.wantPushed(`{"id":"` + id + `","kind":"read"`)
	})
}
