package modules_test

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	archive "muster/feature/archive/state"
	blocking "muster/feature/blocking/state"
	calendar "muster/feature/calendar/state"
	directory "muster/feature/directory/state"
	files "muster/feature/files/state"
	notify "muster/feature/notify/state"
	phones "muster/feature/phones/state"
	private "muster/feature/private/state"
	pubsub "muster/feature/pubsub/state"
	push "muster/feature/push/state"
	reports "muster/feature/reports/state"
	roles "muster/feature/roles/state"
	rooms "muster/feature/rooms/state"
	roster "muster/feature/roster/state"
	callmanager "muster/feature/sync/state"
	vcard "muster/feature/vcard/state"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/fsm/token"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/log"
)

var update = flag.Bool("update", false, "write the golden files that do not exist yet")

const goldenDir = "../../../testdata/golden"

var (
	alice      = jid.MustParse("alice@example.com")
	bob        = jid.MustParse("bob@example.com")
	lobby      = jid.MustParse("lobby@conference.example.com")
	invitation = cluster.HashToken([]byte("token"))
	agent, _   = token.ParseAgent("d4565fa7-4d72-4749-b3d3-740edbf87770")
)

func verifier(size int) user.Verifier {
	return user.Verifier{
		Iterations: 10_000, Salt: bytes.Repeat([]byte{1}, 16),
		StoredKey: bytes.Repeat([]byte{2}, size), ServerKey: bytes.Repeat([]byte{3}, size),
	}
}

func member(name string) cluster.Member {
	return cluster.Member{
		Name: name, ClusterAddr: name + ":7300", Addrs: map[string]string{"client": name + ":5222", "https": name + ":8443"},
		Software: "muster 0.1", NewestVersion: 2,
	}
}

// script has one entry of every kind, in an order in which all are accepted. helper entries prepare the ground.
type line struct {
	helper bool
	entry  *log.Entry
}

