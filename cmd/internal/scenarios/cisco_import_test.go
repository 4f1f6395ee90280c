//go:build linux

package scenarios_test

import (
	"cmp"
	"context"
	"math"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	jabber "muster/feature/clients/jabber/state"
	"muster/feature/compliance/postgres/postgrestest"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/internal/migrate/cisco"
	"muster/internal/testutil/freeport"
	"muster/internal/testutil/slow"
	"muster/log"
)

// ciscoRig is a cluster with the users of testdata/cisco, and a fresh copy of that database.
type ciscoRig struct {
	*world
	exec    func(sql string)
	sources cisco.Sources
}

func TestCiscoImport(t *testing.T) {
	slow.Test(t)
	server := postgrestest.Start(t, freeport.Address(t))
	fixture := func(name string) string {
		text, err := os.ReadFile("../../../testdata/cisco/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), "example.test", domain)
	}
	contacts, schema := t.TempDir()+"/contacts.csv", fixture("database.sql")
	if err := os.WriteFile(contacts, []byte(fixture("non-presence-contacts.csv")), 0o600); err != nil {
		t.Fatal(err)
	}
	url := "postgresql://muster@" + server.Address + "/muster"
	if err := new(cisco.Sources).AddDatabase(t.Context(), url, "wrong"); !fault.Is(err, fault.Unavailable) {
		t.Errorf("a wrong password: %v", err)
	}
	for name, test := range map[string]func(*ciscoRig){
		"first": (*ciscoRig).first, "cutover": (*ciscoRig).cutover, "resume": (*ciscoRig).resume, "accounts": (*ciscoRig).accounts, "stanzas": (*ciscoRig).stanzas,
		"renamed": (*ciscoRig).renamed, "held": (*ciscoRig).held, "recorded": (*ciscoRig).recordedOnce,
		"record only": (*ciscoRig).recordOnly, "deletions": (*ciscoRig).deletions,
		"locked": func(r *ciscoRig) {
			r.exec("BEGIN; LOCK jm")
			defer r.exec("ROLLBACK")
			if err := new(cisco.Sources).AddDatabase(r.t.Context(), url+"?lock_timeout=50", postgrestest.Name); err == nil || !strings.Contains(fault.Public(err), "locked by another session") {
				r.t.Errorf("a locked table: %v", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				db := server.Connect(t, postgrestest.Name) // a connection from outside the bubble would start its goroutines there
				r := &ciscoRig{world: w, exec: func(sql string) {
					if _, err := db.Exec(context.Background(), sql); err != nil {
						t.Fatal(err)
					}
				}}
				r.exec("DROP TABLE IF EXISTS tc_rooms, tc_users, tc_msgarchive, jm, aft_log;" + strings.ReplaceAll(schema, "2024-", "1999-")) // before the simulated clock
				w.mustMessage(cluster.MessageVersionEntry(log.NewestVersion))
				for _, name := range []string{"alice", "bob", "carol"} {
					w.addUser(name, false)
				}
				for _, err := range []error{r.sources.AddDatabase(t.Context(), url, postgrestest.Name), r.sources.AddFiles(contacts)} {
					if err != nil {
						t.Fatal(err)
					}
				}
				test(r)
			})
		})
	}
}

func (r *ciscoRig) try(im *cisco.Import) error {
	im.Sources, im.Zone, im.Conferences = &r.sources, time.UTC, map[string]string{"conference-2-standalonecluster1a2b3." + domain: "conference." + domain}
	im.History = cmp.Or(im.History, cisco.HistoryArchives)
	if im.Call == nil {
		im.Call = r.importCaller()
	}
	defer r.settle()
	return im.Run(r.t.Context())
}

func (r *ciscoRig) run(im *cisco.Import, imported, missing int) {
	r.t.Helper()
	err := r.try(im)
	status := im.Status(cisco.Accepted{})
	if report, n := status.Report, status.Problems; err != nil || report.Total().Imported != imported || n != missing {
		r.t.Fatalf("want %d imported and %d missing, got %d and %d, %v: %+v", imported, missing, report.Total().Imported, n, err, report)
	}
}

