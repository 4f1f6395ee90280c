package main

import (
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
)

func TestPasswordPolicy(t *testing.T) { nodetest.Run(t, testPasswordPolicy) }

func testPasswordPolicy(t *testing.T) {
	const want = "at least 30 characters"
	s := newShell(t)
	s.input = "short\n"
	s.fails(fault.NotAcceptable, "at least 8 characters", "user", "create", "before@example.test", "--stdin")
	s.must("settings", "set", "account.min_password_length", "0")
	s.must("user", "create", "before@example.test", "--stdin")
	s.must("settings", "set", "account.min_password_length", "30")
	s.fails(fault.NotAcceptable, want, "user", "create", "after@example.test", "--stdin")
	s.fails(fault.NotAcceptable, want, "user", "passwd", "before@example.test", "--stdin")
	if out, errs, status := s.run("user", "import", s.file("user,password\nafter@example.test,short\n")); status == 0 || !strings.Contains(out+errs, want) {
		t.Errorf("import: status %d: %s%s", status, out, errs)
	}
	s.must("user", "create", "after@example.test", "--generate")
	s.must("user", "import", s.file("user,password\nlong@example.test,"+strings.Repeat("x", 30)+"\n"))
}
