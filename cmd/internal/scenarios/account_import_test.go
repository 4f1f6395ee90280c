package scenarios_test

import (
	"strings"
	"testing"
	"time"

	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/operations/migration"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
)

// account is what another server exported.
const account = `<scram-credentials xmlns='urn:xmpp:pie:0#scram' mechanism='SCRAM-SHA-256'><iter-count>4096</iter-count><salt>VHNIK0RabTZ2WFNzSGhGYTk0Mi8vZz09</salt>
<server-key>TTY1dGQ1cEpBdU0yQUt2aDFIZGZQdm5BVU5FRDNRODBINU9rNDBmL2pLcz0=</server-key><stored-key>Ym5vUzg4VjVGN2JibVFNM2ZUWDBaLzRLckRaeE1QSVNERWZRbmVOSkQvTT0=</stored-key></scram-credentials>
<query xmlns='jabber:iq:roster'><item jid='bob@example.com' name='Bob' subscription='both'><group>Friends</group></item><item jid='nurse@example.org' subscription='to'/></query>
<offline-messages><message xmlns='jabber:client' from='nurse@example.org/x' to='alice@example.com' type='chat'><body>Madam!</body><delay xmlns='urn:xmpp:delay' stamp='2020-01-01T00:00:00Z'/></message></offline-messages>
<query xmlns='jabber:iq:private'><x xmlns='urn:x:notes'>n</x><storage xmlns='storage:bookmarks'><conference jid='team@conference.example.com' name='Team'/></storage></query>
<vCard xmlns='vcard-temp'><FN>Alice Lee</FN></vCard><presence xmlns='jabber:client' type='subscribe' from='mercutio@example.org'/>
<query xmlns='jabber:iq:privacy'><default name='p'/><list name='p'><item type='jid' value='tybalt@example.org' action='deny' order='1'/><item type='jid' value='half@example.org' action='deny' order='2'><message/></item></list></query>
<pubsub xmlns='http://jabber.org/protocol/pubsub#owner'><configure node='urn:x:nick'><x xmlns='jabber:x:data' type='form'><field var='pubsub#access_model'><value>open</value></field><field var='pubsub#odd'><value>1</value></field></x></configure></pubsub>
<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:x:nick'><item id='current'><nick xmlns='urn:x'>Al</nick></item></items></pubsub>
<odd xmlns='urn:x:odd'/>`

// operate runs an operation on the first node.
func operate[Out any](w *world, name string, in any) *Out {
	w.t.Helper()
	out, err := w.tryOperation(name, in)
	if err != nil {
		w.t.Fatal(err)
	}
	return out.(*Out)
}

func (w *world) tryOperation(name string, in any) (any, error) {
	w.t.Helper()
	for _, o := range w.router.Executor().All() {
		if o.Name == name {
			return w.withRenames(func() (any, error) { return w.router.Do(w.t.Context(), o, in) })
		}
	}
	w.t.Fatalf("there is no operation %s", name)
	return nil, nil
}

// withRenames runs an operation, and does the message leader's work if it waits for that.
func (w *world) withRenames(do func() (any, error)) (out any, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		out, err = do()
	}()
	for {
		select {
		case <-done:
			return out, err
		case <-time.After(5 * time.Second):
			w.finishRenames()
		}
	}
}

// whole is all of an account, as muster user export writes it.
func (w *world) whole(name string) string {
	var all strings.Builder
	for place := (migration.Place{User: name}); ; {
		part := operate[migration.Part](w, "user.export", &place)
		all.WriteString(part.XML)
		if place.After = part.Next; place.After == "" {
			return all.String()
		}
	}
}

