package scenarios_test

import "testing"

func TestPEPItemsStayOnTheirSide(t *testing.T) {
	inHospital(t, func(h hospital) {
		const blog = "urn:xmpp:microblog:0"
		profile := []string{"urn:xmpp:avatar:data", "http://jabber.org/protocol/nick", "urn:xmpp:vcard4", "urn:xmpp:omemo:2:devices"}
		const request = "<iq type='%s' id='p' to='alice@example.com'><pubsub xmlns='http://jabber.org/protocol/pubsub'>%s</pubsub></iq>"
		publish := func(node, text string) {
			item := "<publish node='" + node + "'><item id='" + text + "'><note xmlns='urn:test'>" + text + "</note></item></publish>"
			h.want(h.send("alice", request, "set", item), `type='result'`)
		}
		read := func(reader, node string) string { return h.send(reader, request, "get", "<items node='"+node+"'/>") }

		h.steps("befriend alice bob", "befriend alice dave")
		h.must(joinsWallGroup("a", "alice"))
		h.must(joinsWallGroup("a", "carol"))
		h.must(joinsWallGroup("b", "bob"))
		h.must(wallBetween(wallGroup("a"), wallGroup("b")))
		h.steps("wait 1m")
		publish(blog, "merger")
		for _, node := range profile {
			publish(node, "herself")
		}

		h.steps("wait 1m")
		h.must(leavesWallGroup("a", "alice"))
		h.must(joinsWallGroup("b", "alice"))
		h.steps("wait 1m", "forget", "wants bob/pad "+blog)
		h.want(h.got("bob"), `!merger`)
		h.want(read("bob", blog), `type='result'`, `!merger`)
		h.want(h.send("bob", request, "get", "<items node='"+blog+"'><item id='merger'/></items>"), `!<note`)
		h.want(h.send("bob", "<iq type='get' id='d' to='alice@example.com'><query xmlns='http://jabber.org/protocol/disco#items' node='%s'/></iq>", blog), `!merger`)
		h.want(read("alice", blog), `merger`)
		h.want(read("dave", blog), `merger`)
		for _, node := range profile {
			h.want(read("bob", node), `herself`)
		}

		publish(blog, "lunch")
		h.want(h.got("bob"), `lunch`)
		h.want(read("bob", blog), `lunch`, `!merger`)
	})
}
