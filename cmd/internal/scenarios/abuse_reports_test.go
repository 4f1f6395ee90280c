package scenarios_test

import (
	"strings"
	"testing"

	"muster/feature/compliance/abuse"
	"muster/router/stanza"
)

// reported returns what administrators see.
func (w *world) reported() []abuse.Line {
	w.t.Helper()
	for _, o := range w.router.Executor().All() {
		if o.Name == "report.list" {
			out, err := w.router.Do(w.t.Context(), o, &abuse.Filter{})
			if err != nil {
				w.t.Fatal(err)
			}
			return out.(*abuse.Reports).Reports
		}
	}
	w.t.Fatal("there is no report.list")
	return nil
}

// TestReports: who blocks somebody can say why, and administrators read it with the messages that are named, and no others.
func TestReports(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, name := range []string{"alice", "bob", "carol"} {
			w.addUser(name, false)
		}
		alice, bob, carol := w.login("alice/phone"), w.login("bob/pad"), w.login("carol/web")
		alice.send("<presence/>")
		var ids []string
		for _, from := range []*client{bob, bob, carol} {
			alice.take()
			from.write("buy this")
			for _, p := range alice.take() {
				if ch, ok := p.Child(stanza.NSStanzaID, "stanza-id"); ok && p.Kind == stanza.KindMessage {
					ids = append(ids, "<stanza-id xmlns='urn:xmpp:sid:0' by='alice@example.com' id='"+p.Element(ch).Attr("id")+"'/>")
				}
			}
		}
		if len(ids) != 3 {
			t.Fatalf("%d messages", len(ids))
		}
		block := func(inside string) *stanza.Packet {
			return alice.request("", "set", "<block xmlns='urn:xmpp:blocking'><item jid='bob@example.com'>"+inside+"</item></block>")
		}
		if p := block("<report xmlns='urn:xmpp:reporting:1'/>"); p.Type != stanza.TypeError {
			t.Error("a report without a reason was taken")
		}
		// the first message was bob's; the last was not, and whoever reports bob shows nothing of carol
		if p := block("<report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'><text>every day</text>" + ids[0] + ids[2] + "</report>"); p.Type != stanza.TypeResult {
			t.Errorf("refused: %s", p.AppendTo(nil))
		}
		w.settle()
		all := w.reported()
		if len(all) != 1 || all[0].Reported != "bob@example.com" || all[0].By != "alice@example.com" || all[0].Reason != "spam" || all[0].Text != "every day" ||
			strings.Join(all[0].Messages, "|") != "buy this" {
			t.Fatalf("administrators see %+v", all)
		}
		w.do("report.close", []string{"by=alice@example.com", "reported=bob@example.com"})
		if all := w.reported(); len(all) != 0 {
			t.Errorf("after it was dealt with: %+v", all)
		}
	})
}