// TestTransfer: what another server exported is here after an import, a second one changes nothing, and what is exported here makes the same account elsewhere.
func TestTransfer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.addUser("bob", false)
		took := operate[migration.Taken](w, "user.import", &migration.Piece{User: "alice@example.com", XML: account})
		w.settle()
		if !took.Created || len(took.Left) != 2 || !strings.Contains(took.Left[0], "half@") || !strings.HasPrefix(took.Left[1], "odd") {
			t.Errorf("the first import: %+v", took)
		}
		if u, _ := user.Get(w.machine, "alice@example.com"); len(u.SHA256.StoredKey) != 32 || u.DisplayName != "Alice Lee" {
			t.Errorf("the account is %+v", u)
		}
		for _, again := range []string{account, w.whole("alice@example.com")} {
			if took := operate[migration.Taken](w, "user.import", &migration.Piece{User: "alice@example.com", XML: again}); took.Created || took.Changed != 0 {
				t.Errorf("a repeated import changed something: %+v", took)
			}
		}
		alice := w.login("alice/phone")
		alice.send("<presence/>")
		w.settle()
		waited := ""
		for _, p := range alice.take() {
			if ch, ok := p.Child(stanza.NSClient, "body"); ok {
				waited += p.Element(ch).Text()
				if xml := string(p.AppendTo(nil)); strings.Count(xml, "<delay") != 1 || !strings.Contains(xml, "2020-01-01T00:00:00Z") {
					t.Errorf("the offline message must have only its original stamp: %s", xml)
				}
			}
		}
		if waited != "Madam!" {
			t.Errorf("what waited: %q", waited)
		}
		owner, bob := jid.MustParse("alice@example.com"), jid.MustParse("bob@example.com")
		w.must(pubsub.CreateEntry(owner, "urn:x:wall", []pubsub.Given{{Name: pubsub.PublishModel, Values: []string{"open"}}}))
		w.must(pubsub.ContributeEntry(owner, "urn:x:wall", bob, nil, []pubsub.Item{{ID: "hello"}}, false))
		first := w.whole("alice@example.com")
		for _, want := range []string{`jid="bob@example.com" name="Bob" subscription="both"`, "<group>Friends</group>", `<x xmlns="urn:x:notes">n</x>`, `id="team@conference.example.com"`,
			"<FN>Alice Lee</FN>", `from="mercutio@example.org"`, `<item jid="tybalt@example.org"/></blocklist>`, "<value>open</value>", `<nick xmlns="urn:x">Al</nick>`, "SCRAM-SHA-256", `<item id="hello" publisher="bob@example.com"/>`} {
			if !strings.Contains(first, want) {
				t.Errorf("the export lacks %s", want)
			}
		}
		if strings.Contains(first, "half@example.org") {
			t.Error("who was denied in part is blocked altogether")
		}
		operate[migration.Taken](w, "user.import", &migration.Piece{User: "copy@example.com", XML: first})
		w.settle()
		list := func(s string) string { return s[:strings.Index(s, "<archive")] }
		if second := w.whole("copy@example.com"); list(second) != list(first) {
			t.Errorf("the copy differs:\n%s\n%s", list(first), list(second))
		}
	})
}

// archived is a message in an archive as another server exports it.
func archived(id, stamp, message string) string {
	return "<result xmlns='urn:xmpp:mam:2' id='" + id + "'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='" + stamp + "'/>" + message + "</forwarded></result>"
}

