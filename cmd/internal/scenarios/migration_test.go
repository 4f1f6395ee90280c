package scenarios_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	message "muster/feature/message/state"
	pubsub "muster/feature/pubsub/state"
	"muster/feature/rooms"
	roster "muster/feature/roster/state"
	"muster/feature/transfer"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
)

// migrate imports an export of internal/migrate's test data, one request at a time.
func (w *world) migrate(name string, dryRun bool) migrate.Report {
	source, err := migrate.Open("../../../internal/migrate/testdata/"+name, migrate.Auto)
	if err != nil {
		w.t.Fatal(err)
	}
	defer source.Close()
	turn := make(chan struct{}, 1)
	im := &migrate.Import{Source: source, DryRun: dryRun, Call: func(_ context.Context, operation string, in, out any) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		fields := in.(map[string]string)
		var piece any = &transfer.Piece{User: fields["user"], Password: fields["password"], XML: fields["xml"]}
		if fields["room"] != "" {
			piece = &transfer.RoomPiece{Room: fields["room"], Definition: fields["definition"], XML: fields["xml"]}
		}
		text, _ := json.Marshal(operate[transfer.Taken](w, operation, piece))
		return json.Unmarshal(text, out)
	}}
	if err := im.Run(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	w.settle()
	report, _ := im.Progress()
	return report
}

func TestMigration(t *testing.T) {
	for server, export := range map[string]string{"ejabberd": "ejabberd.dump", "prosody": "prosody"} {
		t.Run(server, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.must(config.AddDomainEntry("example.test"))
				if _, err := (keeper{w}).Propose(t.Context(), cluster.MessageVersionEntry(log.NewestVersion)); err != nil {
					t.Fatal(err)
				}
				anna, ben := jid.MustParse("anna."+server+"@example.test"), jid.MustParse("ben."+server+"@example.test")
				room, messages := "office."+server+"@conference.example.test", w.router.Messages()

				control, archive := w.machine.Index(), messages.Index()
				planned := w.migrate(export, true)
				if w.machine.Index() != control || messages.Index() != archive {
					t.Error("the dry run wrote to a log")
				}
				first := w.migrate(export, false)
				if first.Total().Skipped != 0 || first.Total().Imported != planned.Total().Imported || first.Of(migrate.Offline).Imported != 2 || first.Of(migrate.Affiliations).Imported != 4 {
					t.Errorf("planned %+v\nimported %+v", planned, first)
				}
				if u, _ := user.Get(w.machine, anna.String()); u.DisplayName != "Anna Weiß" || !u.HasPassword() {
					t.Errorf("the account is %+v", u)
				}
				if item, _ := roster.Own(w.machine, ben, anna); item.Name != "Anna" || item.Sub != roster.Both {
					t.Errorf("the roster item is %+v", item)
				}

				w.must(roster.RemoveEntry(anna, ben))
				w.must(pubsub.PublishEntry(anna, "urn:example:notes", nil, pubsub.Item{ID: "n0", XML: []byte(`<newer xmlns="urn:x"/>`)}))
				if again := w.migrate(export, false).Total(); again.Present != first.Total().Read || again.Read != again.Present {
					t.Errorf("the second import: %+v", again)
				}
				note, _ := pubsub.GetItem(w.machine, anna, "urn:example:notes", "n0")
				if _, back := roster.Own(w.machine, anna, ben); back || !strings.Contains(string(note.XML), "newer") {
					t.Errorf("the second import undid changes: contact restored %v, item %s", back, note.XML)
				}

				if _, last, _ := message.Ends(messages, room); last.From != anna.String() || strings.Contains(string(last.XML), anna.String()) {
					t.Errorf("the author belongs beside the message, not in it: %s, %s", last.From, last.XML)
				}
				operate[rooms.Done](w, "room.destroy", &rooms.RoomName{Room: room})
				w.settle()
				if message.HasPast(messages, room) {
					t.Error("the imported history outlives the room")
				}
			})
		})
	}
}