var bodyText = regexp.MustCompile(`<body>(.*)</body>`)

// wantArchive compares the bodies of an archive. owner lacks the domain.
func (r *ciscoRig) wantArchive(owner, want string) []message.Message {
	r.t.Helper()
	page, err := message.Read(r.router.Messages(), message.Query{Owner: owner + domain, Max: 100})
	var got []string
	for _, m := range page.Messages {
		got = append(got, bodyText.FindStringSubmatch(string(m.XML))[1])
	}
	if err != nil || strings.Join(got, "|") != want {
		r.t.Fatalf("the archive of %s has %q, want %q (%v)", owner, got, want, err)
	}
	return page.Messages
}

const (
	ciscoItems = 24 // 3 rooms, 6 affiliations, 5 bookmarks, 2 contacts, 3 room messages and 5 messages
	ciscoChat  = "Lunch at noon?|ok|ok|See you tomorrow"
)

func (r *ciscoRig) first() {
	writesNothing := func(im *cisco.Import, imported int) {
		control, archive := r.machine.Index(), r.router.Messages().Index()
		if r.run(im, imported, 0); im.DryRun && r.machine.Index() != control || r.router.Messages().Index() != archive { // a real run is audited
			r.t.Errorf("a log was written (dry run: %v)", im.DryRun)
		}
	}
	r.settle()
	writesNothing(&cisco.Import{DryRun: true}, ciscoItems)
	r.run(&cisco.Import{}, ciscoItems, 0)
	r.wantArchive("alice@", ciscoChat+"|The offer is on its way")
	if m := r.wantArchive("bob@", ciscoChat)[0]; m.Time.Format(time.RFC3339Nano) != "1999-03-05T09:14:59.99Z" || m.From != "alice@"+domain {
		r.t.Errorf("the first message is %+v", m)
	}
	if m := r.wantArchive("lobby@conference.", "Good morning, everyone|Grüße aus München")[1]; !strings.Contains(string(m.XML), "lobby@conference."+domain+"/Bob") || m.From != "bob@"+domain {
		r.t.Errorf("the room message is %s from %s", m.XML, m.From)
	}
	board, _ := rooms.Get(r.machine, jid.MustParse("board@conference."+domain))
	legacy, _ := rooms.Get(r.machine, jid.MustParse("legacy@conference."+domain))
	if !board.Config.MembersOnly || !board.Config.Hidden || board.Subject.Text != "Budget 2025" || !legacy.Config.MembersOnly || legacy.Config.Password == "" {
		r.t.Errorf("the rooms are %+v and %+v", board, legacy)
	}
	bob := jid.MustParse("bob@" + domain)
	if node, _ := pubsub.GetNode(r.machine, bob, "urn:xmpp:bookmarks:1"); node.Items != 2 || node.Config.Get(pubsub.AccessModel) != "whitelist" {
		r.t.Errorf("the bookmarks are %+v", node)
	}
	r.must(jabber.ContactsEntry(&jabber.ContactChanges{User: bob.String(), Delete: []string{jabber.Contacts(r.machine, bob.String())[0].Id}}))
	writesNothing(&cisco.Import{}, 0)
	writesNothing(&cisco.Import{UpdateRooms: true}, 0)
}

