package auth

import (
	"fmt"
	"testing"
	"time"

	"muster/internal/fault"
)

// clock is a time that a test moves.
type clock struct{ now time.Time }

func (c *clock) time() time.Time { return c.now }

// testGuard returns a guard that knows alice at the office, and its clock.
func testGuard() (*guard, *clock) {
	g, c := newGuard(func(account, peer string) bool { return account == "alice" && peer == "office" }), &clock{time.Unix(1_800_000_000, 0)}
	g.now = c.time
	return g, c
}

func (g *guard) fail(n int, account, peer string) {
	for range n {
		g.failed(account, peer, 0, false)
	}
}

func (g *guard) holds(account, peer string) bool {
	return fault.Is(g.check(account, peer, false), fault.Overloaded)
}

// TestOneAccountAtOneAddress: who fails too often there holds up nobody else, and may try again in a minute.
func TestOneAccountAtOneAddress(t *testing.T) {
	g, c := testGuard()
	if g.fail(pairAllowance.burst-1, "bob", "a"); g.holds("bob", "a") {
		t.Error("held back too early")
	}
	if g.fail(1, "bob", "a"); !g.holds("bob", "a") {
		t.Error("not held back")
	}
	if g.holds("bob", "b") || g.holds("carol", "a") {
		t.Error("others are held back too")
	}
	c.now = c.now.Add(pairAllowance.forget)
	if g.holds("bob", "a") {
		t.Error("no try is left after a minute")
	}
	if g.fail(1, "bob", "a"); !g.holds("bob", "a") {
		t.Error("more than one try a minute is left")
	}
	g.succeeded("bob", "a")
	if g.holds("bob", "a") {
		t.Error("failures before a success count")
	}
	g.fail(1000, "bob", "a") // at once, on many connections
	if c.now = c.now.Add(maxWait); g.holds("bob", "a") {
		t.Error("held back for days")
	}
	if g.fail(100, "bob", ""); g.check("bob", "", false) != nil {
		t.Error("a client without an address is held back")
	}
}

// TestTheSamePasswordAgain: a phone that goes on with an old password does not guess.
func TestTheSamePasswordAgain(t *testing.T) {
	g, _ := testGuard()
	for range 100 {
		g.failed("bob", "a", 7, false)
	}
	if g.holds("bob", "a") {
		t.Error("held back for one wrong password")
	}
	for i := range pairAllowance.burst {
		g.failed("bob", "a", uint64(100+i), false)
	}
	if !g.holds("bob", "a") {
		t.Error("different passwords are not counted")
	}
}

// TestManyAccountsAtOneAddress: an address is held back for accounts that never logged in there, by different ones that fail.
func TestManyAccountsAtOneAddress(t *testing.T) {
	g, c := testGuard()
	for i := range 4 { // an office with a few old phones, all day
		for range 500 {
			g.fail(1, fmt.Sprint("colleague", i), "office")
		}
	}
	if g.holds("newcomer", "office") {
		t.Error("four people lock out an office")
	}
	for i := range addressAllowance.burst {
		g.fail(1, fmt.Sprint("user", i), "office")
	}
	if !g.holds("newcomer", "office") || g.holds("newcomer", "home") {
		t.Error("guessing over many accounts is not held back, or elsewhere too")
	}
	if g.holds("alice", "office") {
		t.Error("who always works in that office is locked out")
	}
	if g.check("newcomer", "office", true) != nil {
		t.Error("an address that the administrator calls many people's is held back as a whole")
	}
	if locks := g.locks(); locks[0].Address != "office" || locks[0].Account != "" || locks[0].Failures < addressAllowance.burst {
		t.Errorf("listed first: %+v", locks[0])
	}
	if n := g.unlock("office"); n < 1 || g.holds("newcomer", "office") || g.holds("colleague0", "office") {
		t.Errorf("%d locks were lifted, and not all", n)
	}
	for i := range 2 * addressAllowance.burst { // people who mistype, and then get it right
		g.fail(1, fmt.Sprint("user", i), "school")
		g.succeeded(fmt.Sprint("user", i), "school")
	}
	if g.holds("newcomer", "school") {
		t.Error("people who got in in the end count against their address")
	}
	c.now = c.now.Add(48 * time.Hour)
	g.sweep()
	if n := len(g.pairs.tallies) + len(g.addresses.tallies) + len(g.accounts.tallies); n != 0 {
		t.Errorf("%d tallies are never forgotten", n)
	}
}

// TestOneAccountFromManyAddresses: its owner gets in where it is known, and elsewhere at the first try; guesses get few.
func TestOneAccountFromManyAddresses(t *testing.T) {
	g, _ := testGuard()
	var wait time.Duration
	for i := range accountsAllowance.burst + 8 {
		wait, _, _ = g.failed("alice", fmt.Sprint("attacker", i), 0, false)
	}
	if wait != tarpit.Max {
		t.Errorf("the last guess is answered after %v", wait)
	}
	if g.holds("alice", "office") || g.holds("alice", "hotel") {
		t.Error("the owner is locked out")
	}
	g.fail(suspectAllowance.burst, "alice", "attacker")
	g.fail(suspectAllowance.burst, "alice", "office")
	if !g.holds("alice", "attacker") || g.holds("alice", "office") {
		t.Error("an attacker has as many tries as always, or the owner has not")
	}
	if g.unlock("alice") == 0 || g.holds("alice", "attacker") {
		t.Error("unlocking the account has no effect")
	}
}

func TestGuardIsBounded(t *testing.T) {
	g, _ := testGuard()
	g.fail(pairAllowance.burst, "victim", "attacker")
	for i := range maxTallies + 1000 {
		g.fail(1, "bob", fmt.Sprint(i))
	}
	if n := len(g.pairs.tallies); n > maxTallies {
		t.Errorf("%d tallies", n)
	}
}
