package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	files "muster/feature/filetransfer/files/state"
	messages "muster/feature/messaging/message/state"
	pubsub "muster/feature/messaging/pubsub/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
)

const (
	ciscoMUC   = "conference." + nodetest.Domain
	ciscoDesk  = `service\20desk@` + ciscoMUC
	ciscoPager = "pager@" + ciscoMUC
)

// ciscoSite is a node with alice and bob, and a copy of testdata/cisco/export. fred and gina are former employees.
type ciscoSite struct {
	*accessRig
	export string
}

func withCiscoSite(t *testing.T, test func(*ciscoSite)) {
	nodetest.Run(t, func(t *testing.T) {
		s := &ciscoSite{newAccessRig(t), t.TempDir()}
		s.createUser(alice, "")
		s.createUser(bob, "")
		names, _ := filepath.Glob("../../testdata/cisco/export/*.csv")
		for _, name := range names {
			text := strings.NewReplacer("example.test", nodetest.Domain, "2024-", "1999-").Replace(s.read(name)) // before the simulated clock
			s.write(filepath.Join(s.export, filepath.Base(name)), text)
		}
		test(s)
	})
}

func (s *ciscoSite) read(path string) string {
	text, err := os.ReadFile(path)
	s.check(err)
	return string(text)
}

func (s *ciscoSite) write(path, text string) {
	s.check(os.MkdirAll(filepath.Dir(path), 0o700))
	s.check(os.WriteFile(path, []byte(text), 0o600))
}

// cisco runs a subcommand on the export, and returns its output with single spaces.
func (s *ciscoSite) cisco(want int, args ...string) string {
	s.t.Helper()
	var out bytes.Buffer
	args = append(append([]string{"--data", s.config.Data, "cisco"}, args...), "-q", "--history", "archives", "--conference", ciscoMUC, s.export)
	if status := run(s.t.Context(), args, strings.NewReader(""), &out, &out); status != want {
		s.t.Fatalf("%v: status %d, want %d: %s", args, status, want, &out)
	}
	return regexp.MustCompile(` +`).ReplaceAllString(out.String(), " ")
}

func (s *ciscoSite) formerUsers() string {
	return "--former-users=" + s.file("former.txt", "# left\r\nFred@x.test\r\ngina@x.test\r\n")
}

func (s *ciscoSite) archive(owner string, want int) (xml string) {
	s.t.Helper()
	page, err := messages.Read(s.node.Router().Messages(), messages.Query{Owner: owner, Max: 100})
	s.check(err)
	for _, m := range page.Messages {
		xml += string(m.XML)
	}
	if len(page.Messages) != want {
		s.t.Errorf("%s should have %d messages: %s", owner, want, xml)
	}
	return xml
}

func TestCiscoFormerUsersAndComparison(t *testing.T) {
	withCiscoSite(t, func(s *ciscoSite) {
		t, report, lists := s.t, s.file("report.csv", ""), s.export+"/contact-lists.csv"
		for i := range 30 {
			s.write(lists, s.read(lists)+fmt.Sprintf("bob,x.test,left%d,x.test,,Old\n", i))
		}
		contains(t, s.cisco(partStatus, "compare", "--report", report), "Rooms 2 0 0 2", "Accounts 34 2 0 32")
		contains(t, s.read(report), "rooms,missing,"+ciscoPager, "archived,missing,fred@x.test to alice@x.test", "contacts,missing,alice@x.test (bob@x.test)")
		contains(t, s.cisco(partStatus, "import", "--report", report), "32 users have no account")
		if text := s.read(report); strings.Count(text, "contacts,skipped") != 31 || strings.Contains(text, "Pager &") || strings.Contains(text, "We both left") {
			t.Errorf("the report is %s", text)
		}
		contains(t, s.cisco(partStatus, "import", s.formerUsers()), "30 items could not be imported")
		s.cisco(usageStatus, "import", "--former-users", report, "--report", report)
		s.cisco(usageStatus, "import", "--report", lists)
		contains(t, s.cisco(0, "import", "--former-users", report), ": 0 items imported", "31 skipped: accepted as former employees")
		contains(t, s.cisco(0, "compare", "--former-users", report, "--accept-missing-files"), "lacks 2 transferred files", "Nothing else is missing", "Roster items 32 1 31 0", "Transferred files 2 0 2 0")
		contains(t, s.cisco(usageStatus, "import", "--former-users", report, "--time-zone", "Asia/Kolkata"), "in another time zone")
		s.must("room.configure", object{"room": ciscoDesk, "members_only": "true"})
		contains(t, s.cisco(partStatus, "compare", "--former-users", report), "Rooms 2 1 0 1", "(members-only)")
	})
}

