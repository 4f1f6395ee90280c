package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/user"
	"muster/internal/testutil/slow"
)

// TestLDAPPollOfLargeSite: a site whose entries are listed revokes access with the next poll, also if the listing fails.
func TestLDAPPollOfLargeSite(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testLDAPPollOfLargeSite)
}

func testLDAPPollOfLargeSite(t *testing.T) {
	b := newBank(t)
	for i := range 600 {
		b.addUser(fmt.Sprint("u", i))
	}
	fileTime := func(at time.Time) string { return fmt.Sprint((at.Unix() + 11_644_473_600) * 10_000_000) }
	b.change("u0", "accountExpires", fileTime(time.Now().Add(10*time.Minute)))
	b.check(b.synchronize())

	want := func(name string, status user.DirectoryStatus) {
		t.Helper()
		if got := b.account(name).Directory.Status; got != status {
			t.Errorf("%s is %s, want %s", name, got, status)
		}
	}
	nextPoll := func() { time.Sleep(time.Minute + 2*time.Second) }

	before := b.searches.Load()
	b.check(b.call("directory.poll", nil))
	if n := b.searches.Load() - before; n != 1 {
		t.Errorf("a poll without a change makes %d searches", n)
	}

	want("u0", user.DirectoryActive)
	time.Sleep(10 * time.Minute)
	nextPoll()
	want("u0", user.DirectoryDisabled)

	b.change("u1", "userAccountControl", "514")
	b.withhold(secrecy{"u2", wholeEntry})
	b.change("u3", "objectCategory", "computer")
	b.change("u4", "objectGUID", "another")
	b.change("u5", "pwdLastSet", fileTime(time.Now()))
	logins := b.account("u5").Epochs.Login
	nextPoll()
	want("u1", user.DirectoryDisabled)
	want("u2", user.DirectoryMissing)
	want("u3", user.DirectoryMissing)
	want("u4", user.DirectoryReplaced)
	if b.account("u5").Epochs.Login == logins {
		t.Error("a new password revokes nothing")
	}

	// The account differs from an unchanged entry, as after a restore or a login at a lagging replica.
	u := b.account("u1")
	u.Directory.Status = user.DirectoryActive
	b.check(b.router.Propose(t.Context(), user.DirectoryEntry(u, u.Directory)))
	b.withhold()
	nextPoll()
	want("u1", user.DirectoryDisabled)
	want("u2", user.DirectoryActive)

	b.withhold(secrecy{"u599", laterPages})
	b.change("u6", "userAccountControl", "514")
	nextPoll()
	want("u6", user.DirectoryDisabled)
	want("u7", user.DirectoryActive)

	nextPoll()
	if got := b.directoryAlarms(); !strings.Contains(got, "directory-listing: ") || !strings.Contains(got, "Size Limit") {
		t.Errorf("while the listing fails, the alarms are %q", got)
	}
	b.withhold()
	time.Sleep(time.Hour)
	if got := b.directoryAlarms(); strings.Contains(got, "directory-listing") {
		t.Errorf("an hour later, the alarms are %q", got)
	}
}
