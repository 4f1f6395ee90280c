package scenarios_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	roster "muster/feature/contacts/roster/state"
	message "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/operations/migration"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/roomsapi"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
)

// migrate imports an export of internal/migrate's test data, one request at a time.
func (w *world) migrate(name string, dryRun bool) migrate.Report {
	return w.migrateWith(name, dryRun, false)
}

func (w *world) migrateWith(name string, dryRun, recreate bool) migrate.Report {
	if !filepath.IsAbs(name) {
		name = "../../../internal/migrate/testdata/" + name
	}
	source, err := migrate.Open(name, migrate.Auto)
	if err != nil {
		w.t.Fatal(err)
	}
	defer source.Close()
	w.settle() // the MUC service learns of a new domain from the change feed
	im := &migrate.Import{Source: source, DryRun: dryRun, Recreate: recreate, Call: w.importCaller()}
	if err := im.Run(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	w.settle()
	report, _ := im.Progress()
	return report
}

// importCaller runs the operations of an import, one at a time.
func (w *world) importCaller() migrate.Caller {
	turn := make(chan struct{}, 1)
	return func(_ context.Context, operation string, in, out any) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		var piece any = &migration.Piece{}
		if strings.HasPrefix(operation, "room.") {
			piece = &migration.RoomPiece{}
		} else if strings.HasPrefix(operation, "cisco.") {
			piece = &migration.CiscoPiece{}
		}
		text, _ := json.Marshal(in)
		if err := json.Unmarshal(text, piece); err != nil {
			return err
		}
		taken, err := w.tryOperation(operation, piece)
		if err != nil {
			return err
		}
		text, _ = json.Marshal(taken)
		return json.Unmarshal(text, out)
	}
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

				w.settle()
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
				operate[roomsapi.Done](w, "room.destroy", &roomsapi.RoomName{Room: room})
				w.settle()
				if message.HasPast(messages, room) {
					t.Error("the imported history outlives the room")
				}
			})
		})
	}
}

// TestMigrationWarnsOfAnEnabledAccount: an import does not disable an existing account, but says so.
func TestMigrationWarnsOfAnEnabledAccount(t *testing.T) {
	export := filepath.Join(t.TempDir(), "export.xml")
	if err := os.WriteFile(export, []byte(`<server-data xmlns='urn:xmpp:pie:0'><host jid='example.test'><user name='ben'>`+
		`<account xmlns='`+migrate.NSAccount+`' disabled='true'/></user></host></server-data>`), 0o600); err != nil {
		t.Fatal(err)
	}
	inWorld(t, func(t *testing.T, w *world) {
		w.must(config.AddDomainEntry("example.test"))
		w.must(user.CreateEntry(user.User{Name: "ben@example.test", IM: true}))
		got := w.migrate(export, false).Of(migrate.Accounts).Warnings
		if !slices.ContainsFunc(got, func(r migrate.Reason) bool { return strings.Contains(r.Text, "stays enabled") }) {
			t.Errorf("%+v", got)
		}
	})
}

// TestImportOfAnOlderExport: one contact has been renamed since, and the JIDs of both have new holders.
func TestImportOfAnOlderExport(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
		for _, name := range []string{"tom", "anna", "ben"} {
			w.addUser(name, false)
		}
		tom := jid.MustParse(at("tom"))
		for _, name := range []string{"anna", "ben"} {
			w.must(roster.ConnectEntry(tom, jid.MustParse(at(name)), false))
			w.login(name + "/pc").send("<message type='chat' to='" + at("tom") + "'><body>from " + name + "</body></message>")
		}
		w.settle()
		file := w.exportOfTom()
		w.must(user.EraseEntry(at("anna")))
		w.must(user.RenameEntry(at("ben"), at("benjamin")))
		w.addUser("anna", false)
		w.addUser("ben", false)
		w.migrate(file, false)
		for name, same := range map[string]bool{"anna": false, "ben": false, "benjamin": true} {
			item, _ := roster.Own(w.machine, jid.MustParse(at(name)), tom)
			if (item.Sub == roster.Both) != same || message.HasWith(w.messages, at("tom"), at(name)) != same {
				t.Errorf("%s has the subscription %v, and tom has conversations with %v", name, item.Sub, message.Correspondents(w.messages, at("tom")))
			}
		}
	})
}

// exportOfTom returns a file with tom's data, and erases that account.
func (w *world) exportOfTom() string {
	file := filepath.Join(w.t.TempDir(), "tom.xml")
	if err := os.WriteFile(file, []byte("<server-data xmlns='urn:xmpp:pie:0'><host jid='"+domain+"'><user name='tom'>"+w.whole(at("tom"))+"</user></host></server-data>"), 0o600); err != nil {
		w.t.Fatal(err)
	}
	w.must(user.EraseEntry(at("tom")))
	return file
}

// TestImportOfAFormerJID: the export names a correspondent by a JID that it had already left, and that is then reused.
func TestImportOfAFormerJID(t *testing.T) {
	for name, leave := range map[string]*log.Entry{"deleted": user.EraseEntry(at("anna")), "rename pending": user.RenameEntry(at("anna"), at("ann"))} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
				w.addUser("tom", false)
				w.addUser("anna", false)
				w.login("anna/pc").send("<message type='chat' to='" + at("tom") + "'><body>hello</body></message>")
				w.settle()
				w.must(leave)
				file := w.exportOfTom()
				w.finishRenames()
				w.addUser("anna", false)
				w.finishRenames()
				w.migrate(file, false)
				if with := message.Correspondents(w.messages, at("tom")); len(with) != 1 || with[0] == at("anna") {
					t.Errorf("tom has conversations with %v", with)
				}
			})
		})
	}
}