func TestCiscoRostersSkipReusedJID(t *testing.T) {
	withCiscoSite(t, func(s *ciscoSite) {
		const carl = "carl@x.test"
		lists := s.export + "/contact-lists.csv"
		s.write(lists, s.read(lists)+"carl,x.test,bob,x.test,,Old\n")
		s.createUser(carl, "")
		s.cisco(0, "import", s.formerUsers())
		s.check(s.node.Router().Propose(s.t.Context(), user.EraseEntry(carl)))
		s.createUser(carl, "")
		contains(s.t, s.cisco(partStatus, "import", s.formerUsers()), "Roster items 3 0 1 2")
	})
}

func TestCiscoLateAccount(t *testing.T) {
	withCiscoSite(t, func(s *ciscoSite) {
		s.cisco(0, "import", s.formerUsers())
		time.Sleep(time.Minute) // virtual
		s.createUser("fred@x.test", "")
		contains(s.t, s.cisco(usageStatus, "import", s.formerUsers()), "now have an account, such as fred@x.test.")
		s.archive("fred@x.test", 0)
		former := "--former-users=" + s.file("gina.txt", "gina@x.test\n")
		contains(s.t, s.cisco(0, "import", former), "Room affiliations 4 1 3 0")
		expel := rooms.Change{Room: jid.MustParse(ciscoDesk), People: []rooms.Person{{JID: "fred@x.test", Affiliation: rooms.None}}}
		s.check(s.node.Router().Propose(s.t.Context(), rooms.SetEntry(expel)))
		contains(s.t, s.cisco(partStatus, "import", former), "Room affiliations 4 0 3 1")
	})
}

func TestCiscoNewUserWithFormerEmployeesJID(t *testing.T) {
	withCiscoSite(t, func(s *ciscoSite) {
		s.cisco(0, "import", s.formerUsers())
		s.createUser("fred@x.test", "")
		s.cisco(usageStatus, "import", s.formerUsers())
		s.must("user.rename", object{"user": "fred@x.test", "to": "fred2"})
		contains(s.t, s.cisco(0, "import", s.formerUsers(), "--update-rooms"), ": 0 items imported")
		s.archive("fred2@x.test", 0)
	})
}

