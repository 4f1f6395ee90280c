package scenarios_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/fsm/user"
	"muster/router"
)

// withForwarders runs a test in which a wall separates ann, amy and abe from bob. nina and ned are outside it.
func withForwarders(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		for _, name := range []string{"ann", "amy", "abe", "bob", "nina", "ned"} {
			w.addUser(name, false)
			w.login(name + "/x").send("<presence/>")
		}

		for name, side := range map[string]string{"ann": "a", "amy": "a", "abe": "a", "bob": "b"} {
			w.do("wall.add-members", []string{"group=" + side, "users=" + at(name)})
		}
		w.do("wall.set", []string{"name=deal", "side_a=group:a", "side_b=group:b"})
		w.settle()
		test(w)
	})
}

func forwardedMessage(kind, to, author string) string {
	return "<message type='" + kind + "' id='f' to='" + to + "'><body>the deal</body>" +
		"<original xmlns='urn:muster:forward:0' from='" + author + "' stamp='" + time.Now().Format(time.RFC3339) + "'/></message>"
}

// receivedXML returns the stanzas that a user's client has received since the last call.
func (w *world) receivedXML(name string) string {
	w.settle()

	var all []byte
	for _, p := range w.client(name + "/x").take() {
		all = p.AppendTo(all)
	}
	return string(all)
}

func (w *world) wantForward(sender, reader, message string, allowed bool) {
	w.t.Helper()
	w.client(sender + "/x").send(message)

	refused := strings.Contains(w.receivedXML(sender), router.WallText)
	arrived := strings.Contains(w.receivedXML(reader), "the deal")
	if refused == allowed || arrived != allowed {
		w.t.Errorf("%s sent %s: refused %v, arrived %v", sender, message, refused, arrived)
	}
}

func TestForwardToUserObeysWalls(t *testing.T) {
	withForwarders(t, func(w *world) {
		for _, c := range []struct {
			sender, reader, author string
			allowed                bool
		}{
			{"nina", "bob", at("ann"), false},
			{"nina", "bob", "ANN@example.com/x", false},
			{"nina", "amy", at("ann"), true},
			{"nina", "ned", at("ann"), true},
			{"nina", "bob", at("ned"), true},
			{"nina", "bob", "", false},
			{"nina", "ned", "", true},
			{"abe", "amy", "", true},
		} {
			w.wantForward(c.sender, c.reader, forwardedMessage("chat", at(c.reader), c.author), c.allowed)
		}

		toBob, toAmy := forwardedMessage("chat", at("bob"), at("ann")), forwardedMessage("chat", at("amy"), at("ann"))
		time.Sleep(time.Minute)
		w.must(user.RenameEntry(at("ann"), at("anna")))
		w.settle()
		w.wantForward("nina", "bob", toBob, false)
		w.wantForward("nina", "amy", toAmy, true)
	})
}

func TestForwardToRoomObeysWalls(t *testing.T) {
	withForwarders(t, func(w *world) {
		room := roomAt(t, w, 3)
		enter(w, room, "nina/x", "ned/x")
		say(w, "nina/x", room, "by nina")
		w.wantForward("nina", "ned", forwardedMessage("groupchat", room.String(), at("ann")), true)

		w.client("bob/x").send("<presence to='" + room.String() + "/bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		history := w.receivedXML("bob")
		w.client("bob/x").send("<iq type='set' id='q' to='" + room.String() + "'><query xmlns='urn:xmpp:mam:2'/></iq>")
		for _, seen := range []string{history, w.receivedXML("bob")} {
			if !strings.Contains(seen, "by nina") || strings.Contains(seen, "the deal") {
				t.Errorf("a later occupant from the other side reads %s", seen)
			}
		}

		w.wantForward("nina", "bob", forwardedMessage("groupchat", room.String(), at("ann")), false)
		w.wantForward("nina", "bob", forwardedMessage("chat", room.String()+"/bob", at("ann")), false)
		w.wantForward("nina", "bob", forwardedMessage("groupchat", room.String(), at("ned")), true)
	})
}

func TestForwardIsNotPushedAcrossWall(t *testing.T) {
	withWebPush(t, func(w *webPushWorld) {
		const room = "talk@conference.example.com"
		w.addUser("nina", false)
		nina := w.login("nina/x")
		w.separate()
		nina.send("<presence to='" + room + "/Nina'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		nina.request(room, "set", "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'>"+
			"<field var='muc#roomconfig_persistentroom'><value>1</value></field></x></query>")
		w.publishItem("urn:xmpp:bookmarks:1", room, "<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'><extensions>"+
			"<notify xmlns='urn:xmpp:notification-settings:1'><always/></notify></extensions></conference>")

		nina.send(forwardedMessage("groupchat", room, at("bob")))
		w.wantPushed()
		nina.send(forwardedMessage("groupchat", room, at("nina")))
		w.wantPushed("talk")
	})
}
