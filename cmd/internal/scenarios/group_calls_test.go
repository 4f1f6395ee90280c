package scenarios_test

import (
	"fmt"
	"strings"
	"testing"

	"muster/internal/jid"
)

const muji = "<muji xmlns='urn:xmpp:jingle:muji:0'/>"

// inCall sends a client's presence to a room, with or without the call.
func inCall(w *jingleWorld, room jid.JID, name string, joined bool) {
	nick, _, _ := strings.Cut(name, "/")
	w.client(name).send(fmt.Sprintf("<presence to='%s/%s'>%s</presence>", room, nick, map[bool]string{true: muji}[joined]))
}

func withGroupCall(t *testing.T, name string, play func(w *jingleWorld, room jid.JID)) {
	withJingle(t, name, func(w *jingleWorld) {
		room := roomAt(w.t, w.world, 3)
		enter(w.world, room, "alice/x", "bob/x", "bob/pad", "carol/x")
		w.step("forget")
		play(w, room)
	})
}

func (w *jingleWorld) configureRoom(room jid.JID, option, value string) {
	w.alice.request(room.String(), "set", "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_"+
		option+"'><value>"+value+"</value></field></x></query>")
}

func TestGroupCall(t *testing.T) {
	offer := func(room jid.JID, to string) string {
		return jingleIQ(to, "session-initiate", audioContent+"<muji xmlns='urn:xmpp:jingle:muji:0' room='"+room.String()+"'/>")
	}

	withGroupCall(t, "the room shows the device that is in the call", func(w *jingleWorld, room jid.JID) {
		inCall(w, room, "bob/pad", true)
		w.wantGot(w.alice, `<muji.*jid="bob@example.com/pad"`)
		w.bob.send("<presence to='" + room.String() + "/bob'><show>away</show></presence>")
		w.wantGot(w.alice, `<muji.*jid="bob@example.com/pad"`)

		inCall(w, room, "bob/x", true)
		w.wantGot(w.alice, `<muji.*jid="bob@example.com/x"`)
		inCall(w, room, "bob/x", false)
		w.wantGot(w.alice, `^<presence[^>]*><occupant-id`)
	})
	withGroupCall(t, "the ninth is refused, and stays in the room", func(w *jingleWorld, room jid.JID) {
		for i := range 8 {
			name := fmt.Sprint("guest", i)
			w.steps("users "+name, "online "+name+"/x 1")
			w.client(name + "/x").send(fmt.Sprintf("<presence to='%s/%s'><x xmlns='http://jabber.org/protocol/muc'/>%s</presence>", room, name, muji))
		}
		w.step("forget")
		inCall(w, room, "bob/x", true)
		w.wantGot(w.bob, `type="error".*policy-violation.*8 participants`)
		w.wantGot(w.alice, "^$")
		say(w.world, "bob/x", room, "still here")
		w.wantGot(w.alice, "still here")

		inCall(w, room, "guest0/x", false)
		inCall(w, room, "bob/x", true)
		w.wantGot(w.alice, `/bob"[^>]*><muji`)
	})
	withGroupCall(t, "policy and voice", func(w *jingleWorld, room jid.JID) {
		w.step("set calls.enabled false")
		inCall(w, room, "bob/x", true)
		w.wantGot(w.bob, "not-allowed.*disabled by the administrator")

		w.step("set calls.enabled true")
		w.alice.request(room.String(), "set", "<query xmlns='http://jabber.org/protocol/muc#admin'><item nick='bob' role='visitor'/></query>")
		inCall(w, room, "bob/x", true)
		w.wantGot(w.bob, "forbidden.*no voice")
	})
	withGroupCall(t, "a large room broadcasts the participants", func(w *jingleWorld, room jid.JID) {
		w.steps("set rooms.presence_threshold 1", "wait 2s", "forget")
		inCall(w, room, "bob/x", true)
		w.wantGot(w.client("carol/x"), `/bob"[^>]*><muji`)
		inCall(w, room, "bob/x", false)
		w.wantGot(w.client("carol/x"), `type="unavailable"`)
	})
	withGroupCall(t, "do-not-disturb stops calls, but not later participants", func(w *jingleWorld, room jid.JID) {
		w.pad.send("<presence><show>dnd</show></presence>")
		inCall(w, room, "bob/x", true)
		inCall(w, room, "alice/x", true)
		w.step("forget")
		w.alice.send(offer(room, calleeJID))
		w.wantGot(w.bob, "session-initiate")

		inCall(w, room, "bob/x", false)
		w.step("forget")
		w.alice.send(strings.Replace(offer(room, calleeJID), "sid='s'", "sid='t'", 1))
		w.wantGot(w.alice, "session-terminate.*busy")
	})
	withGroupCall(t, "an anonymous room without private messages relays and records a pair", func(w *jingleWorld, room jid.JID) {
		w.configureRoom(room, "whois", "moderators")
		w.configureRoom(room, "allowpm", "none")
		alice, bob := room.String()+"/alice", room.String()+"/bob"
		inCall(w, room, "bob/pad", true)
		w.alice.send(offer(room, bob))
		w.wantGot(w.alice, "forbidden")

		inCall(w, room, "alice/x", true)
		w.alice.send(offer(room, bob))
		w.wantGot(w.pad, "session-initiate")
		w.pad.send(jingleIQ(alice, "session-accept", audioContent))
		w.wantOnPhone("alice", "bob")
		w.pad.send(jingleIQ(alice, "session-terminate", ""))
		w.wantCalls("alice>bob.*answered")
	})
	withGroupCall(t, "the record has who joined", func(w *jingleWorld, room jid.JID) {
		w.bob.send("<message type='groupchat' to='" + room.String() + "'><accept xmlns='urn:xmpp:call-invites:0' id='c'/><store xmlns='urn:xmpp:hints'/></message>")
		var found struct{ Records []map[string]any }
		w.mustOfficer("search", map[string]any{"participant": at("bob")}, &found)
		wantIn(w.t, fmt.Sprint(found), `Call signaling: accept`)
	})
	withJingle(t, "the call outlives the room's node", func(w *jingleWorld) {
		room := roomAt(w.t, w.world, 3)
		enter(w.world, room, "alice/x", "bob/pad")
		inCall(w, room, "bob/pad", true)
		w.steps("wait 2s", "kill 3", "wait 10s", "forget")
		w.client("carol/x").send("<presence to='" + room.String() + "/carol'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		w.wantGot(w.client("carol/x"), `/bob"[^>]*><muji`)
	})
}
