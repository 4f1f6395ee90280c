package main

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/configfile"
	"muster/cmd/internal/nodetest"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	files "muster/feature/filetransfer/files/state"
	bots "muster/feature/identity/bots/state"
	details "muster/feature/identity/details/state"
	directory "muster/feature/identity/groups/state"
	phones "muster/feature/identity/phones/state"
	roles "muster/feature/identity/roles/state"
	acknowledgements "muster/feature/messaging/acknowledgements/state"
	duties "muster/feature/messaging/duties/state"
	membership "muster/feature/messaging/membership/state"
	messagestate "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	push "muster/feature/messaging/push/state"
	rooms "muster/feature/messaging/rooms/state"
	calendar "muster/feature/presence/calendar/state"
	reports "muster/feature/records/reports/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
	"muster/log"
	"muster/replication/backup"
)

// release holds what the releases of docs/releases.md wrote, in a folder for each format; its README says how it was made.
const release = "../../testdata/release"

// formatChecks has the check of each format's content, starting with format 1.
var formatChecks = []func(*testing.T, *rig){
	checkRelease, checkSecondFormat, checkThirdFormat, checkFourthFormat, checkFifthFormat, checkSixthFormat,
	checkSeventhFormat, checkEighthFormat, checkNinthFormat, checkTenthFormat,
}

// The first formats whose folders have an archived log, the directory of a killed node, and a configuration file.
const (
	firstArchivingFormat = 6
	firstKilledFormat    = 7
	firstExportedFormat  = 9
)

// eachFormat runs a test with the folder and the check of each format from first on.
func eachFormat(t *testing.T, first int, test func(t *testing.T, folder string, check func(*testing.T, *rig))) {
	for format := first; format <= len(formatChecks); format++ {
		name := fmt.Sprint("format", format)
		nodetest.Subtest(t, name, func(t *testing.T) { test(t, filepath.Join(release, name), formatChecks[format-1]) })
	}
}

func TestEveryReleaseHasAFormatCheck(t *testing.T) {
	if len(formatChecks) != int(log.ServingVersion) {
		t.Errorf("%d formats are checked, but the previous release has format %d", len(formatChecks), log.ServingVersion)
	}
}

// TestDataDirectoriesOfTheReleases also replays each directory's Raft logs from their first record. Today's handlers
// must arrive at the digests that the release stored.
func TestDataDirectoriesOfTheReleases(t *testing.T) {
	eachFormat(t, 1, func(t *testing.T, folder string, check func(*testing.T, *rig)) {
		r, stored := startOnDirectory(t, filepath.Join(folder, "data.tar.gz"))
		for name, state := range stored {
			expectKept(t, r, name, state.rows, changedByStart)
			expectDigests(t, name, replayed(t, r, name, state.Index).digests, state.digests)
		}

		check(t, r)
	})
}

func TestKilledNodesOfTheReleases(t *testing.T) {
	slow.Test(t)
	eachFormat(t, firstKilledFormat, func(t *testing.T, folder string, check func(*testing.T, *rig)) {
		r, stored := startOnDirectory(t, filepath.Join(folder, "killed.tar.gz"))
		for name, last := range readJSON[map[log.Name]digests](t, filepath.Join(folder, "killed.json")) {
			if name == log.Message && stored[name].Index >= last.Index {
				t.Errorf("the stored %s log has no unapplied records; kill the node again", name)
			}
			state := replayed(t, r, name, last.Index)
			expectDigests(t, name, state.digests, last)
			expectKept(t, r, name, state.rows, slices.Concat(changedByStart, sessionTables))
		}

		r.expectOffline(0, "tara", "last words")
		check(t, r)
	})
}

func TestBackupsOfTheReleases(t *testing.T) {
	slow.Test(t)
	eachFormat(t, 1, func(t *testing.T, folder string, check func(*testing.T, *rig)) {
		r, _ := startOnBackup(t, backup.Input{Path: filepath.Join(folder, "backup.mbk")})
		check(t, r)
	})
}

