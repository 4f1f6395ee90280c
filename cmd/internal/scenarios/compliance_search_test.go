package scenarios_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/feature/compliance"
	record "muster/feature/records/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
)

func TestParticipantSearchIncludesReceivedRoomMessages(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		for _, name := range []string{"bob", "carol", "dave"} {
			w.addUser(name, false)
			w.login(name + "/x")
		}
		w.login("alice/x")
		w.startRecording(false)
		room := roomAt(t, w, 3)
		enter(w, room, "alice/x", "bob/x") // before recording begins
		w.startRecording(true)
		speak := func(text string) {
			time.Sleep(2 * time.Second)
			say(w, "alice/x", room, text)
			time.Sleep(2 * time.Second)
		}
		join := func(name, history string) {
			w.clients[name+"/x"].send("<presence to='" + room.String() + "/" + name + "'><x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='" + history + "'/></x></presence>")
		}
		received := func(name string, want ...string) {
			t.Helper()
			w.wantFound(map[string]any{"participant": name, "types": []string{"groupchat"}}, want...)
		}
		speak("one")
		speak("two")
		join("carol", "1")
		join("dave", "0")
		w.clients["bob/x"].send("<presence type='unavailable' to='" + room.String() + "/bob'/>")
		speak("three")
		received("bob", "two", "one")
		received("carol", "three", "two")
		received("dave", "three")
		w.clients["dave/x"].send("<iq type='set' id='q' to='" + room.String() + "'><query xmlns='urn:xmpp:mam:2'/></iq>")
		received("dave", "three", "two", "one")

		w.must(user.RenameEntry("carol@example.com", "c.smith@example.com"))
		w.settle()
		speak("four")
		chatTo(w.login("c.smith/x"), "pat@partner.example", "renamed")
		for _, name := range []string{"carol", "c.smith"} {
			w.wantFound(map[string]any{"participant": name, "types": []string{"chat", "groupchat"}}, "renamed", "three", "two")
		}
		w.wantFound(map[string]any{"domain": "partner.example"}, "renamed")

		off := time.Now()
		w.startRecording(false)
		time.Sleep(time.Minute)
		w.startRecording(true)
		time.Sleep(time.Minute)
		found := w.wantFound(map[string]any{"since": off.Add(10 * time.Second).Format(time.RFC3339)})
		if stored := record.Gaps(w.machine, record.RecordingOff); len(found.Gaps) != 1 || !strings.HasPrefix(found.Text, "Incomplete") || len(stored) != 2 {
			t.Errorf("found %+v, stored %v", found, stored)
		}
	})
}

func TestParticipantSearchOutlivesTheJoinRecord(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.addUser("bob", false)
		w.addUser("carol", false)
		w.login("alice/x")
		w.login("bob/x")
		w.startRecording(true)
		room := roomAt(t, w, 3)
		enter(w, room, "alice/x", "bob/x")
		var joins []uint64
		record.Each(w.living().messages, 0, func(r *record.Record) bool {
			joins = append(joins, r.Number)
			return true
		})
		if _, err := (keeper{w}).Propose(context.Background(), record.ExpireEntry(joins)); err != nil || len(joins) == 0 {
			t.Fatal(joins, err)
		}
		say(w, "alice/x", room, "late")
		w.wantFound(map[string]any{"participant": "bob"}, "late")
		w.wantFound(map[string]any{"participant": "alice", "with": "bob"}, "late")
		w.wantFound(map[string]any{"participant": "carol"})
	})
}

// separate puts a wall between alice on one side, and bob and the federated partner on the other.
func (w *world) separate() { w.separateFromBob(aliceJID) }

func (w *world) separateFromBob(user string) {
	for _, call := range []struct {
		op string
		in map[string]any
	}{
		{"wall.add-members", map[string]any{"group": "a", "users": []string{user}}},
		{"wall.add-members", map[string]any{"group": "b", "users": []string{"bob@example.com", "pat@partner.example"}}},
		{"wall.set", map[string]any{"name": "deal", "side_a": []string{"group:a"}, "side_b": []string{"group:b"}}},
	} {
		if err := w.living().router.Executor().Call(asOfficer("olga@"+domain), call.op, call.in, nil); err != nil {
			w.t.Fatal(err)
		}
	}
	w.settle()
}

func TestStoppedAttemptsAreRecorded(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.addUser("bob", false)
		w.addUser("carol", false)
		alice, bob, carol := w.loginAt(2, "alice/x"), w.login("bob/x"), w.login("carol/x")
		room := roomAt(t, w, 3)
		enter(w, room, "alice/x")
		w.startRecording(true)
		w.separate()
		w.wantRecorded(func() {
			chatTo(alice, "bob@example.com", "one")
			alice.send("<message type='chat' to='bob@example.com'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>")
			alice.send("<iq type='get' id='v' to='bob@example.com'><vCard xmlns='vcard-temp'/></iq>")
			bob.send("<presence type='subscribe' to='alice@example.com'><status>two</status></presence>")
			w.fromPartner("<message type='chat' id='1' from='pat@partner.example/x' to='alice@example.com'><body>three</body></message>")
			bob.send("<presence to='" + room.String() + "/bob'><x xmlns='http://jabber.org/protocol/muc'><password>sesame</password></x></presence>")
			alice.send("<message to='" + room.String() + "'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='bob@example.com'><reason>four</reason></invite></x></message>")
		}, "stopped-wall alice>bob one", "stopped-wall bob>alice two", "stopped-wall pat>alice three", "stopped-wall bob>room", "stopped-wall alice>bob four")
		w.filter.on.Store(true)
		w.wantRecorded(func() { chatTo(carol, "bob@example.com", "secret") }, "stopped-policy carol>bob secret")
		w.wantFound(map[string]any{"participant": "carol", "types": []string{"stopped"}}, "secret")
		var audit complianceapi.AuditList
		w.mustOfficer("audit", nil, &audit)
		if !slices.ContainsFunc(audit.Entries, func(e complianceapi.AuditLine) bool { return e.Operation == "wall.set" }) {
			t.Errorf("officers do not see the wall: %+v", audit.Entries)
		}
	})
}

