package message

import (
	"testing"

	"muster/internal/model/tracing"
	"muster/router/stanza"
)

func TestTraceTellsReportsFromMessages(t *testing.T) {
	for content, want := range map[string]tracing.Kind{
		"<body>hello</body><request xmlns='urn:xmpp:receipts'/>":         "",
		"<body>hello</body><received xmlns='urn:xmpp:receipts' id='1'/>": "",
		"<received xmlns='urn:xmpp:receipts' id='1'/>":                   tracing.Receipt,
		"<received xmlns='urn:xmpp:chat-markers:0' id='1'/>":             tracing.Receipt,
		"<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>":            tracing.ReadMarker,
	} {
		p, err := stanza.ParsePacket([]byte("<message xmlns='jabber:client' type='chat' to='bob@example.com'>" + content + "</message>"))
		if err != nil {
			t.Fatal(err)
		}
		if got := kindOf(p); got != want {
			t.Errorf("%s is %q, want %q", content, got, want)
		}
	}
}
