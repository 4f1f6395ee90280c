package main

import (
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/fault"
)

func TestUsersOfADirectory(t *testing.T) { nodetest.Run(t, testUsersOfADirectory) }

func testUsersOfADirectory(t *testing.T) {
	s := newShell(t)
	s.fails(fault.NotAcceptable, "set ldap.servers first", "user", "create", "dora", "--directory")
	s.w.Directory = true
	contains(t, s.must("user", "create", "dora", "--directory"), "dora@example.test created\n")
	contains(t, s.must("user", "show", "dora"), "log-in    possible", "password  LDAP")
	s.input = "one of her own\n"
	s.must("user", "passwd", "dora")
	contains(t, s.must("user", "show", "dora"), "password  local")

	dora, _ := user.Get(s.w.Rig.M, "dora@example.test")
	s.must("user", "passwd", "dora", "--directory")
	s.w.Rig.Must(user.ResetEntry(dora.Name, dora.SHA256, dora.SHA1, user.Retained{}, true))
	contains(t, s.must("user", "show", "dora"), "the LDAP entry still ends access")

	contains(t, s.must("user", "passwd", "dora", "--directory"), "authenticates against LDAP")
	if u, _ := user.Get(s.w.Rig.M, "dora@example.test"); !u.SHA256.IsZero() || !u.SHA1.IsZero() {
		t.Error("the password here is still there")
	}
	s.w.Directory = false
	contains(t, s.must("user", "show", "dora"), "the account has no password")
	s.fails(fault.NotAcceptable, "set ldap.servers first", "user", "passwd", "dora", "--directory")
}

// TestSecretsAreNoArguments holds that an operation's secrets come by the input: others can read arguments.
func TestSecretsAreNoArguments(t *testing.T) { nodetest.Run(t, testSecretsAreNoArguments) }

func testSecretsAreNoArguments(t *testing.T) {
	s := newShell(t)
	if _, errs, status := s.run("ldap", "password", "--password=x"); status != exitStatuses[fault.BadRequest] {
		t.Errorf("a password was taken as an argument: %d %s", status, errs)
	}
	s.input = "\n"
	s.fails(fault.BadRequest, "the password is empty", "ldap", "password")
}