func script() []line {
	yes, email := true, "alice@example.com"
	until := fsmtest.Start.Add(time.Hour)
	return []line{
		{false, cluster.InitEntry(cluster.Init{ID: "c-1", Name: "Test", CACert: []byte("PEM"), Version: 1, Node: member("n1")})},
		{false, cluster.VersionEntry(2)},
		{false, cluster.TokenEntry(invitation, until)},
		{false, cluster.JoinEntry(invitation, member("n2"))},
		{false, cluster.StartEntry(1, "muster 0.1", 2)},
		{false, cluster.UpdateEntry(1, "n1:7301", map[string]string{"client": "n1:5222"})},
		{false, cluster.GroupEntry(cluster.Group{Name: "east", Nodes: []uint32{2}, HA: true})},
		{true, cluster.GroupEntry(cluster.Group{Name: "empty"})},
		{false, cluster.GroupRemoveEntry("empty")},
		{false, cluster.ModeEntry(cluster.Balanced)},
		{false, config.AddDomainEntry("example.com")},
		{true, config.AddDomainEntry("example.org")},
		{false, config.RemoveDomainEntry("example.org")},
		{false, config.SetEntry("roster.max_contacts", "500", 0)},
		{false, config.ResetEntry("roster.max_contacts", 0)},
		{false, user.CreateEntry(user.User{Name: alice.String(), IM: true, Presence: true, DisplayName: "Alice", SHA256: verifier(32), SHA1: verifier(20)})},
		{true, user.CreateEntry(user.User{Name: bob.String(), IM: true})},
		{false, user.UpdateEntry(alice.String(), user.Update{Admin: &yes, Email: &email})},
		{false, user.PasswordEntry(alice.String(), verifier(32), verifier(20))},
		{false, cluster.AssignEntry([]string{alice.String()}, 2)},
		{false, cluster.RebalanceEntry(10)},
		{false, cluster.SecretEntry("auth", []byte("sealed"))},
		{false, cluster.ServiceEntry(2, "presence", true)},
		{false, cluster.OverrideEntry(2, until, "maintenance")},
		{false, roster.SetEntry(alice, bob, "Bob", []string{"Friends"})},
		{false, roster.SubscriptionEntry(roster.Request{From: alice, To: bob, Type: roster.Subscribe, Payload: []byte("<presence/>")})},
		{false, roster.RemoveEntry(alice, bob)},
		{false, blocking.AddEntry(alice, []jid.JID{bob})},
		{false, blocking.RemoveEntry(alice, []jid.JID{bob})},
		{false, private.SetEntry(alice, "storage", "storage:bookmarks", []byte("<storage xmlns='storage:bookmarks'/>"))},
		{false, vcard.SetEntry(alice, []byte("<vCard xmlns='vcard-temp'/>"))},
		{false, pubsub.PublishEntry(alice, "urn:xmpp:bookmarks:1", []pubsub.Given{{Name: pubsub.MaxItems, Values: []string{"max"}}}, pubsub.Item{ID: "room@example.com", XML: []byte("<x xmlns='urn:x'/>")}, pubsub.Item{ID: "old"})},
		{false, pubsub.RetractEntry(alice, "urn:xmpp:bookmarks:1", true, "old")},
		{false, pubsub.CreateEntry(alice, "other", []pubsub.Given{{Name: pubsub.AccessModel, Values: []string{"open"}}})},
		{false, pubsub.AffiliateEntry(alice, "other", bob, "member")},
		{true, pubsub.CreateEntry(bob, "his", nil)},
		{true, pubsub.SubscribeEntry(bob, "his", alice, "subscribed")},
		{false, pubsub.DeleteEntry(alice, "other")},
		{false, token.VoidEntry(token.Void{User: alice.String(), Agent: agent, Before: token.DayOf(fsmtest.Start) + 1})},
		{true, cluster.GroupEntry(cluster.Group{Name: "east", Nodes: []uint32{2, 1}, HA: true})},
		{true, cluster.StartEntry(2, "muster 0.1", 2)},
		{false, cluster.ServiceFailoverEntry(1, "client-connections: failed")},
		{false, cluster.FallbackStepEntry(1, 128, cluster.Automatic)},
		{false, cluster.BalanceEntry(true)},
		{false, archive.SetEntry(alice, archive.Prefs{Default: archive.Roster, Always: []string{bob.String()}, Never: []string{"carol@example.org/phone"}})},
		{false, audit.Entry(audit.Note{Operation: "user.delete", Subject: bob.String(), Code: fault.NotFound, Text: "no such user"})},
		{false, rooms.SetEntry(rooms.Change{Room: lobby, Limit: 10, Create: true, Avatar: []byte("<vCard xmlns='vcard-temp'/>"),
			Config:  &rooms.Config{Name: "Lobby", Description: "For all", Persistent: true, MembersOnly: true, Password: "secret", PrivateMessages: 1, History: 6},
			Subject: &rooms.Subject{Text: "Lunch", Nick: "Alice", Time: fsmtest.Start},
			People:  []rooms.Person{{JID: alice.String(), Affiliation: rooms.Owner, Nick: "Alice"}, {JID: "example.org", Affiliation: rooms.Outcast, Reason: "no"}}})},
		{false, rooms.DestroyEntry(lobby)},
		{false, roles.SetEntry(alice.String(), operation.HelpDesk)},
		{false, roles.EndEntry(agent[:], fsmtest.Start.Add(time.Hour))},
		{false, roles.TokenEntry(roles.Token{Hash: roles.HashToken("secret"), Name: "backup", Owner: alice.String(), Role: operation.Reader, Expires: fsmtest.Start.Add(time.Hour)})},
		{false, roles.RevokeEntry("backup")},
		{false, push.EnableEntry(alice, push.Service{JID: jid.MustParse("push.example.org"), Node: "n1", Resource: "phone", Options: []byte("<x xmlns='jabber:x:data'/>")})},
		{false, reports.PutEntry(reports.Report{Reporter: alice, Reported: bob, Reason: "urn:xmpp:reporting:spam", Text: "every day", Messages: []string{"a1"}})},
		{false, callmanager.PeopleEntry([]string{alice.String()}, map[string]callmanager.Person{alice.String(): {UUID: "0e9a41c2-77d0-4b1f-9c55-3d2e1f00a7b1", UserID: "Alice", Name: "Alice Liddell", Email: "alice@example.org", Gone: "removed"}})},
		{false, callmanager.StatusEntry(callmanager.Status{Server: "cucm1:8443", Release: "15.0.1", Schema: "15.0", Read: 5, Enabled: 4, Pairs: []callmanager.Pair{{Address: "ada@example.com", User: "ada", Other: "Ada"}}, AllPairs: 1,
			Refusals: []callmanager.Refusal{{UserID: "x", Why: "no"}}, AllRefusals: 1, Losses: 2, Lost: []string{bob.String()}})},
		{false, callmanager.ConfirmEntry("", 2, until)},
		{false, callmanager.ManagerEntry(callmanager.Manager{Name: "berlin", Servers: "cucm1.berlin.example.com", User: "muster", Certificate: "PEM"})},
		{false, callmanager.LinesEntry([]callmanager.Holder{{Address: alice.String(), Lines: []callmanager.Line{{Device: "SEP001122334455", Description: "Alice's desk", Number: "2001", Presence: true}}}})},
		{false, notify.NoteEntry([]notify.Alarm{{Name: "node-down/n2", Severity: "critical", Reason: "n2 is down", Since: fsmtest.Start, Nodes: []string{"n1"}, Stage: 1}}, []string{"disk-space@n1"})},
		{false, notify.ToldEntry("mail", 1)},
		{false, phones.LineEntry(alice, "+15550100")},
		{false, directory.ChangeEntry("group-1", "Sales", []string{alice.String(), bob.String()}, []string{"carol@example.com"})},
		{false, files.PutEntry(files.File{ID: "f1", Owner: alice.String(), Name: "holiday.jpg", Type: "image/jpeg", Size: 5, Digest: bytes.Repeat([]byte{7}, 32), Copy: "f1.a", Holders: []uint32{1}})},
		{false, files.HoldEntry(files.File{ID: "f1", Holders: []uint32{1, 2}})},
		{false, files.JudgeEntry("f1", files.Refused, "it holds a virus")},
		{false, files.TrailEntry(files.Event{Time: time.Unix(1_700_000_000, 0), Mark: 7, What: files.Sent, File: "f1", Name: "holiday.jpg", Size: 5, Owner: alice.String(), Who: alice.String(), To: bob.String(), From: "192.0.2.1"})},
		{false, files.ForgetEntry(time.Unix(1_600_000_000, 0))},
		{false, files.RemoveEntry("f1")},
		{true, files.PutEntry(files.File{ID: "f2", Owner: alice.String(), Name: "work.pdf", Digest: bytes.Repeat([]byte{8}, 32), Copy: "f2.a", Holders: []uint32{1}})},
		{false, reports.KeepEntry("settings-20260501-120000", "settings", alice.String(), 2, []byte("packed"))},
		{false, reports.DropEntry("settings-20260501-120000")},
		{false, conditional()},
		{false, cluster.PublisherEntry(2)},
		{false, cluster.DownEntry(1, 5)},
		{false, cluster.RemoveEntry(1)},
		{false, user.DeleteEntry(bob.String())},
		{true, cluster.StartEntry(2, "muster 0.1", 3)},
		{true, cluster.VersionEntry(3)}, // what came with it stands below
		{false, files.CopiedEntry("f1")},
		{false, calendar.PersonEntry(alice, calendar.Person{Off: true, Mailbox: "a.liddell@corp.example.com"})},
		{true, cluster.StartEntry(2, "muster 0.1", 4)},
		{true, cluster.VersionEntry(4)},
		{true, pubsub.CreateEntry(alice, "guests", []pubsub.Given{{Name: pubsub.PublishModel, Values: []string{"open"}}, {Name: pubsub.MaxItems, Values: []string{"max"}}})},
		{false, pubsub.ContributeEntry(alice, "guests", jid.MustParse("carol@example.org"), []pubsub.Given{{Name: pubsub.PublishModel, Values: []string{"open"}}}, []pubsub.Item{{ID: "a", XML: []byte("<x xmlns='urn:x'/>")}}, true)},
		{false, pubsub.SubscribeWithEntry(alice, "guests", jid.MustParse("carol@example.org/phone"), "subscribed", []pubsub.Given{{Name: pubsub.Expire, Values: []string{"presence"}}})},
		{false, pubsub.LapseEntry([]pubsub.Lease{{User: alice, Node: "guests", JID: jid.MustParse("carol@example.org/phone"), End: "presence"}})},
		{true, cluster.StartEntry(2, "muster 0.1", 5)},
		{true, cluster.VersionEntry(5)},
		{false, user.PurgedEntry(user.Tombstone{Name: bob.String(), Index: 7})},
		{false, restore.RecordEntry(restore.Source{ClusterID: "c-0", Name: "Test", Taken: fsmtest.Start, Nodes: []uint32{1, 2}})},
		{false, restore.ConfirmEntry()},
		{false, restore.DeletedEntry(files.BucketSystem, "c-0/f1.a")},
		{false, cluster.SiteEntry(2, "east")},
		{false, user.RotateSIPEntry(alice.String())},
		{true, user.CreateEntry(user.User{Name: "lea@" + alice.Domain, IM: true})},
		{false, user.DirectoryEntry(user.User{Name: "lea@" + alice.Domain}, user.Directory{Status: user.DirectoryDisabled, ID: "1", PasswordSet: 2})},
		{true, config.SetEntry("rooms.administrators", alice.String(), 0)},
	}
}