// TestRepeatedImportAfterARename: an offline message is recognized although its sender has another JID.
func TestRepeatedImportAfterARename(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
		w.addUser("tom", false)
		w.addUser("anna", false)
		w.login("anna/pc").send("<message type='chat' to='" + at("tom") + "'><body>hello</body></message>")
		w.settle()
		file := w.exportOfTom()
		w.finishRenames()
		if got := w.migrate(file, false).Of(migrate.Offline); got.Imported != 1 {
			t.Fatalf("first import: %+v", got)
		}
		w.mustMessage(message.TakenEntry([]message.Taken{{Owner: at("tom"), Numbers: message.Queue(w.messages, at("tom"))}}, nil))
		w.must(user.RenameEntry(at("anna"), at("ann")))
		w.finishRenames()
		if got := w.migrate(file, false).Total(); got.Imported != 0 {
			t.Errorf("second import: %+v", got)
		}
	})
}

func TestRepeatedImportLeavesOutADestroyedRoom(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const export = "ejabberd.dump"
		office := jid.MustParse("office.ejabberd@conference.example.test")
		w.must(config.AddDomainEntry("example.test"))
		w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
		w.migrate(export, false)
		w.must(rooms.DestroyEntry(office))
		w.settle()

		for _, recreate := range []bool{false, true} {
			for _, dryRun := range []bool{true, false} {
				got := w.migrateWith(export, dryRun, recreate).Of(migrate.Rooms)
				_, exists := rooms.Get(w.machine, office)
				advised := slices.ContainsFunc(got.Reasons, func(r migrate.Reason) bool { return strings.Contains(r.Text, "--recreate") })
				if exists != (recreate && !dryRun) || (got.Imported == 1) != recreate || advised == recreate {
					t.Errorf("recreate %v, dry run %v: exists %v, %+v", recreate, dryRun, exists, got)
				}
			}
		}
	})
}

// TestMigrationAfterAccountChanges: a repeated import follows the accounts, not their JIDs.
func TestMigrationAfterAccountChanges(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.must(config.AddDomainEntry("example.test"))
		if _, err := (keeper{w}).Propose(t.Context(), cluster.MessageVersionEntry(log.NewestVersion)); err != nil {
			t.Fatal(err)
		}
		const export, anna, ben, cleo = "ejabberd.dump", "anna.ejabberd@example.test", "ben.ejabberd@example.test", "cleo.ejabberd@example.test"
		change := func(e *log.Entry) {
			w.must(e)
			w.finishRenames()
			w.settle()
		}
		rename := func(from, to string) { change(user.RenameEntry(from, to)) }
		names := func(all []migrate.Reason, text, example string) bool {
			return slices.ContainsFunc(all, func(r migrate.Reason) bool {
				return strings.Contains(r.Text, text) && r.Count == 1 && r.Examples[0] == example
			})
		}

		change(user.CreateEntry(user.User{Name: ben, IM: true, Presence: true})) // as by a synchronization
		for _, dryRun := range []bool{true, false} {
			if got := w.migrate(export, dryRun).Of(migrate.Accounts); got.Imported != 2 || got.Present != 1 || !names(got.Warnings, "merged", ben) {
				t.Errorf("dry run %v: %+v", dryRun, got)
			}
		}
		if !message.HasPast(w.router.Messages(), ben) || w.migrate(export, false).HasWarnings() {
			t.Error("an existing account must get its archive, with a warning in the first import only")
		}

		change(user.EraseEntry(ben))
		change(user.CreateEntry(user.User{Name: ben, IM: true, Presence: true}))
		rename(anna, "ann@example.test")
		for _, dryRun := range []bool{true, false} {
			report := w.migrate(export, dryRun)
			if got := report.Of(migrate.Accounts); report.Total().Imported != 0 || !names(got.Reasons, "another account", ben) || !names(got.Reasons, "--recreate", anna) ||
				report.Of(migrate.Archived).Skipped == 0 ||
				!names(report.Of(migrate.Rooms).Reasons, "left unchanged", "office.ejabberd@conference.example.test") {
				t.Errorf("dry run %v: %+v", dryRun, report)
			}
		}
		if user.Exists(w.machine, anna) {
			t.Error("the renamed account was re-created")
		}

		rename("ann@example.test", anna)
		if got := w.migrate(export, false).Of(migrate.Accounts); got.Present != 2 || got.Skipped != 1 {
			t.Errorf("an account has its old JID again: %+v", got)
		}

		change(user.EraseEntry(anna))
		for _, dryRun := range []bool{true, false} {
			if report := w.migrateWith(export, dryRun, true); report.Of(migrate.Accounts).Imported != 1 || report.Of(migrate.Accounts).Skipped != 1 || report.Of(migrate.VCards).Imported != 1 {
				t.Errorf("re-creation, dry run %v: %+v", dryRun, report)
			}
		}
		if _, has := roster.Own(w.machine, jid.MustParse(ben), jid.MustParse(anna)); has {
			t.Error("the JID's new holder has a subscription of the deleted user")
		}
		if got := w.migrate(export, false).Of(migrate.Accounts); got.Present != 2 || !user.Exists(w.machine, cleo) {
			t.Errorf("after the re-creation: %+v", got)
		}

		if got := operate[migration.Taken](w, "user.import", &migration.Piece{User: "dan@example.test"}).Kinds.Of(migrate.Accounts); !names(got.Warnings, "cannot log in", "dan@example.test") {
			t.Errorf("an account without a password: %+v", got)
		}
	})
}
