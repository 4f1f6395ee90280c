//go:build crash && linux

package postgres

import (
	"context"
	"fmt"
	"slices"
	"testing"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/message/state/messagepb"
	"muster/feature/messaging/revision"
	"muster/fsm"
	"muster/log"
)

func testRenameTags(t *testing.T, r *rig) {
	send := func(from, id, inner string, recorded bool) {
		put := chat(from, alice, "", recorded)
		put.XML = fmt.Appendf(nil, `<message from="%s/desk" to="%s" type="chat" id="%s">%s</message>`, from, alice, id, inner)
		r.put(put)
	}
	retract := func(id string, recorded bool) {
		send(carol, "r", `<retract xmlns="urn:xmpp:message-retract:1" id="`+id+`"/>`, recorded)
	}
	send(bob, "theirs", "<body>agreed</body>", true)
	own := []string{"moved", "exported", "recorded", "plain"} // the state of each one's retraction at the rename
	for i, id := range own {
		send(carol, id, "<body>typo</body>", i%2 == 0)
	}
	r.put(groupchat(carol, "room", true))
	r.put(chat(carol, "dan@partner.example", "federated", true))
	for i, then := range []func(){r.moveAll, r.drain, func() {}, func() {}} {
		retract("theirs", own[i] != "plain")
		retract(own[i], own[i] != "plain")
		then()
	}
	r.apply(message.PurgeEntry(bob, message.Last(r.messages)+1, false))
	r.apply(log.New(log.MessageRename, &messagepb.Rename{From: carol, To: bob, Owner: carol, Time: r.now.UnixNano(), Tag: "next", TagDomains: []string{"example.com"}})) // as release 1.6 writes it

	for _, export := range []func(){r.drain, r.moveAll} {
		export()
		var got []revision.Status
		err := r.ReadArchive(t.Context(), r.messages, alice, func(ctx context.Context, from fsm.Reader) error {
			page, err := message.Read(from, message.Query{Owner: alice, With: bob, Max: 1 + len(own)})
			view := new(revision.Index).Archive(ctx, from, alice, false)
			for _, m := range page.Messages {
				got = append(got, view.Apply(&m))
			}
			return err
		})
		if want := []revision.Status{revision.Current, revision.Retracted, revision.Retracted, revision.Retracted, revision.Retracted}; err != nil || !slices.Equal(got, want) {
			t.Errorf("statuses %v, %v; want %v", got, err, want)
		}
	}
	r.wantSQL(`SELECT body FROM muster.messages WHERE recorded AND archive_tag IS NULL ORDER BY number`, "agreed room federated")
	r.wantSQL(`SELECT count(*) FROM muster.messages WHERE recorded AND stanza LIKE '%occupant-id%'`, "0")
}

func testArchiveBeforeTags(_ *testing.T, r *rig) {
	r.put(chat(alice, bob, "one", true))
	r.moveAll()
	r.exec(`ALTER TABLE muster.messages DROP COLUMN archive_tag CASCADE;
		CREATE OR REPLACE FUNCTION muster.schema_version() RETURNS integer LANGUAGE sql AS 'SELECT 3'`)
	r.wantArchive(bob, "one")
	r.put(chat(alice, bob, "two", true))
	r.moveAll()
	r.wantArchive(bob, "one two")
}
