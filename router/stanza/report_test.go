package stanza

import "testing"

func TestIsReport(t *testing.T) {
	const (
		receipt = `<received xmlns='urn:xmpp:receipts' id='1'/>`
		marker  = `<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>`
	)
	publish := func(node string) string {
		return `<iq type='set' id='1'><pubsub xmlns='` + NSPubSub + `'><publish node='` + node + `'><item/></publish></pubsub></iq>`
	}

	for xml, want := range map[string]bool{
		`<message>` + receipt + `</message>`:                                                     true,
		`<message type='chat'>` + marker + `<store xmlns='urn:xmpp:hints'/></message>`:           true,
		`<message>` + marker + `<displayed xmlns='urn:xmpp:mds:displayed:0'/></message>`:         true,
		`<message type='chat'><body>hi</body>` + receipt + `</message>`:                          false,
		`<message><encrypted xmlns='urn:xmpp:omemo:2'/>` + marker + `</message>`:                 false,
		`<message type='groupchat'>` + marker + `</message>`:                                     false,
		`<message type='error'>` + receipt + `</message>`:                                        false,
		`<message><markable xmlns='urn:xmpp:chat-markers:0'/></message>`:                         false,
		`<message type='chat'><active xmlns='http://jabber.org/protocol/chatstates'/></message>`: false,
		publish(NSDisplayed):            true,
		publish("urn:xmpp:bookmarks:1"): false,
	} {
		p, err := ParsePacket([]byte(xml))
		if err != nil {
			t.Fatal(err)
		}
		if p.IsReport() != want {
			t.Errorf("IsReport of %s is not %v", xml, want)
		}
	}
}
