package push

import (
	"testing"

	"muster/feature/messaging/mention"
	"muster/internal/jid"
	"muster/router/stanza"
)

func TestMentions(t *testing.T) {
	reference := func(uri string) string {
		return `<body>see this</body><reference xmlns='urn:xmpp:reference:0' type='mention' uri='` + uri + `'/>`
	}
	for inner, want := range map[string]bool{
		"<body>Alice: lunch?</body>":                            true,
		"<body>lunch, @alice</body>":                            true,
		"<body>ask Ali Lee.</body>":                             true,
		"<body>malice and alices, chalice</body>":               false,
		"<body>malice, alice</body>":                            true,
		"<body>Ölice</body>":                                    false,
		"<subject>alice</subject>":                              false,
		reference("xmpp:alice@example.com"):                     true,
		reference("xmpp:talk@conference.example.com/Ali%20Lee"): true,
		reference("xmpp:talk@conference.example.com/Bob"):       false,
		reference("xmpp:bob@example.com?message"):               false,
		reference("%zz"):                                        false,
	} {
		p, err := stanza.ParsePacket([]byte(`<message type='groupchat' from='talk@conference.example.com/Bob' to='talk@conference.example.com'>` + inner + `</message>`))
		if err != nil {
			t.Fatal(err)
		}
		if got := mentions(nil, mention.Parse(p, nil), jid.MustParse("alice@example.com"), "Ali Lee", "", "alice"); got != want {
			t.Errorf("%s mentions alice: %v", inner, got)
		}
	}
}
