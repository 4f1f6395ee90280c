package state_test

import (
	"testing"

	"muster/feature/messaging/message/state"
	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
)

func TestRenameTags(t *testing.T) {
	const occupant = `<occupant-id xmlns="urn:xmpp:occupant-id:0" id="old"/>`
	for name, c := range map[string]struct {
		version               log.ClusterVersion
		from, to, inner, want string
	}{
		"sent":      {6, "a@x", "c@x", "", "new"},
		"version 5": {5, "a@x", "c@x", "", ""},
		"received":  {6, "c@x", "a@x", "", ""},
		"note":      {6, "a@x", "a@x", "", "new"},
		"room":      {6, "a@x", "c@conference.x", "", ""},
		"tagged":    {6, "a@x", "c@x", occupant, "old"},
		"nested":    {6, "a@x", "c@x", `<x xmlns="y">` + occupant + `</x>`, "new"},
	} {
		r := fsmtest.NewMessage(t, state.Module(), state.PastModule(), cluster.MessageModule())
		r.Must(cluster.MessageVersionEntry(c.version))
		xml := []byte(`<message from="` + c.from + `" to="` + c.to + `"><body>text</body>` + c.inner + `</message>`)
		past := state.Past{Owner: "a@x", Other: c.from, ID: "imported", Time: fsmtest.Start, XML: xml}
		if past.Sent = c.from == "a@x"; past.Sent {
			past.Other = c.to
		}
		r.Must(state.PutEntry(state.Put{From: c.from, To: c.to, XML: xml, SenderID: 1, RecipientID: 2, KeepSent: true, KeepReceived: true}))
		r.Must(state.PastEntry(past))
		r.Must(log.New(log.MessageRename, &messagepb.Rename{From: "a@x", To: "b@x", Owner: "a@x", Tag: "new", TagDomains: []string{"x"}}))
		page, err := state.Read(r.M, state.Query{Owner: "b@x", Max: 10})
		if err != nil || len(page.Messages) != 2 {
			t.Fatalf("%s: %d messages, %v", name, len(page.Messages), err)
		}
		for _, m := range page.Messages {
			if state.TagOf(m.XML) != c.want {
				t.Errorf("%s: %s, want the tag %q", name, m.XML, c.want)
			}
		}
	}
}