func (r *ciscoRig) cutover() {
	r.run(&cisco.Import{}, ciscoItems, 0)
	r.exec(`UPDATE tc_users SET real_jid = replace(real_jid, 'bob', 'carol') WHERE room_jid LIKE 'board%';
		INSERT INTO tc_msgarchive SELECT 2, to_jid, from_jid, nick_jid, '1999-04-01', 'g', 0, 0, 'Bob has left' FROM tc_msgarchive WHERE to_jid LIKE 'board%';
		INSERT INTO jm SELECT to_jid, from_jid, '1999-04-01', '', '', 'c', 'I', 0, 0, body_string, message_string FROM jm WHERE body_string = 'ok' LIMIT 1`)
	since := time.Date(1999, 4, 1, 0, 0, 0, 0, time.UTC)
	r.run(&cisco.Import{Since: since}, 1, 4)
	r.wantArchive("bob@", ciscoChat+"|ok")
	r.wantArchive("board@conference.", "The budget is approved") // bob could still read it
	r.run(&cisco.Import{Since: since, UpdateRooms: true}, 4, 0)
	r.wantArchive("board@conference.", "The budget is approved|Bob has left")
	if p := rooms.PersonOf(r.machine, jid.MustParse("board@conference."+domain), jid.MustParse("bob@"+domain)); p.Affiliation != rooms.None {
		r.t.Errorf("bob is still %v", p.Affiliation)
	}
}

// resume interrupts an import of the outbound rows, as from another node's database, after a batch was written.
func (r *ciscoRig) resume() {
	r.exec("CREATE TEMP TABLE inbound AS SELECT * FROM jm WHERE direction = 'I'; DELETE FROM jm WHERE direction = 'I'")
	call := r.importCaller()
	err := r.try(&cisco.Import{Call: func(_ context.Context, name string, in, out any) error {
		if err := call(r.t.Context(), name, in, out); err != nil || !strings.Contains(in.(map[string]string)["messages"], "Lunch") {
			return err
		}
		return fault.New(fault.Forbidden, name, "", "the response was lost")
	}})
	if !fault.Is(err, fault.Forbidden) {
		r.t.Fatalf("the interrupted import: %v", err)
	}
	r.exec("INSERT INTO jm SELECT * FROM inbound")
	if err := r.try(&cisco.Import{}); err != nil {
		r.t.Fatal(err)
	}
	r.wantArchive("alice@", ciscoChat+"|The offer is on its way")
}

func (r *ciscoRig) accounts() {
	r.exec("UPDATE jm SET to_jid = replace(to_jid, 'bob', 'dave'), from_jid = replace(from_jid, 'bob', 'dave')")
	r.run(&cisco.Import{}, ciscoItems, 0)
	r.wantArchive("dave@", "")
	r.addUser("dave", false)
	r.run(&cisco.Import{}, 4, 0)
	r.wantArchive("dave@", ciscoChat)

	r.must(user.EraseEntry("dave@" + domain))
	r.addUser("dave", false)
	r.exec("UPDATE jm SET sent_date = sent_date + interval '30 days' WHERE body_string = 'ok'")
	r.run(&cisco.Import{}, 2, 0)
	if page, _ := message.Read(r.router.Messages(), message.Query{Owner: "dave@" + domain, Start: time.Date(1999, 4, 1, 0, 0, 0, 0, time.UTC), Max: 1}); len(page.Messages) > 0 {
		r.t.Error("the JID's next holder received the former user's messages")
	}
}

func (r *ciscoRig) stanzas() {
	r.exec(`DELETE FROM jm WHERE direction = 'O';
		UPDATE jm SET message_string = replace(message_string, '<message', '<message xmlns="jabber:server"'), body_string = '' WHERE body_string = 'ok';
		UPDATE jm SET message_string = left(message_string, 50), body_string = '</body>' || chr(1) WHERE body_string LIKE 'Lunch%';
		UPDATE jm SET sent_date = '2100-01-01' WHERE body_string LIKE 'See%';
		UPDATE tc_msgarchive SET msg_type = 'g'`)
	im := &cisco.Import{}
	r.run(im, ciscoItems-2, 2)
	r.wantArchive("bob@", "&lt;/body&gt;\ufffd|ok|ok")
	r.wantArchive("lobby@conference.", "Good morning, everyone|Grüße aus München")
	if report := im.Status(cisco.Accepted{}).Report; len(report.Of(migrate.Archived).Warnings) != 1 {
		r.t.Errorf("no warning about the truncated stanza: %+v", report)
	}
}