// TestTransferArchive: the messages of another server's archive stand before those of this one, with their times and ids, each once.
func TestTransferArchive(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.addUser("alice", false)
		w.addUser("bob", false)
		if _, err := (keeper{w}).Propose(t.Context(), cluster.MessageVersionEntry(log.NewestVersion)); err != nil {
			t.Fatal(err)
		}
		w.login("bob/pad").send("<message to='alice@example.com' type='chat'><body>new</body></message>")
		w.settle()
		from := func(body string) string {
			return "<message xmlns='jabber:client' from='bob@example.com/x' to='alice@example.com' type='chat'><body>" + body + "</body></message>"
		}
		letters := "<offline-messages>" + from("waits") + "</offline-messages>"
		history := "<archive xmlns='urn:xmpp:pie:0#mam'>" +
			archived("1", "1999-05-01T10:00:00Z", from("one")) +
			archived("1", "1999-05-01T10:00:05Z", from("two, with the id of one")) +
			archived("", "1999-05-01T10:00:05Z", "<message xmlns='jabber:client' to='bob@example.com'><body>three, without an id</body></message>") +
			archived("4", "1999-05-01T10:00:05.5Z", "<message xmlns='jabber:client' from='alice@example.com/x' to='bob@example.com'><body>four</body><stanza-id xmlns='urn:xmpp:sid:0' by='alice@example.com' id='4'/></message>") +
			archived("5", "1999-05-01T10:00:06Z", from("waits")) +
			archived("6", "yesterday", from("no time")) +
			archived("7", "1999-05-01T10:00:06Z", "<message xmlns='jabber:client' from='eve@example.com' to='bob@example.com'><body>of others</body></message>") +
			archived("8", "1999-05-01T10:00:06Z", "") + "</archive>"
		for i, want := range []int{4, 0} {
			operate[migration.Taken](w, "user.import", &migration.Piece{User: "alice@example.com", XML: letters})
			if took := operate[migration.Taken](w, "user.import", &migration.Piece{User: "alice@example.com", XML: history}); took.Messages != want || len(took.Left) != 3 {
				t.Errorf("import %d: %+v", i+1, took)
			}
		}
		whole := w.whole("alice@example.com")
		whole = whole[strings.Index(whole, "<archive"):strings.Index(whole, "<offline-messages")]
		var texts []string
		for _, part := range strings.Split(whole, "<body>")[1:] {
			text, _, _ := strings.Cut(part, "</body>")
			texts = append(texts, text)
		}
		if got, want := strings.Join(texts, "; "), "one; two, with the id of one; three, without an id; four; new; waits"; got != want {
			t.Errorf("the archive has %s, want %s", got, want)
		}
		if strings.Contains(whole, "stanza-id") || !strings.Contains(whole, `id="4"><forwarded xmlns="urn:xmpp:forward:0"><delay xmlns="urn:xmpp:delay" stamp="1999-05-01T10:00:05.500000Z"/>`) {
			t.Errorf("ids or times are not those of the other server: %s", whole)
		}
		if took := operate[migration.Taken](w, "user.import", &migration.Piece{User: "alice@example.com", XML: whole}); took.Messages != 0 || len(took.Left) != 0 {
			t.Errorf("the export brings something new: %+v", took)
		}
		// what a deleted account leaves goes soon, so it is not there already for one that comes after it
		account := w.whole("alice@example.com")
		w.must(user.EraseEntry("alice@example.com"))
		if took := operate[migration.Taken](w, "user.import", &migration.Piece{User: "alice@example.com", XML: account, Recreate: true}); !took.Created || took.Messages != 4 || took.Kinds.Of(migrate.Offline).Imported != 2 {
			t.Errorf("an account that was deleted comes back: %+v", took)
		}
		w.must(config.SetEntry("retention.grace", "0s", 0))
		w.must(config.SetEntry("archive.max_age", "24h", 0))
		w.settle()
		if took := operate[migration.Taken](w, "user.import", &migration.Piece{User: "bob@example.com", XML: history}); took.Old != 5 || took.Messages != 0 {
			t.Errorf("messages that are too old: %+v", took)
		}
	})
}

// TestImportIntoReusedJID: the copies that an earlier holder of the JID keeps do not count as imported.
func TestImportIntoReusedJID(t *testing.T) {
	const waiting = "<message xmlns='jabber:client' from='nurse@example.org/x' to='alice@example.com' type='chat'><body>Madam!</body></message>"
	letters := "<offline-messages>" + waiting + "</offline-messages>"
	history := "<archive xmlns='urn:xmpp:pie:0#mam'>" + archived("1", "1999-05-01T10:00:00Z", waiting) + "</archive>"
	leave := map[string]func(*world) *log.Entry{
		"deleted": func(w *world) *log.Entry { return user.DeleteEntry(w.machine, at("alice")) },
		"renamed": func(*world) *log.Entry { return user.RenameEntry(at("alice"), at("former")) },
	}
	for how, entry := range leave {
		for kind, xml := range map[migrate.Kind]string{migrate.Offline: letters, migrate.Archived: history} {
			t.Run(how+"/"+string(kind), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					if _, err := (keeper{w}).Propose(t.Context(), cluster.MessageVersionEntry(log.NewestVersion)); err != nil {
						t.Fatal(err)
					}
					operate[migration.Taken](w, "user.import", &migration.Piece{User: at("alice"), XML: letters})
					w.must(entry(w))
					w.finishRenames()
					for i, want := range []int{1, 0} {
						took := operate[migration.Taken](w, "user.import", &migration.Piece{User: at("alice"), XML: xml, Recreate: i == 0})
						if took.Kinds.Of(kind).Imported != want {
							t.Errorf("import %d: %+v", i+1, took)
						}
					}
					if archive, _, _ := strings.Cut(w.whole(at("alice")), "<offline-messages"); strings.Count(archive, "Madam!") != 1 {
						t.Errorf("the new account's archive must have the message once: %s", archive)
					}
				})
			})
		}
	}
}

