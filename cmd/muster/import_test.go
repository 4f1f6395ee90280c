package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	roster "muster/feature/contacts/roster/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/security/scram"
	"muster/internal/testutil/slow"
)

func TestUserImport(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testUserImport)
}

func testUserImport(t *testing.T) {
	s := newShell(t)
	var csv strings.Builder
	csv.WriteString("user,password,name\n# a comment\n")
	const users = 1203 // several batches
	for i := range users {
		fmt.Fprintf(&csv, "u%d,\"password, %d\",User %d\n", i, i, i)
	}
	file := s.file(csv.String())
	s.w.FailNext(fault.New(fault.NoQuorum, "x", "", ""), fault.New(fault.Timeout, "x", "", ""))
	out, errs, status := s.run("user", "import", file)
	if status != 0 {
		t.Fatalf("status %d: %s%s", status, out, errs)
	}
	contains(t, out, "1203 created, 0 existed already, 0 failed in ")
	contains(t, errs, "1203 of 1203 users, ")
	if n := user.Count(s.w.Rig.M); n != users {
		t.Errorf("%d users exist", n)
	}
	u, _ := user.Get(s.w.Rig.M, "u7@example.test")
	if u.DisplayName != "User 7" || u.SHA256.Iterations != 4096 || !scramOf(u.SHA256).Matches(scram.SHA256, "password, 7") {
		t.Errorf("u7 is %+v", u)
	}
	s.must("user", "delete", "u7")
	contains(t, s.must("user", "import", "-q", file), "1 created, 1202 existed already, 0 failed")
}

func TestUserImportRefuses(t *testing.T) {
	s := newShell(t)
	for _, tc := range []struct {
		name, csv, want string
		args            []string
		code            fault.Code
	}{
		{"one field", "alice\n", "line 1: the column \"password\" is empty", nil, fault.BadRequest},
		{"bad quote", "c,\"d\n", "nothing was imported", nil, fault.BadRequest},
		{"gzip", "\x1f\x8b\x08\x00", "compressed with gzip", nil, fault.BadRequest},
		{"export as a table", "{tables,[]}.\n", "cannot come from standard input", []string{"--format", "table"}, fault.BadRequest},
		{"few iterations", "a,b\n", "at least 4096", []string{"--iterations", "100"}, fault.NotAcceptable},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s.fails(tc.code, tc.want, append([]string{"user", "import", s.file(tc.csv)}, tc.args...)...)
		})
	}
	s.fails(fault.NotFound, "cannot read", "user", "import", "/none")
	s.must("domain", "add", "second.test")
	s.fails(fault.BadRequest, "or add --domain", "user", "import", s.file("a,long-enough\nb,long-enough\n"))
	s.must("domain", "remove", "second.test")
	out, _, status := s.run("user", "import", s.file("a,long-enough\nb@other.test,long-enough\nc,\nd,long-enough\n"), "-q")
	if status != partStatus {
		t.Errorf("an import that left lines out has status %d", status)
	}
	contains(t, out, "2 created, 0 existed already, 2 failed", "line 2: b@other.test: the domain is not", "line 3: the column \"password\" is empty")
	s.w.FailNext(fault.New(fault.Forbidden, "x", "", "not today"))
	s.fails(fault.Forbidden, "not today", "user", "import", s.file("e,long-enough\n"), "-q")
}

func TestRosterImport(t *testing.T) { nodetest.Run(t, testRosterImport) }

func testRosterImport(t *testing.T) {
	s := newShell(t)
	s.must("user", "import", "-q", s.file("a,long-enough\nb,long-enough\nc,long-enough\n"))
	contains(t, s.must("roster", "import", "-q", s.file("a,b\na,c,both\n")), "2 created, 0 existed already")
	for _, pair := range [][2]string{{"a", "b"}, {"b", "a"}, {"a", "c"}, {"c", "a"}} {
		item, ok := roster.Get(s.w.Rig.M, jid.MustParse(pair[0]+"@example.test"), jid.MustParse(pair[1]+"@example.test"))
		if !ok || item.Sub != roster.Both || item.Hidden {
			t.Errorf("%v: %+v", pair, item)
		}
	}
	out, _, status := s.run("roster", "import", "-q", s.file("a,b\na,x\na,a\n"))
	if status != partStatus {
		t.Errorf("status %d", status)
	}
	contains(t, out, "0 created, 1 existed already, 2 failed", "no user x@example.test", "users cannot be their own contact")
	s.fails(fault.BadRequest, "must be both", "roster", "import", s.file("a,b,to\n"))
}

// TestImportPreview: --dry-run says what was understood and what would happen, and nothing happens.
func TestImportPreview(t *testing.T) { nodetest.Run(t, testImportPreview) }

