package wanted

import (
	"cmp"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"muster/feature/messaging/mention"
	"muster/internal/jid"
	"muster/router/stanza"
)

// TestExamples shares its table with the web chat's unit tests. The user is Ann Lee, in a web client.
func TestExamples(t *testing.T) {
	var examples []struct {
		Name, Conversation, Stored, Message string
		Mentioned, Wanted                   bool
	}
	data, err := os.ReadFile("testdata/examples.json")
	if err = cmp.Or(err, json.Unmarshal(data, &examples)); err != nil || len(examples) == 0 {
		t.Fatal("no examples:", err)
	}
	ann := mention.User{JID: jid.MustParse("alee@example.com"), Names: []string{"Ann Lee"}}
	for _, e := range examples {
		t.Run(e.Name, func(t *testing.T) {
			stored, badLevel := stanza.ParseElement([]byte("<extensions xmlns='urn:xmpp:bookmarks:1'>" + e.Stored + "</extensions>"))
			p, err := stanza.ParsePacket([]byte("<message type='groupchat' from='talk@conference.example.com/Ben'>" + e.Message + "</message>"))
			if err = cmp.Or(err, badLevel); err != nil {
				t.Fatal(err)
			}
			mentioned, wanted := false, Read(stored, Web) != Never
			if e.Conversation != "chat" {
				is := func(kind string) bool { return strings.Contains(e.Conversation, kind) }
				fallback := RoomDefault(is("members-only"), is("anonymous"), is("all-staff"))
				mentioned = ann.In(mention.Parse(p, nil))
				wanted = cmp.Or(Read(stored, Web), fallback).Includes(mentioned)
			}
			if mentioned != e.Mentioned || wanted != e.Wanted {
				t.Errorf("mentioned: %t, wanted: %t", mentioned, wanted)
			}
		})
	}
}
