package message

import (
	"fmt"
	"testing"
	"time"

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

func TestTraceBeginsWithAcceptance(t *testing.T) {
	var steps []tracing.TraceStep
	for i, what := range []string{tracing.Delivered, tracing.Accepted, tracing.Confirmed, tracing.Accepted} {
		steps = withStep(steps, tracing.TraceStep{What: what, At: time.Unix(int64(i), 0)})
	}

	var got string
	for _, s := range steps {
		got += fmt.Sprintf("%d %s; ", s.At.Unix(), s.What)
	}
	if want := "0 accepted; 0 delivered; 2 confirmed; 3 accepted; "; got != want {
		t.Errorf("the steps are %q, want %q", got, want)
	}
}