func TestPubsubObeysWallsAndIsRecorded(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.addUser("bob", false)
		w.addUser("carol", false)
		alice, bob, carol := w.loginAt(2, "alice/x"), w.login("bob/x"), w.login("carol/x")
		w.startRecording(true)
		const service = "pubsub.example.com"
		ask := func(c *client, typ, to, request string) {
			c.send("<iq type='" + typ + "' id='p' to='" + to + "'><pubsub xmlns='http://jabber.org/protocol/pubsub'>" + request + "</pubsub></iq>")
		}
		publish := func(c *client, to, node, text string) {
			ask(c, "set", to, "<publish node='"+node+"'><item id='"+text+"'><note xmlns='urn:test'>"+text+"</note></item></publish>")
		}
		sees := func(c *client, text string) (seen bool) {
			for _, p := range c.take() {
				seen = seen || strings.Contains(string(p.Inner), text)
			}
			return seen
		}
		const open = "<configure><x xmlns='jabber:x:data' type='submit'><field var='pubsub#access_model'><value>open</value></field>" +
			"<field var='pubsub#publish_model'><value>open</value></field><field var='pubsub#max_items'><value>9</value></field></x></configure>"
		nodes := []struct {
			owner    *client
			to, name string
		}{{alice, service, "hers"}, {carol, service, "neutral"}, {carol, "carol@example.com", "pep"}}
		for _, c := range []*client{bob, carol} {
			c.send("<presence/>")
		}
		for _, n := range nodes {
			ask(n.owner, "set", n.to, "<create node='"+n.name+"'/>"+open)
			ask(bob, "set", n.to, "<subscribe node='"+n.name+"' jid='bob@example.com'/>")
			ask(carol, "set", n.to, "<subscribe node='"+n.name+"' jid='carol@example.com'/>")
			if publish(alice, n.to, n.name, "earlier"); !sees(bob, "earlier") {
				t.Fatalf("%s: no notification without a wall", n.name)
			}
		}
		if got := w.recorded(0); !slices.Equal(got, slices.Repeat([]string{"publish alice>pubsub.example.com earlier"}, 2)) {
			t.Errorf("by default, recorded %q", got)
		}
		w.separate()
		for _, n := range nodes {
			publish(alice, n.to, n.name, "offer")
			ask(bob, "get", n.to, "<items node='"+n.name+"'/>")
			ask(bob, "get", n.to, "<items node='"+n.name+"'><item id='offer'/></items>")
			ask(bob, "set", n.to, "<unsubscribe node='"+n.name+"' jid='bob@example.com'/>")
			ask(bob, "set", n.to, "<subscribe node='"+n.name+"' jid='bob@example.com'/>")
			bob.send("<iq type='get' id='d' to='" + n.to + "'><query xmlns='http://jabber.org/protocol/disco#items' node='" + n.name + "'/></iq>")
			if across, neutral := sees(bob, "offer"), sees(carol, "offer"); across || !neutral {
				t.Errorf("%s: seen across the wall: %v, by a neutral user: %v", n.name, across, neutral)
			}
			if publish(carol, n.to, n.name, "lunch"); sees(bob, "lunch") != (n.owner == carol) {
				t.Errorf("%s: a neutral user's item must cross on that user's nodes only", n.name)
			}
		}
		w.wantRecorded(func() { publish(bob, service, "hers", "reply") }, "stopped-wall bob>pubsub.example.com reply")
		w.must(config.SetEntry("compliance.published_items", "all", 0))
		w.settle()
		w.wantRecorded(func() {
			publish(alice, "alice@example.com", "mood", "happy")
			publish(alice, "alice@example.com", "urn:xmpp:bookmarks:1", "private")
		}, "publish alice>alice happy")
	})
}

func TestStoppedSIPMessageIsRecorded(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	o.startRecording(true)
	o.separate()
	o.wantRecorded(func() {
		if got := o.phone(1).ask("MESSAGE sip:bob@example.com", []string{"Content-Type: text/plain"}, "by SIP").status(); got != "403 Forbidden" {
			t.Errorf("MESSAGE across the wall: %s", got)
		}
	}, "stopped-wall alice>bob by SIP")
}

func TestLostRecordIsAGap(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.startRecording(true)
		time.Sleep(time.Second)
		since := map[string]any{"since": time.Now().Format(time.RFC3339Nano)}
		for _, f := range w.living().features {
			if f, ok := f.(*compliance.Feature); ok {
				f.Recorder().Lose(&record.Record{Type: record.Join}, context.DeadlineExceeded)
			}
		}
		time.Sleep(time.Second)
		if found := w.wantFound(since); len(found.Gaps) != 1 || found.Gaps[0].Kind != string(record.RecordingFailed) {
			t.Errorf("found %+v", found)
		}
	})
}