// conditional is a change of a setting that has its default.
func conditional() *log.Entry {
	e, err := fsm.If(fsm.Condition{Table: config.SettingTable, Key: config.SettingKey("ha.fallback_rate", 0)}, config.SetEntry("ha.fallback_rate", "600", 0))
	if err != nil {
		panic(err)
	}
	return e
}

func goldenFile(k log.Kind) string { return filepath.Join(goldenDir, k.String()+".v1.bin") }

// stamp fills in the envelope that golden records carry.
func stamp(e *log.Entry) *log.Entry {
	e.Key, e.Node, e.Actor, e.Surface, e.Trace = "golden-"+e.Kind.String(), 1, "local:0", "cli", "trace"
	e.Time = fsmtest.Start
	return e
}

// TestGolden demands that the records which earlier releases wrote still
// decode and apply, and that today's constructors still write the same bytes.
func TestGolden(t *testing.T) {
	seen := map[log.Kind]bool{}
	replay(t, fsmtest.New(t, modules.Control()...), script(), seen)
	replay(t, fsmtest.NewMessage(t, modules.Message()...), messageScript(), seen)
	for _, k := range log.Kinds() {
		if !seen[k.Kind] {
			t.Errorf("kind %s has no golden record", k.Name)
		}
	}
}

// replay applies a script's golden records.
func replay(t *testing.T, r *fsmtest.Rig, lines []line, seen map[log.Kind]bool) {
	t.Helper()
	for _, l := range lines {
		record := fsmtest.Record(t, r.M.Applied()+1, stamp(l.entry))
		if l.helper {
			l.entry.Key = ""
			record = fsmtest.Record(t, r.M.Applied()+1, l.entry)
		} else {
			seen[l.entry.Kind] = true
			record = golden(t, l.entry.Kind, record)
		}
		for _, res := range r.M.Apply(r.M.Applied()+1, record) {
			if res.Err != nil {
				t.Fatalf("%v at index %d: %v", l.entry.Kind, res.Index, res.Err)
			}
		}
		if err := r.M.Halted(); err != nil {
			t.Fatal(err)
		}
	}
	r.Verify()
}