// TestArchivedLogsOfTheReleases restores the backup of an empty cluster to each moment for which the release has
// computed the digests.
func TestArchivedLogsOfTheReleases(t *testing.T) {
	slow.Test(t)
	for format := firstArchivingFormat; format <= len(formatChecks); format++ {
		folder := filepath.Join(release, fmt.Sprint("format", format))
		moments := readJSON[map[time.Time]map[log.Name]digests](t, filepath.Join(folder, "repository.json"))
		for i, moment := range slices.SortedFunc(maps.Keys(moments), time.Time.Compare) {
			nodetest.Subtest(t, fmt.Sprintf("format%d/moment%d", format, i+1), func(t *testing.T) {
				dir := t.TempDir()
				unpack(t, filepath.Join(folder, "repository.tar.gz"), dir)
				files, _ := filepath.Glob(filepath.Join(dir, "repository", "*.mbk"))
				if len(files) != 1 {
					t.Fatalf("the repository has the backups %v, want one", files)
				}

				r, restored := startOnBackup(t, backup.Input{Path: files[0], Replay: backup.ReplayRequired, Until: moment})
				for name, want := range moments[moment] {
					expectDigests(t, name, restored[name].digests, want)
				}
				formatChecks[format-1](t, r)
			})
		}
	}
}