// TestImportDuringRenameBack: the account's own offline message is found while it still names the former JID.
func TestImportDuringRenameBack(t *testing.T) {
	const waiting = "<message xmlns='jabber:client' from='nurse@example.org/x' to='alice@example.com' type='chat'><body>Madam!</body></message>"
	inWorld(t, func(t *testing.T, w *world) {
		operate[migration.Taken](w, "user.import", &migration.Piece{User: at("alice"), XML: "<offline-messages>" + waiting + "</offline-messages>"})
		w.must(user.RenameEntry(at("alice"), at("former")))
		w.finishRenames()
		w.must(user.RenameEntry(at("former"), at("alice")))
		history := "<archive xmlns='urn:xmpp:pie:0#mam'>" + archived("1", "1999-05-01T10:00:00Z", waiting) + "</archive>"
		if took := operate[migration.Taken](w, "user.import", &migration.Piece{User: at("alice"), XML: history}); took.Messages != 0 || len(took.Left) != 0 {
			t.Errorf("the archived twin of the offline message: %+v", took)
		}
	})
}

func TestImportSkipsRenamedUsers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for _, name := range []string{"renamed", "deleted"} {
			w.addUser(name, false)
		}
		w.must(user.RenameEntry(at("renamed"), at("now")))
		if pending, ok := user.PendingRename(w.machine, at("now")); ok {
			w.must(user.RenamedEntry(pending))
		}
		w.must(user.EraseEntry(at("deleted")))
		for _, name := range []string{"user.import-check", "user.import"} {
			if _, err := w.tryOperation(name, &migration.Piece{User: at("renamed")}); !fault.Is(err, fault.Conflict) {
				t.Errorf("%s of a renamed user: %v", name, err)
			}
		}
		for _, in := range []migration.Piece{{User: at("deleted")}, {User: at("renamed"), Recreate: true}} {
			if !operate[migration.Taken](w, "user.import", &in).Created {
				t.Errorf("%s was not created", in.User)
			}
			operate[migration.Taken](w, "user.import", &migration.Piece{User: in.User}) // a later piece
		}
	})
}

// TestImportAwaitsPurge: the account exists, as after an interrupted import, but the deleted one's messages are still there.
func TestImportAwaitsPurge(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.addUser("alice", false)
		w.addUser("bob", false)
		w.login("bob/x").send("<message to='alice@example.com' type='chat' id='m'><body>kept</body></message>")
		w.settle()
		account := &migration.Piece{User: at("alice"), XML: w.whole(at("alice")), Recreate: true}
		time.Sleep(time.Millisecond)
		w.must(user.EraseEntry(at("alice")))
		w.must(user.CreateEntry(user.User{Name: at("alice"), IM: true}))
		operate[migration.Taken](w, "user.import", account)
		if w.finishRenames(); !strings.Contains(w.whole(at("alice")), "kept") {
			t.Error("the import after the purge has lost the message")
		}
	})
}

func TestImportSpellings(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		for value, enabled := range map[string]bool{"1": false, "True": false, "0": true, "FALSE": true, "yes": false} {
			name := at(strings.ToLower(value))
			_, err := w.tryOperation("user.import", &migration.Piece{User: name, XML: "<account xmlns='" + migrate.NSAccount + "' disabled='" + value + "'/>"})
			if u, exists := user.Get(w.machine, name); u.IM != enabled || exists != (value != "yes") || exists != (err == nil) {
				t.Errorf("disabled=%s: %+v, %v", value, u, err)
			}
		}
		misnamed := &migration.Piece{User: at("ben"), XML: "<Account xmlns='" + migrate.NSAccount + "' disabled='true'/>"}
		if _, err := w.tryOperation("user.import", misnamed); err == nil || user.Exists(w.machine, at("ben")) {
			t.Errorf("an account with a misnamed element was created: %v", err)
		}
		took := operate[migration.Taken](w, "user.import", &migration.Piece{User: at("alice"), XML: `<query xmlns='jabber:iq:roster'><item jid='a@example.org'><Group>G</Group></item></query>
<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='n'><Item id='1'/></items></pubsub>`})
		if took.Kinds.Total().Skipped != 2 {
			t.Errorf("misnamed elements: %+v", took)
		}
	})
}
