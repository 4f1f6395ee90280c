package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	bots "muster/feature/identity/bots/state"
	"muster/fsm/user"
	"muster/internal/fault"
)

func TestLastAdministrator(t *testing.T) { nodetest.Run(t, testLastAdministrator) }

func testLastAdministrator(t *testing.T) {
	s := newShell(t)
	s.must("user", "create", "alice", "--admin")
	s.must("user", "create", "bob")
	for _, args := range [][]string{{"delete", "alice"}, {"delete", "--yes", "alice"}, {"disable", "alice"}, {"admin", "alice", "--revoke"}} {
		s.fails(fault.NotAllowed, "alice@example.test is the last administrator: make another one first", append([]string{"user"}, args...)...)
	}
	contains(t, s.must("user", "admin", "bob"), "bob is an administrator")
	contains(t, s.must("user", "disable", "bob"), "bob disabled")
	s.fails(fault.NotAllowed, "last administrator", "user", "delete", "alice") // who cannot log in administers nothing
	s.must("user", "delete", "bob")
	s.must("user", "create", "carol", "--admin")
	contains(t, s.must("user", "admin", "alice", "--revoke"), "no longer an administrator")
	contains(t, s.must("user", "delete", "alice"), "alice deleted")
	if !user.Exists(s.w.Rig.M, "carol@example.test") {
		t.Error("carol is gone")
	}
}

func TestNamesThatCannotBe(t *testing.T) { nodetest.Run(t, testNamesThatCannotBe) }

func testNamesThatCannotBe(t *testing.T) {
	s := newShell(t)
	s.fails(fault.BadRequest, `the letter ' cannot be in a user name; o\27brien@example.test can be used instead`, "user", "create", "o'brien")
	s.must("user", "create", `o\27brien`)
}

func TestWhyCanSheNotLogIn(t *testing.T) { nodetest.Run(t, testWhyCanSheNotLogIn) }

func testWhyCanSheNotLogIn(t *testing.T) {
	s := newShell(t)
	s.must("user", "create", "alice")
	now := time.Now().Add(365 * 24 * time.Hour) // after alice was created, by any clock
	s.w.Logins = adminapi.Logins{
		Logins:   []adminapi.Visit{{At: now, Node: "node2", Address: "192.0.2.1", Client: "Gajim on Laptop", Mechanism: "SCRAM-SHA-256"}},
		Refusals: []adminapi.Visit{{At: now, User: "alice@example.test", Node: "node1", Address: "192.0.2.7", Mechanism: "PLAIN", Reason: "wrong password", Count: 3}, {Reason: "of an earlier alice"}},
		Locks:    []adminapi.Lock{{Account: "alice@example.test", Address: "192.0.2.7", Node: "node1", Failures: 5, Since: now, Last: now, Next: now}},
		Missing:  []string{"node3"},
	}
	show, warning, _ := s.run("user", "show", "alice")
	contains(t, warning, "no answer from node3")
	contains(t, show, "locked out on node1 from 192.0.2.7: 5 failures", "clear it with muster login unlock alice@example.test",
		"from 192.0.2.1 with Gajim on Laptop (SCRAM-SHA-256, node2)", "from 192.0.2.7 (PLAIN, node1): wrong password (3 times)")
	if strings.Contains(show, "earlier alice") || s.w.Asked.User != "alice@example.test" {
		t.Errorf("asked %+v, shown\n%s", s.w.Asked, show)
	}
	contains(t, s.must("login"), "USER", "alice@example.test", "192.0.2.7", "node1")
	contains(t, s.must("login", "refused"), "wrong password", "192.0.2.7")
	s.w.Logins.Unlocked = 2
	for subject, asked := range map[string]string{"alice": "alice@example.test", "192.0.2.7": "192.0.2.7", "2001:db8::1": "2001:db8::1"} {
		contains(t, s.must("login", "unlock", subject), fmt.Sprint(asked, " may log in again (locks lifted: 2)"))
		if s.w.Asked.Unlock != asked {
			t.Errorf("asked to unlock %q", s.w.Asked.Unlock)
		}
	}
	s.fails(fault.NotFound, "no user", "login", "unlock", "nobody")
	s.fails(fault.BadRequest, "give its IP address", "login", "unlock", "application:crm")
	s.must("user", "disable", "alice")
	contains(t, s.must("user", "show", "alice"), "not possible: the account is disabled; enable it with muster user enable alice@example.test")
}

func TestShowSuspensionAndLockedCredential(t *testing.T) {
	for status, want := range map[string]string{"disabled": "entry is disabled", "missing": "entry is missing", "replaced": "ldap accept lea@x.test"} {
		var out strings.Builder
		showAccess(&out, adminapi.User{JID: "lea@x.test", IM: true, Directory: true, Suspended: status,
			Access: &adminapi.Logins{Locks: []adminapi.Lock{{Credential: "sip"}, {}}}})
		contains(t, out.String(), "not possible", want, "(SIP password)", "(account password)")
	}
}

func TestShowBot(t *testing.T) { nodetest.Run(t, testShowBot) }

func testShowBot(t *testing.T) {
	s := newShell(t)
	s.w.Rig.Must(bots.CreateEntry("ci-bot@example.test", "CI", make([]byte, 32)))
	contains(t, s.must("user", "show", "ci-bot"), "not possible: this is a bot account")
	s.input = "a long new secret\n"
	s.must("user", "passwd", "ci-bot")
	contains(t, s.must("user", "show", "ci-bot"), "log-in    possible", "password  local")
}