// TestConfigurationFilesOfTheReleases applies files that name settings as the releases stored them, including retired ones.
func TestConfigurationFilesOfTheReleases(t *testing.T) {
	eachFormat(t, firstExportedFormat, func(t *testing.T, folder string, _ func(*testing.T, *rig)) {
		file, err := os.ReadFile(filepath.Join(folder, "configuration.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		r := rigOn(t, "n1", func(c bootstrap.Config) { nodetest.Init(t, c, domain) })
		r.users("alice", "bob")

		request := configfile.Request{YAML: string(file), AcceptDeletion: true, AcceptNewHolders: true}
		r.call(0, http.MethodPost, "/config", request, &configfile.Plan{})

		s := r.nodes[0].State()
		settings := map[string]string{
			"ldap.base": "ou=people,dc=example,dc=test", "ldap.kind": "active-directory", "ldap.timeout": "5s",
			"ldap.servers": "ldaps://127.0.0.1:1", "cucm.user": "muster-axl", "cucm.interval": "2m",
			"cucm.write_dnd": "true", "presence.away_when_lost": "true", "presence.end_times": "true",
			"rooms.remote_join": "invited", "rooms.history": "30", "backup.keep": "7", "backup.deduplicate": "true",
			"archive.max_age": "8760h0m0s", "roster.max_contacts": "500",
		}
		if filepath.Base(folder) != "format9" {
			maps.Copy(settings, map[string]string{"search.groups": "@contacts, Legal", "rooms.for_groups": "Legal", "chat.idle_timeout": "15m"})
		}
		for name, want := range settings {
			if _, retired := config.Retired(name); retired {
				continue
			}
			if got, _, _ := config.Effective(s, name, 0); got != want {
				t.Errorf("%s is %q, want %q", name, got, want)
			}
		}
		if !config.IsDomain(s, "second.test") {
			t.Errorf("the domains are %v", config.Domains(s))
		}
		for name, want := range map[string]operation.Role{"alice": operation.HelpDesk, "bob": operation.Auditor} {
			if got := roles.Get(s, name+"@"+domain); got != want {
				t.Errorf("%s has the role %v, want %v", name, got, want)
			}
		}

		var plan configfile.Plan
		r.call(0, http.MethodPost, "/config/diff", request, &plan)
		if len(plan.Changes) > 0 {
			t.Errorf("the applied file still differs: %+v", plan.Changes)
		}
	})
}

func checkRelease(t *testing.T, r *rig) {
	t.Helper()
	n := r.nodes[0]
	address := func(name string) jid.JID { return jid.MustParse(name + "@" + domain) }
	for _, name := range []string{"alice", "bob", "carol"} {
		if _, ok := user.Get(n.State(), name+"@"+domain); !ok {
			t.Errorf("%s is gone", name)
		}
	}
	if u, ok := user.Get(n.State(), "admin@"+domain); !ok || !u.Admin || u.DisplayName != "Admin of Release" {
		t.Errorf("the administrator is %+v", u)
	}
	if item, ok := roster.Get(n.State(), address("alice"), address("bob")); !ok || item.Sub != roster.Both || item.Name != "Robert" || fmt.Sprint(item.Groups) != "[Office]" {
		t.Errorf("alice's contact bob is %+v", item)
	}
	if list := blocking.List(n.State(), address("alice")); fmt.Sprint(list) != "[spam@other.test]" {
		t.Errorf("alice blocks %v", list)
	}
	for owner, want := range map[string]int{"alice": 5, "bob": 3, "carol": 2} {
		page, err := messagestate.Read(n.MessageState(), messagestate.Query{Owner: owner + "@" + domain, Max: 100})
		if err != nil || len(page.Messages) != want {
			t.Errorf("the archive of %s has %d messages, want %d: %v", owner, len(page.Messages), want, err)
		}
	}
	r.expectOffline(0, "carol", "waits 0", "waits 1")
	alice, carol := r.login(0, "alice", false), r.login(0, "carol", true) // the passwords are good
	carol.say(alice.address(), "read at last")
	alice.hears("read at last")
}

// checkSecondFormat looks at what came with cluster version 2, too.
func checkSecondFormat(t *testing.T, r *rig) {
	t.Helper()
	checkRelease(t, r)
	s, alice, bob, carol := r.nodes[0].State(), jid.MustParse("alice@"+domain), jid.MustParse("bob@"+domain), jid.MustParse("carol@"+domain)
	lobby := jid.MustParse("lobby@conference." + domain)
	if room, ok := rooms.Get(s, lobby); !ok || room.Config.Name != "The lobby" || rooms.PersonOf(s, lobby, bob).Affiliation != rooms.Member {
		t.Errorf("the room is %+v, bob in it %+v", room, rooms.PersonOf(s, lobby, bob))
	}
	if page, err := messagestate.Read(r.nodes[0].MessageState(), messagestate.Query{Owner: lobby.String(), Max: 100}); err != nil || len(page.Messages) != 1 {
		t.Errorf("the room's archive has %d messages, want 1: %v", len(page.Messages), err)
	}
	if _, ok := pubsub.GetItem(s, alice, "urn:xmpp:bookmarks:1", lobby.String()); !ok {
		t.Error("alice's bookmark is gone")
	}
	if role := roles.Get(s, carol.String()); role != operation.HelpDesk {
		t.Errorf("carol's role is %v", role)
	}
	if services := push.List(s, alice); len(services) != 1 {
		t.Errorf("alice's phone is woken by %v", services)
	}
	if all := files.Of(s, alice); len(all) != 1 || all[0].Name != "plan.txt" || all[0].Size != 7 {
		t.Errorf("alice's files are %+v", all)
	}
	if line, kept := phones.Line(s, bob), reports.AllKept(s); line != "8001" || len(kept) != 1 {
		t.Errorf("bob's line is %q, and %d reports are kept", line, len(kept))
	}
}

// checkThirdFormat looks at what came with cluster version 3, too.
func checkThirdFormat(t *testing.T, r *rig) {
	t.Helper()
	s, alice, dora := r.nodes[0].State(), jid.MustParse("alice@"+domain), "dora@"+domain
	if p := calendar.Of(s, alice.String()); p.Off || p.Mailbox != "a.liddell@example.test" {
		t.Errorf("alice's calendar is %+v", p)
	}
	if got, _, _ := config.Effective(s, "rooms.max_temporary", 0); got != "900" {
		t.Errorf("rooms.max_temporary is %s", got)
	}
	page, err := messagestate.Read(r.nodes[0].MessageState(), messagestate.Query{Owner: dora, Max: 100})
	if err != nil || len(page.Messages) != 2 || page.Messages[0].Time.Year() != 2020 {
		t.Errorf("the archive that dora brought from another server is %+v: %v", page.Messages, err)
	}
	checkSecondFormat(t, r)
}

// checkFourthFormat also checks the data of cluster version 4.
func checkFourthFormat(t *testing.T, r *rig) {
	t.Helper()
	s := r.nodes[0].State()
	if got, _, _ := config.Effective(s, "pubsub.max_contributor_bytes", 0); got != "4096" {
		t.Errorf("pubsub.max_contributor_bytes is %s", got)
	}
	if item, ok := pubsub.GetItem(s, jid.MustParse("alice@"+domain), "wall", "note"); !ok || item.Author != "bob@"+domain {
		t.Errorf("bob's item in alice's node is %+v", item)
	}
	checkThirdFormat(t, r)
}

// checkFifthFormat also checks the data of cluster version 5.
func checkFifthFormat(t *testing.T, r *rig) {
	t.Helper()
	s := r.nodes[0].State()
	if got, _, _ := config.Effective(s, "cache.size", 0); got != "128" {
		t.Errorf("cache.size is %s", got)
	}
	if holds := holdsNamed(s, "case-5"); len(holds) != 1 || holds[0].Reason != "Release test" {
		t.Errorf("the legal holds are %+v", holds)
	}
	checkFourthFormat(t, r)
}

// checkSixthFormat also checks the data of cluster version 6. erin was renamed to erin.new, and her JID was reused.
func checkSixthFormat(t *testing.T, r *rig) {
	t.Helper()
	s, bot, frank := r.nodes[0].State(), "alerts-bot@"+domain, "frank@"+domain
	if got, _, _ := config.Effective(s, "bots.message_rate", 0); got != "7" {
		t.Errorf("bots.message_rate is %s", got)
	}
	if hooks := bots.All(s); bots.BotID(s, bot) == 0 || len(hooks) != 1 || hooks[0].Account != bot || hooks[0].Target != frank {
		t.Errorf("the bots are %v, with the webhooks %v", bots.Bots(s), hooks)
	}
	if group, _ := directory.RosterOf(s, directory.LocalID("Traders")); !slices.Equal(group.Members, []string{"erin.new@" + domain, frank}) {
		t.Errorf("the roster group is %+v", group)
	}
	for name, body := range map[string]string{"erin.new": "first holder", "erin": "second holder"} {
		for _, q := range []messagestate.Query{{Owner: name + "@" + domain, Max: 100}, {Owner: frank, With: name + "@" + domain, Max: 100}} {
			page, err := messagestate.Read(r.nodes[0].MessageState(), q)
			if err != nil || len(page.Messages) != 1 || !bytes.Contains(page.Messages[0].XML, []byte(body)) {
				t.Errorf("the archive of %s with %q has %d messages, want only %q: %v", q.Owner, q.With, len(page.Messages), body, err)
			}
		}
	}
	checkFifthFormat(t, r)
}

func holdsNamed(s fsm.Reader, name string) []compliance.Hold {
	return slices.DeleteFunc(compliance.Holds(s), func(h compliance.Hold) bool { return h.Name != name })
}

// checkSeventhFormat also checks the data of cluster version 7. hugo was deleted, and his JID was reused.
func checkSeventhFormat(t *testing.T, r *rig) {
	t.Helper()
	s, gina, hugo, ines := r.nodes[0].State(), "gina@"+domain, "hugo@"+domain, "ines@"+domain
	if members := directory.JIDs(s, directory.LocalID("Legal")); !slices.Equal(members, []string{gina, ines}) {
		t.Errorf("the user group has the members %v", members)
	}
	if role := roles.Get(s, ines); role != operation.Auditor {
		t.Errorf("the group gives ines the role %v", role)
	}
	if held := compliance.Held(s).Listed; !held[ines] {
		t.Errorf("the group's legal hold covers %v", held)
	}
	if !membership.Bookmarked(s, "legal@conference."+domain, ines) {
		t.Error("ines is no member of the group's room")
	}

	if chats := rooms.GroupChats(s); len(chats) != 1 {
		t.Errorf("the group chats are %v", chats)
	}
	if queue := audit.QueueOf(s); queue.Removed != 0 || queue.Len() == 0 {
		t.Errorf("the queue for the SIEM is %+v", queue)
	}

	deleted := user.DeletedWith(s, hugo)
	if len(deleted) != 1 {
		t.Fatalf("the restorable users are %+v", deleted)
	}
	for with, want := range map[string]int{deleted[0].Alias: 1, hugo: 0} {
		page, err := messagestate.Read(r.nodes[0].MessageState(), messagestate.Query{Owner: gina, With: with, Max: 100})
		if err != nil || len(page.Messages) != want {
			t.Errorf("gina's archive has %d messages with %s, want %d: %v", len(page.Messages), with, want, err)
		}
	}
	checkSixthFormat(t, r)
}

// checkEighthFormat also checks the data of cluster version 8.
func checkEighthFormat(t *testing.T, r *rig) {
	t.Helper()
	s, kim, lena := r.nodes[0].State(), jid.MustParse("kim@"+domain), jid.MustParse("lena@"+domain)
	if got, _, _ := config.Effective(s, "calls.meeting_token_lifetime", 0); got != "45m" {
		t.Errorf("calls.meeting_token_lifetime is %s", got)
	}
	if ids, known := directory.OfDeleted(s, "jon@"+domain); !known || !slices.Equal(ids, []string{directory.LocalID("Research")}) {
		t.Errorf("the erased user had the groups %v; known: %v", ids, known)
	}
	if deleted := user.DeletedWith(s, "mia@sold.test"); len(deleted) != 1 || config.IsDomain(s, "sold.test") {
		t.Errorf("the restorable users of the removed domain are %+v", deleted)
	}
	if nils, _ := user.Get(s, "nils@"+domain); !nils.HasPassword() || !nils.FollowsDirectory() {
		t.Errorf("the LDAP user with a password from help desk is %+v", nils)
	}

	if item, _ := roster.Get(s, lena, kim); !item.PendingIn || len(roster.AllUnsent(s)) != 0 {
		t.Errorf("kim's subscription request is %+v; unsent: %+v", item, roster.AllUnsent(s))
	}
	lists := blocking.PrivacyOf(s, kim)
	if l := lists.ByID(lists.Default); l == nil || len(l.Items) != 1 || l.Items[0].Value != "frank@"+domain || !l.Items[0].Deny {
		t.Errorf("kim's default privacy list is %+v", l)
	}
	if all := files.Of(s, kim); len(all) != 1 || !all[0].Retracted {
		t.Errorf("kim's files are %+v", all)
	}
	if chat, _ := rooms.Get(s, jid.MustParse(fmt.Sprintf("group-chat-%024d@conference.%s", 7, domain))); len(chat.Awaited) != 1 {
		t.Errorf("the group chat awaits %v", chat.Awaited)
	}

	var removal audit.Event
	audit.ScanBack(s, 0, func(e audit.Event) bool {
		removal = e
		return e.Operation != "domain.remove" || e.Subject != "sold.test"
	})
	if removal.Subject != "sold.test" || removal.ID == "" || !removal.Applied {
		t.Errorf("the audit entry of the domain's removal is %+v", removal)
	}

	checkEighthMessages(t, r.nodes[0].MessageState())
	checkSeventhFormat(t, r)
}

// checkEighthMessages checks the marks of plain messages, and the index of transfers from peer clusters.
func checkEighthMessages(t *testing.T, s fsm.Reader) {
	t.Helper()
	kim, lena := "kim@"+domain, "lena@"+domain
	for amendments, want := range map[bool]int{false: 3, true: 1} {
		read := 0
		messagestate.Walk(s, messagestate.Range{Owner: kim, With: lena, Amendments: amendments}, func(*messagestate.Message) bool {
			read++
			return true
		})
		if read != want {
			t.Errorf("a walk through kim's archive reads %d messages, want %d; only amendments: %v", read, want, amendments)
		}
	}

	if transfers := messagestate.TransfersTo(s, kim); len(transfers) != 1 {
		t.Errorf("the transfers to kim are %+v", transfers)
	}
}

// checkNinthFormat also checks the data of cluster version 9.
func checkNinthFormat(t *testing.T, r *rig) {
	t.Helper()
	if got, _, _ := config.Effective(r.nodes[0].State(), "chat.email_rate", 0); got != "7" {
		t.Errorf("chat.email_rate is %s", got)
	}
	page, err := messagestate.Read(r.nodes[0].MessageState(), messagestate.Query{Owner: "repeats@conference." + domain, Max: 100})
	if err != nil || len(page.Messages) != 2 {
		t.Errorf("the room has %d messages with the same origin-id, want one of each device: %v", len(page.Messages), err)
	}

	checkEighthFormat(t, r)
}

// checkTenthFormat also checks the data of cluster version 10.
func checkTenthFormat(t *testing.T, r *rig) {
	t.Helper()
	s, uma, vera := r.nodes[0].State(), "uma@"+domain, "vera@"+domain
	if got := details.Get(s, vera); got != (details.Details{Title: "Cardiologist", Department: "Ward 3", Phone: "4711"}) {
		t.Errorf("vera's details are %+v", got)
	}
	for group, want := range map[string]directory.Access{"Ward 3": directory.NamesOnly, "Pharmacy": directory.NoAccess} {
		id := directory.LocalID(group)
		followers, access := directory.FollowersOf(s, id), directory.AccessTo(s, id)
		if !slices.Equal(followers, []string{uma}) || access != want {
			t.Errorf("%s has the followers %v with the access %v, want uma with %v", group, followers, access, want)
		}
	}

	// More than audit.max_notes entries have followed these two.
	audited := map[string]bool{}
	audit.ScanBack(s, 0, func(e audit.Event) bool {
		audited[e.Operation] = true
		return true
	})
	if security, routine := audited["duty.create"], audited["announcement.send"]; !security || routine {
		t.Errorf("the audit log has the old security entry: %v, and the old routine entry: %v", security, routine)
	}

	checkDuties(t, r)
	checkAcknowledgements(t, r)
	checkNinthFormat(t, r)
}

// checkDuties checks the duty that will holds. Of its two answered conversations, xena's is closed.
func checkDuties(t *testing.T, r *rig) {
	t.Helper()
	s := r.nodes[0].State()
	all := duties.All(s)
	if len(all) != 1 || all[0].JID.Local != "desk" || all[0].Group != directory.LocalID("Ward 3") {
		t.Fatalf("the duties are %+v", all)
	}
	if holders := all[0].Holders(s); len(holders) != 1 || holders[0].JID.Local != "will" {
		t.Errorf("the duty's holders are %+v", holders)
	}

	for asker, open := range map[string]bool{"uma": true, "xena": false} {
		account, _ := user.Get(s, asker+"@"+domain)
		room := jid.JID{Local: all[0].RoomName(s, account.ID()), Domain: "conference." + domain}
		if got := rooms.IsOpen(s, room); got != open {
			t.Errorf("the conversation of %s is open: %v, want %v", asker, got, open)
		}

		page, err := messagestate.Read(r.nodes[0].MessageState(), messagestate.Query{Owner: room.String(), Max: 100})
		for _, body := range []string{"question of " + asker, "answer to " + asker} {
			if !slices.ContainsFunc(page.Messages, func(m messagestate.Message) bool { return bytes.Contains(m.XML, []byte(body)) }) {
				t.Errorf("the conversation of %s lacks %q: %v", asker, body, err)
			}
		}
	}
}

// checkAcknowledgements checks the request of uma's corrected announcement, which only vera has acknowledged.
func checkAcknowledgements(t *testing.T, r *rig) {
	t.Helper()
	s, news := r.nodes[0].MessageState(), jid.MustParse("news@conference."+domain)
	if room, _ := rooms.Get(r.nodes[0].State(), news); !room.Config.Announcements {
		t.Errorf("the room for announcements is %+v", room)
	}

	readers := map[string]bool{}
	acknowledgements.Each(s, news.String(), func(q acknowledgements.Request) {
		if q.Closed {
			return
		}
		acknowledgements.EachReader(s, q.ID, "", func(reader acknowledgements.Reader) bool {
			readers[reader.JID] = !reader.Acknowledged.IsZero()
			return true
		})
	})
	want := map[string]bool{"admin@" + domain: false, "vera@" + domain: true, "will@" + domain: false}
	if !maps.Equal(readers, want) {
		t.Errorf("the acknowledgements are %v, want %v", readers, want)
	}
}