func golden(t *testing.T, k log.Kind, record []byte) []byte {
	t.Helper()
	want, err := os.ReadFile(goldenFile(k))
	if os.IsNotExist(err) && *update {
		if err := os.WriteFile(goldenFile(k), record, 0o644); err != nil {
			t.Fatal(err)
		}
		return record
	}
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(record, want) {
		t.Errorf("%v is written differently now: a kind's encoding may only grow\n got %x\nwant %x", k, record, want)
	}
	return want
}

// TestEveryGoldenFileHasAKind finds golden files that nothing reads.
func TestEveryGoldenFileHasAKind(t *testing.T) {
	known := map[string]bool{}
	for _, k := range log.Kinds() {
		known[filepath.Base(goldenFile(k.Kind))] = true
	}
	files, err := filepath.Glob(filepath.Join(goldenDir, "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, f := range files {
		if !known[filepath.Base(f)] {
			t.Errorf("%s belongs to no kind", f)
		}
	}
}

func TestEveryKindHasAHandler(t *testing.T) {
	for name, mods := range map[log.Name][]fsm.Module{log.Control: modules.Control(), log.Message: modules.Message()} {
		have := map[log.Kind]bool{}
		for _, m := range mods {
			for k := range m.Handlers {
				have[k] = true
			}
		}
		for _, k := range log.Kinds() {
			if k.Log == name && !have[k.Kind] {
				t.Errorf("nobody handles %s", k.Name)
			}
		}
	}
}