func TestCiscoFiles(t *testing.T) {
	slow.Test(t)
	withCiscoSite(t, func(s *ciscoSite) {
		t, root, offer := s.t, s.t.TempDir(), strings.Repeat("0123456789", 500_000)
		s.write(root+"/node_1/files/im/20240315/09/4f1c", offer)
		contains(t, s.cisco(partStatus, "import", "-n", "--files", root, s.formerUsers()), "Transferred files 2 1 0 1", "files.address is empty")
		s.cisco(0, "import", "--files", root, s.formerUsers(), "--accept-missing-files")
		stored := files.Of(s.node.State(), jid.MustParse(alice))
		if sum := sha256.Sum256([]byte(offer)); len(stored) != 1 || !bytes.Equal(stored[0].Digest, sum[:]) || stored[0].Type != "application/pdf" {
			t.Fatalf("the files are %+v", stored)
		}
		contains(t, s.archive(bob, 1), "<body>Please sign by Friday", "/files/"+stored[0].ID+"/offer%20v3.pdf</url>")
		contains(t, s.archive(ciscoDesk, 2), "<body>The new rota", "rota.txt</body>")

		s.write(root+"/node_1/files/persistent/20240315/09/7d20", "")
		s.set("files.quota", "1")
		contains(t, s.cisco(partStatus, "import", "--files", root, s.formerUsers(), "--accept-missing-files"), "files.quota")
		s.check(s.node.Router().Propose(t.Context(), files.RemoveEntry(stored[0].ID)))
		s.cisco(0, "import", "--files", root, s.formerUsers())
		contains(t, s.cisco(0, "import", "--files", root, s.formerUsers()), ": 0 items imported")
		contains(t, s.archive(ciscoDesk, 3), "/rota.txt</url>")
		if stored = files.Of(s.node.State(), jid.MustParse(alice)); len(stored) != 1 || stored[0].Name != "rota.txt" {
			t.Errorf("the room's owner should have only the former employee's file: %+v", stored)
		}
	})
}

func TestCiscoMoreOpenRoomGetsNoHistory(t *testing.T) {
	withCiscoSite(t, func(s *ciscoSite) {
		s.cisco(0, "import", s.formerUsers())
		s.write(s.export+"/tc_rooms.csv", strings.Replace(s.read(s.export+"/tc_rooms.csv"), "Pager &amp; 77", "changed", 1))
		contains(s.t, s.cisco(partStatus, "import", s.formerUsers()), "more open than in the source")
	})
}

func TestCiscoDeletedBookmarkStaysDeleted(t *testing.T) {
	withCiscoSite(t, func(s *ciscoSite) {
		const node = "urn:xmpp:bookmarks:1"
		s.must("cisco.import", object{"user": alice, "xml": "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='" + node + "'><item id='" + ciscoDesk +
			"'><conference xmlns='" + node + "' autojoin='true'/></item></items></pubsub>"})
		s.check(s.node.Router().Propose(s.t.Context(), pubsub.RetractEntry(jid.MustParse(alice), node, false, ciscoDesk)))
		contains(s.t, s.cisco(0, "import", s.formerUsers()), "Room bookmarks 4 2 1 1")
	})
}

func TestCiscoConsole(t *testing.T) {
	withCiscoSite(t, func(s *ciscoSite) {
		var page string
		shows := func(text string) {
			s.await(text, func() bool { _, page = s.console("cisco", nil); return strings.Contains(page, text) })
		}
		press := func(action, result string) {
			s.console("cisco/run", url.Values{"do": {action}, "id": {regexp.MustCompile(`name="id" value="(\w+)"`).FindStringSubmatch(page)[1]}})
			shows(result)
		}
		upload := func(fields url.Values) string {
			fields.Set("exports", s.export+"/contact-lists.csv")
			_, text := s.verdictOf(s.browse(s.actors[0], "UPLOAD cisco?"+fields.Encode()))
			return text
		}
		contains(s.t, upload(url.Values{"files": {s.file("location", s.export)}}), "only from an sftp:// URL")
		contains(s.t, upload(url.Values{"databases": {s.file("url", "postgresql://u@127.0.0.1/db?passfile="+s.export)}, "password": {s.file("password", "p")}}), "parameter passfile")
		upload(url.Values{})
		shows("One item cannot be imported")
		for _, a := range s.actors[1:5] {
			for _, request := range []string{"GET cisco", "GET cisco/report", "POST cisco/run?do=import"} {
				if got, _ := s.verdictOf(s.browse(a, request)); got == succeeded {
					s.t.Errorf("%s may %s", a.role, request)
				}
			}
		}
		press("users", "No problems were found")
		press("compare", "One item is missing")
		_, report := s.console("cisco/report", nil)
		contains(s.t, report, "accounts,skipped,fred@x.test", "contacts,missing")
		press("import", "Import finished")
		press("compare", "Nothing is missing")
		press("discard", "PostgreSQL databases")
	})
}
