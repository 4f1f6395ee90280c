package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/nodetest"
	blocking "muster/feature/contacts/blocking/state"
	roster "muster/feature/contacts/roster/state"
	files "muster/feature/filetransfer/files/state"
	bots "muster/feature/identity/bots/state"
	directory "muster/feature/identity/groups/state"
	phones "muster/feature/identity/phones/state"
	roles "muster/feature/identity/roles/state"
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
	guard "muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
)

// release holds what the releases of docs/releases.md wrote, in a folder for each format; its README says how it was made.
const release = "../../testdata/release"

// TestDataOfTheReleases: what administrators have on their disks is read by today's server.
func TestDataOfTheReleases(t *testing.T) {
	for format, check := range map[string]func(*testing.T, *rig){"format1": checkRelease, "format2": checkSecondFormat, "format3": checkThirdFormat, "format4": checkFourthFormat, "format5": checkFifthFormat, "format6": checkSixthFormat,
		"format7": checkSeventhFormat, "format8": checkEighthFormat} {
		folder := filepath.Join(release, format)
		nodetest.Subtest(t, format+"/data folder", func(t *testing.T) { check(t, releasedFolder(t, folder)) })
		nodetest.Subtest(t, format+"/backup", func(t *testing.T) {
			r := restore(t, filepath.Join(folder, "backup.mbk"))
			if !guard.Pending(r.nodes[0].State()) {
				t.Error("the restored cluster may change external systems without a confirmation")
			}
			check(t, r)
		})
	}
}

// releasedFolder starts a node on a copy of a release's data folder.
func releasedFolder(t *testing.T, folder string) *rig {
	t.Helper()
	return rigOn(t, "n1", func(c bootstrap.Config) { unpack(t, filepath.Join(folder, "data.tar.gz"), filepath.Dir(c.Data)) })
}

func unpack(t *testing.T, file, dir string) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(name, 0o700)
		} else {
			var content []byte
			if content, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(name, content, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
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
	if held := compliance.Held(s); !held[ines] {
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
		return e.Operation != "domain.remove"
	})
	if removal.Operation != "domain.remove" || removal.ID == "" || !removal.Applied {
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