func testImportPreview(t *testing.T) {
	s := newShell(t)
	s.must("user", "import", "-q", s.file("a,long-enough\n"))
	people := s.file("\ufeffStaff;;;\r\nNachname;Vorname;Kennwort;Benutzer;Abteilung\r\nWeiß;Jörg;geheim123;jw;IT\r\nA;B;geheim123;a;\r\nx;y;geheim123;z@other.test;\r\nx;y;;q;\r\n")
	left := filepath.Join(t.TempDir(), "left.csv")
	out, errs, status := s.run("user", "import", "--dry-run", "--problems", left, people)
	contains(t, out, "CSV with semicolons in UTF-8; header on line 2; columns: family name (\"Nachname\"), given name (\"Vorname\"), password (\"Kennwort\"), user (\"Benutzer\"); not used: \"Abteilung\"",
		"1 to be created, 1 existed already, 2 failed", "nothing was written", "line 5: z@other.test: the domain is not", "line 6: the column \"password\" is empty", "Jörg")
	if status != partStatus || strings.Contains(out+errs, "geheim123") {
		t.Errorf("status %d; shown: %s%s", status, out, errs)
	}
	if user.Exists(s.w.Rig.M, "jw@example.test") {
		t.Error("the dry run created somebody")
	}
	info, err := os.Stat(left)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("the rows that are left out: %v, %v", info, err)
	}
	s.fails(fault.Conflict, "already exists: choose a new file", "user", "import", "--problems", left, people)

	// Mended, the rows that were left out come in by the same command.
	raw, err := os.ReadFile(left)
	if err != nil {
		t.Fatal(err)
	}
	mended := strings.NewReplacer("z@other.test", "z", "x;y;;q", "x;y;geheim123;q").Replace(string(raw))
	contains(t, s.must("user", "import", "-q", s.file(mended)), "2 created, 0 existed already, 0 failed")
	if u, _ := user.Get(s.w.Rig.M, "q@example.test"); u.DisplayName != "y x" || !scramOf(u.SHA256).Matches(scram.SHA256, "geheim123") {
		t.Errorf("q is %+v", u)
	}
	contains(t, s.must("roster", "import", "-n", s.file("Benutzer;Kontakt\na;q\n")), "1 to be created, 0 existed already, 0 failed")
	if _, ok := roster.Get(s.w.Rig.M, jid.MustParse("a@example.test"), jid.MustParse("q@example.test")); ok {
		t.Error("the dry run made contacts")
	}
}

// TestImportRefusesRepetition: two rows for one address are not two people, however it is written.
func TestImportRefusesRepetition(t *testing.T) { nodetest.Run(t, testImportRefusesRepetition) }

func testImportRefusesRepetition(t *testing.T) {
	s := newShell(t)
	out, _, status := s.run("user", "import", "-q", s.file("user,password,e-mail\nAnn,long-enough,ann@corp.test\nann@Example.test,another-one,\n"))
	contains(t, out, "1 created", "line 3: ann@Example.test appears in an earlier row")
	u, _ := user.Get(s.w.Rig.M, "ann@example.test")
	if status != partStatus || u.Email != "ann@corp.test" || !scramOf(u.SHA256).Matches(scram.SHA256, "long-enough") {
		t.Errorf("status %d, %+v", status, u)
	}
}

func TestUserName(t *testing.T) { nodetest.Run(t, testUserName) }

func testUserName(t *testing.T) {
	s := newShell(t)
	s.must("user", "import", "-q", s.file("a,long-enough,Ann\n"))
	contains(t, s.must("user", "name", "a", "Ann Lee"), "a is now called Ann Lee")
	contains(t, s.must("user", "show", "a"), "name      Ann Lee")
	contains(t, s.must("user", "name", "a", ""), "a has no display name")
	contains(t, s.must("user", "show", "a"), "name      -")
	s.fails(fault.NotFound, "no user", "user", "name", "nobody", "X")
}

// TestImportOfNames: names that came in garbled, or not at all, are put right by a table; passwords stay.
func TestImportOfNames(t *testing.T) { nodetest.Run(t, testImportOfNames) }

func testImportOfNames(t *testing.T) {
	s := newShell(t)
	s.must("user", "import", "-q", s.file("a,long-enough,J?rg\nb,long-enough\nc,long-enough,Carl\n"))
	names := s.file("Benutzer;Nachname;Vorname;E-Mail\na;Weiß;Jörg;\nb;;;b@corp.test\nc;;Carl;\n")
	contains(t, s.must("user", "import", "--names", "-n", names), "2 to be changed, 1 unchanged, 0 failed")
	contains(t, s.must("user", "import", "--names", "-q", names), "2 changed, 1 unchanged, 0 failed")
	a, _ := user.Get(s.w.Rig.M, "a@example.test")
	b, _ := user.Get(s.w.Rig.M, "b@example.test")
	if a.DisplayName != "Jörg Weiß" || b.Email != "b@corp.test" || b.DisplayName != "" || !scramOf(a.SHA256).Matches(scram.SHA256, "long-enough") {
		t.Errorf("a is %+v, b is %+v", a, b)
	}
	out, _, _ := s.run("user", "import", "--names", "-q", s.file("a,Ann\nx,Xaver\nb\n"))
	contains(t, out, "1 changed", "no user x@example.test", "b@example.test has neither a name nor")
}

func TestImportProblemsHaveEveryRowOfAContact(t *testing.T) {
	nodetest.Run(t, testImportProblemsHaveEveryRowOfAContact)
}

func testImportProblemsHaveEveryRowOfAContact(t *testing.T) {
	s := newShell(t)
	left := filepath.Join(t.TempDir(), "left.csv")
	s.run("roster", "import", "--problems", left, s.file("user,contact,group\na,b,Sales\na,b,Golf\n"))
	raw, _ := os.ReadFile(left)
	contains(t, string(raw), "a,b,Sales", "a,b,Golf")
}

func TestImportOfLDAPUsers(t *testing.T) { nodetest.Run(t, testImportOfLDAPUsers) }

func testImportOfLDAPUsers(t *testing.T) {
	s := newShell(t)
	file := s.file("sAMAccountName,displayName\nann,Ann Lee\n")
	s.fails(fault.BadRequest, "--directory", "user", "import", file)
	s.fails(fault.BadRequest, "has 2 cells", "user", "import", "--directory", s.file("ann,secret\n"))
	out, _, _ := s.run("user", "import", "--directory", file)
	contains(t, out, "LDAP is not configured")
	s.w.Directory = true
	s.must("user", "import", "--directory", file)
	if u, _ := user.Get(s.w.Rig.M, "ann@example.test"); u.HasPassword() || u.DisplayName != "Ann Lee" {
		t.Errorf("ann is %+v", u)
	}
}