// appendTwo renames a user to NAME2.
func (r *ciscoRig) appendTwo(name string) {
	r.must(user.RenameEntry(name+"@"+domain, name+"2@"+domain))
	r.settle()
	if pending, ok := user.PendingRename(r.machine, name+"@"+domain); ok {
		r.mustMessage(message.RenameEntry(pending, "bob@"+domain))
		r.mustMessage(message.RenameEntry(pending, pending.From))
		r.must(user.RenamedEntry(pending))
	}
}

// renamed repeats an import after the rooms' owner and a banned user were renamed, and their JIDs reused.
func (r *ciscoRig) renamed() {
	r.addUser("mallory", false)
	r.run(&cisco.Import{}, ciscoItems, 0)
	for _, name := range []string{"alice", "mallory"} {
		r.appendTwo(name)
		r.addUser(name, false)
	}
	r.run(&cisco.Import{}, 0, 0)
	r.exec(`INSERT INTO tc_msgarchive SELECT 2, to_jid, from_jid, nick_jid, '1999-04-01', 'g', 0, 0, 'Cutover' FROM tc_msgarchive WHERE to_jid LIKE 'board%';
		INSERT INTO jm SELECT to_jid, from_jid, '1999-04-01', '', '', 'c', 'I', 0, 0, body_string, message_string FROM jm WHERE body_string = 'ok' LIMIT 1`)
	r.run(&cisco.Import{UpdateRooms: true}, 2, 0)
	r.wantArchive("board@conference.", "The budget is approved|Cutover")
	r.wantArchive("alice2@", ciscoChat+"|The offer is on its way|ok")
	r.wantArchive("alice@", "")
	if m := r.wantArchive("bob@", ciscoChat+"|ok")[4]; strings.Contains(m.From+m.To+string(m.XML), "alice@") {
		r.t.Errorf("the partner's copy has the old JID: %s", m.XML)
	}
	for name, want := range map[string]rooms.Affiliation{"alice2": rooms.Owner, "mallory2": rooms.Outcast, "alice": rooms.None, "mallory": rooms.None} {
		if p := rooms.PersonOf(r.machine, jid.MustParse("lobby@conference."+domain), jid.MustParse(name+"@"+domain)); p.Affiliation != want {
			r.t.Errorf("%s is %v, want %v", name, p.Affiliation, want)
		}
	}
	if node, _ := pubsub.GetNode(r.machine, jid.MustParse("alice@"+domain), "urn:xmpp:bookmarks:1"); node.Items != 0 {
		r.t.Error("the JID's new holder received bookmarks")
	}
}

// held: a hold that was secured before the import gets the same records as one that is placed afterwards.
func (r *ciscoRig) held() {
	alice := "alice@" + domain
	r.must(compliance.SecureEntry("case", r.must(compliance.PlaceEntry("case", "", "officer", []string{alice})).Index))
	r.run(&cisco.Import{}, ciscoItems, 0)
	imported := r.recorded(0)
	if len(imported) == 0 {
		r.t.Fatal("no imported message is recorded")
	}
	r.preserve(alice)
	if all := r.recorded(0); len(all) != len(imported) {
		r.t.Errorf("the import recorded %q, and a new hold %q", imported, all)
	}
}

