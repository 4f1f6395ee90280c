package node

import (
	"fmt"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	messagestate "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/internal/testutil/slow"
	"muster/log"
)

// TestNodeBuildsSearchIndex: new messages start the indexing, and one MAM page then reaches a message far back.
func TestNodeBuildsSearchIndex(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testNodeBuildsSearchIndex)
}

func testNodeBuildsSearchIndex(t *testing.T) {
	l := newLab(t, "local")
	const from, to = "pat@partner.test", "lea@x.test"
	text := "Zeppelin"
	for range 60 {
		entries := make([]*log.Entry, 100)
		for i := range entries {
			xml := fmt.Appendf(nil, `<message from="%s" to="%s" type="chat"><body>%s</body></message>`, from, to, text)
			record := compliance.Attachment(compliance.Record{Type: compliance.Chat, From: from, To: to})
			entries[i] = messagestate.PutEntry(messagestate.Put{From: from, To: to, XML: xml, KeepReceived: true, Record: record})
			text = "lunch"
		}
		_, err := l.messages.Propose(t.Context(), entries...)
		l.check(err)
	}

	indexed := func() bool {
		view, err := l.messageMachine.View()
		l.check(err)
		defer view.Close()
		return len(compliance.SearchIndex(view).Segments()) > 0
	}
	l.await("no index is built", indexed)

	conf := l.o.Config
	l.Kill()
	l.restart(conf)
	if !indexed() {
		t.Error("a restart has discarded the index")
	}

	page := l.session("desk").iq("type='set'", `<query xmlns='urn:xmpp:mam:2'><x xmlns='jabber:x:data' type='submit'>`+
		`<field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field><field var='{urn:xmpp:fulltext:0}fulltext'><value>eppel</value></field></x>`+
		`<set xmlns='http://jabber.org/protocol/rsm'><before/></set></query>`)
	l.contains("the archive's page", strings.ReplaceAll(page, `'`, `"`), "Zeppelin", `complete="true"`)
	l.contains("the record", l.admin("POST", "/operations/compliance.search", `{"text":"EPPEL"}`), "Zeppelin")
}
