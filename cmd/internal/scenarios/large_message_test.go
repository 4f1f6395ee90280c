package scenarios_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"muster/router/stanza"
)

// TestLargeMessage: a message that grows to several times the stream limit when escaped arrives on every path.
func TestLargeMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		defer w.close()
		for _, name := range []string{"alice", "bob", "carol"} {
			w.addUser(name, false)
		}
		const room = "lobby@conference.example.com"
		body := "<body><![CDATA[" + strings.Repeat("&", 150_000) + "]]></body>"
		want := func(c *client, path string) {
			t.Helper()
			n := 0
			for _, p := range c.take() {
				if p.Kind == stanza.KindMessage && strings.Count(string(p.Inner), "&amp;") == 150_000 {
					n++
				}
			}
			if n != 1 {
				t.Errorf("%s: %d copies arrived", path, n)
			}
		}
		alice, laptop, bob := w.loginAt(1, "alice/desk"), w.loginAt(2, "alice/laptop"), w.loginAt(2, "bob/pad")
		for _, c := range []*client{alice, laptop, bob} {
			c.send("<presence/>")
		}
		laptop.send("<iq type='set' id='c'><enable xmlns='urn:xmpp:carbons:2'/></iq>")
		alice.send("<message type='chat' id='1' to='bob@example.com'>" + body + "</message>")
		want(bob, "chat")
		want(laptop, "carbon")
		bob.send("<iq type='set' id='m'><query xmlns='urn:xmpp:mam:2'/></iq>")
		want(bob, "archive")

		alice.send("<message type='chat' id='2' to='carol@example.com'>" + body + "</message>")
		carol := w.loginAt(2, "carol/pad")
		carol.send("<presence/>")
		want(carol, "offline")

		alice.send("<presence to='" + room + "/alice'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		alice.send("<iq type='set' id='o' to='" + room + "'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>")
		bob.send("<presence to='" + room + "/bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
		alice.send("<message type='groupchat' id='3' to='" + room + "'>" + body + "</message>")
		want(bob, "room")
		bob.send("<iq type='set' id='r' to='" + room + "'><query xmlns='urn:xmpp:mam:2'/></iq>")
		want(bob, "room archive")
	})
}