// recordedOnce: each message has one record, whatever happens between the imports.
func (r *ciscoRig) recordedOnce() {
	want := func(after string, n int) {
		r.t.Helper()
		if err := r.try(&cisco.Import{}); err != nil || len(r.recorded(0)) != n {
			r.t.Fatalf("after %s: want %d records, got %q, %v", after, n, r.recorded(0), err)
		}
	}
	want("an import without recording", 0)
	r.startRecording(true)
	want("recording began", 8)
	r.exec(`INSERT INTO jm SELECT replace(to_jid, 'bob', 'dave'), replace(from_jid, 'alice', who), sent_date, '', '', 'c', direction, 0, 0, body_string, message_string
		FROM jm, unnest('{alice,erin}'::text[]) who WHERE body_string LIKE 'Lunch%'`)
	want("new rows of users without an account", 10)
	want("a repetition", 10)
	r.addUser("dave", false)
	want("a new account", 10)
	r.appendTwo("alice")
	want("a rename", 10)
	r.preserve("alice2@" + domain)
	want("a legal hold", 10)
	r.mustMessage(compliance.CursorEntry("db", 0))
	r.mustMessage(compliance.CursorEntry("db", math.MaxInt64))
	r.mustMessage(compliance.DropEntry(math.MaxInt64))
	want("the records moved to PostgreSQL", 0)
}

// recordOnly: with that choice, no user's archive gets a message.
func (r *ciscoRig) recordOnly() {
	if err := (&cisco.Import{Sources: &r.sources}).Run(r.t.Context()); !strings.Contains(fault.Public(err), "--history") {
		r.t.Errorf("without a choice: %v", err)
	}
	if err := r.try(&cisco.Import{History: cisco.HistoryRecord}); !fault.Is(err, fault.NotAcceptable) {
		r.t.Errorf("without recording: %v", err)
	}

	r.startRecording(true)
	for range 2 {
		if err := r.try(&cisco.Import{History: cisco.HistoryRecord}); err != nil || len(r.recorded(0)) != 8 {
			r.t.Fatalf("want 8 records, got %q, %v", r.recorded(0), err)
		}
	}
	r.wantArchive("alice@", "")
	r.wantArchive("bob@", "")
	r.wantArchive("board@conference.", "The budget is approved")
}

// deletions: a repeated import leaves out the rooms and roster items that were deleted in Muster.
func (r *ciscoRig) deletions() {
	list := r.t.TempDir() + "/list.csv"
	if err := os.WriteFile(list, []byte("User ID,User Domain,Contact ID,Contact Domain,Nickname,Group Name\nalice,"+domain+",bob,"+domain+",Bob,Team\n"), 0o600); err != nil {
		r.t.Fatal(err)
	}
	if err := r.sources.AddFiles(list); err != nil {
		r.t.Fatal(err)
	}

	written := 0
	addAll := func(_ context.Context, items []*sheet.RosterItem, _ bool) ([]error, error) {
		written += len(items) // none stays, as if the user deleted it
		return make([]error, len(items)), nil
	}
	r.run(&cisco.Import{Rosters: addAll}, ciscoItems+1, 0)

	board := jid.MustParse("board@conference." + domain)
	if err := r.call("room.destroy", map[string]any{"room": board.String()}, nil); err != nil {
		r.t.Fatal(err)
	}
	r.settle()

	r.run(&cisco.Import{Rosters: addAll, UpdateRooms: true}, 0, 0)
	if _, exists := rooms.Get(r.machine, board); exists || written != 1 {
		r.t.Errorf("the room is back: %v; the roster item was written %d times", exists, written)
	}
}

func (r *ciscoRig) preserve(who string) {
	if _, err := preserve.History(r.t.Context(), r.living().router, compliance.HeldBy(r.living().machine, []compliance.Hold{{JIDs: []string{who}}}), message.Place{}); err != nil {
		r.t.Fatal(err)
	}
}

func TestImportedOfflineMessageIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		defer w.close()
		w.addUser("alice", false)
		w.startRecording(false)
		w.must(compliance.SecureEntry("case", w.must(compliance.PlaceEntry("case", "", "officer", []string{"alice@" + domain})).Index))
		w.wantRecorded(func() {
			w.do("user.import", []string{"user=alice@" + domain, "xml=<offline-messages>" +
				"<message xmlns='jabber:client' type='chat' from='bob@" + domain + "'><body>evidence</body></message></offline-messages>"})
		}, "chat bob>alice evidence")
	})
}
