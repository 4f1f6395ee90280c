package scenarios_test

import (
	"testing"

	"muster/router/stanza"
)

// TestExternalOccupantIsMarked: a semi-anonymous room hides who a federated occupant is, but not that it is one.
func TestExternalOccupantIsMarked(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		const room, join = "talk@conference.example.com", "<x xmlns='http://jabber.org/protocol/muc'/></presence>"
		w.step("set rooms.anonymous true")
		w.addUser("bob", false)
		bob := w.login("bob/desk")
		bob.send("<presence to='" + room + "/Bob'>" + join)
		bob.request(room, "set", "<query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query>")
		bob.send("<message to='" + room + "'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='eve@partner.example'/></x></message>")
		w.fromPartner("<presence from='eve@partner.example/pc' to='" + room + "/Eve'>" + join)
		w.fromPartner("<message type='groupchat' from='eve@partner.example/pc' to='" + room + "'><body>hello</body></message>")
		bob.send("<message type='groupchat' to='" + room + "'><body>welcome</body></message>")
		messages := 0
		for _, p := range bob.take() {
			if p.Has(stanza.NSClient, "body") {
				messages++
			}
			if p.Has("urn:muster:external:0", "external") != (p.From.Resource == "Eve") {
				t.Errorf("wrong mark in %s", p.AppendTo(nil))
			}
		}
		if messages != 2 {
			t.Errorf("bob received %d messages", messages)
		}
	})
}
