package auth

import (
	"fmt"
	"net/netip"
	"sync"
	"time"

	"muster/auth/sasl"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/process/pause"
)

// Lock-out. What is counted first is an account and an address together: an old phone, or who guesses, holds
// up itself and nobody else. An address is held back as a whole when many different accounts fail there that have
// never logged in from it, and then for such accounts only: who works in that office gets in. An account that
// is guessed from everywhere stays open where its owner is known, and allows fewer tries from elsewhere.
var (
	pairAllowance     = allowance{5, time.Minute}       // of an account from an address
	suspectAllowance  = allowance{2, 5 * time.Minute}   // likewise, from where it never logged in, while it is guessed from everywhere
	addressAllowance  = allowance{20, 3 * time.Minute}  // different accounts that fail from an address where they never logged in
	accountsAllowance = allowance{50, 72 * time.Second} // of an account, from all addresses where it never logged in
)

const (
	maxWait      = 15 * time.Minute // that anybody waits for the next try
	chargeMemory = 24 * time.Hour   // for which an account that fails again is not another one to its address
	maxTallies   = 65_536           // of each of the three ledgers, about 20 MiB; the oldest go first
)

// tarpit delays the response to a failed login of an account that is guessed from everywhere.
var tarpit = pause.Backoff{First: time.Second, Max: 30 * time.Second}

// guard keeps who guesses passwords away. It is of this node, and survives a restart of the service.
type guard struct {
	now   func() time.Time
	knows func(account, peer string) bool // the account has logged in from there

	mu        sync.Mutex
	pairs     *ledger
	addresses *ledger
	accounts  *ledger
}

func newGuard(knows func(account, peer string) bool) *guard {
	return &guard{now: time.Now, knows: knows, pairs: newLedger(pairAllowance), addresses: newLedger(addressAllowance), accounts: newLedger(accountsAllowance)}
}

// check returns a fault while that account may not be tried from that address. shared: the address is many people's,
// and never held back as a whole.
func (g *guard) check(account, peer string, shared bool) error {
	if peer == "" {
		return nil
	}
	g.mu.Lock()
	now := g.now()
	pair := g.pairs.waits(account, peer, now)
	address := g.addresses.waits("", peer, now)
	guessed := g.accounts.waits(account, "", now) > 0
	suspect := time.Duration(0)
	if t := g.pairs.get(account, peer, now); t != nil && guessed {
		suspect = t.suspect().Sub(now)
	}
	g.mu.Unlock()
	switch {
	case pair > 0:
		return holdBack(account, "too many failed logins of this account from your address: try again in %s", pair)
	case (address <= 0 || shared) && suspect <= 0 || g.knows(account, peer):
		return nil
	case suspect > 0:
		return holdBack(account, "too many failed logins of this account, which never logged in from your address: try again in %s", suspect)
	}
	return holdBack(account, "too many failed logins of different users from your address: ask your administrator, or try again in %s", address)
}

// suspect returns when another try is allowed by suspectAllowance.
func (t *tally) suspect() time.Time {
	if t.count < suspectAllowance.burst {
		return time.Time{}
	}
	return t.last.Add(suspectAllowance.forget)
}

// holdBack returns the answer to a login that is not tried; why has a place for the time to wait.
func holdBack(account, why string, wait time.Duration) error {
	span := plural.Count(int(wait/time.Second)+1, "second", "seconds")
	if wait > 90*time.Second {
		span = plural.Count(int(wait/time.Minute)+1, "minute", "minutes")
	}
	return fault.New(fault.Overloaded, "sasl.lockout", account, fmt.Sprintf(why, span))
}

// failed counts a failure. It returns how long to let the client wait, and whether the pair or the address is held back now.
func (g *guard) failed(account, peer string, secret uint64, shared bool) (wait time.Duration, pairHeld, addressHeld bool) {
	known := peer != "" && g.knows(account, peer)
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.now()
	if peer != "" {
		if t := g.pairs.get(account, peer, now); t != nil && secret != 0 && (t.secrets[0] == secret || t.secrets[1] == secret) {
			t.last = now
			return 0, false, false // the same wrong password again: an old phone, no guess
		}
		t := g.pairs.fail(account, peer, now)
		t.secrets[1], t.secrets[0] = t.secrets[0], secret
		pairHeld = t.next(pairAllowance).After(now)
		if !known && !shared && !t.charged {
			t.charged = true
			addressHeld = g.addresses.fail("", peer, now).next(addressAllowance).After(now)
		}
	}
	if known {
		return 0, pairHeld, addressHeld
	}
	t := g.accounts.fail(account, "", now)
	if over := t.count - accountsAllowance.burst; over > 0 {
		wait = tarpit.Delay(over)
	}
	return wait, pairHeld, addressHeld
}

// succeeded forgets the failures of an account from an address: they were its owner's.
func (g *guard) succeeded(account, peer string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key := keyOf(account, peer)
	if t := g.pairs.tallies[key]; t != nil {
		if t.charged {
			g.addresses.forgive("", peer)
		}
		delete(g.pairs.tallies, key)
	}
}

// sweep forgets what is past.
func (g *guard) sweep() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range []*ledger{g.pairs, g.addresses, g.accounts} {
		l.forgetPast(g.now())
	}
}

// Lock is an account, an address, or both together, whose logins are held back.
type Lock struct {
	Account  string    `json:"account,omitempty"` // "": all that never logged in from the address
	Address  string    `json:"address,omitempty"` // "": all where the account never logged in
	Failures int       `json:"failures"`
	Since    time.Time `json:"since"` // of the failures
	Last     time.Time `json:"last"`
	Next     time.Time `json:"next"` // when the next try is allowed

	Credential string `json:"credential"` // password, sip or api-token
}

// maxLocks bounds a list of what is locked.
const maxLocks = 1000

// locks returns what is held back, the latest first: addresses, accounts, and accounts at one address.
func (g *guard) locks() []Lock {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, out := g.now(), []Lock{}
	for _, l := range []*ledger{g.addresses, g.accounts, g.pairs} {
		for _, t := range l.heldNow(now) {
			if len(out) < maxLocks {
				out = append(out, Lock{Account: t.account, Address: t.peer, Failures: t.count, Since: t.since.UTC(), Last: t.last.UTC(), Next: t.next(l.allowance).UTC()})
			}
		}
	}
	return out
}

// unlock lets an address or an account in again, and returns how many locks that ended.
func (g *guard) unlock(subject string) (n int) {
	if a, err := netip.ParseAddr(subject); err == nil {
		subject = CountedAddress(a).String()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	which := func(t *tally) bool { return t.account == shortName(subject) || t.peer == subject }
	for _, l := range []*ledger{g.addresses, g.accounts, g.pairs} {
		n += l.drop(g.now(), which)
	}
	return n
}

// Locks returns whose logins this node holds back.
func (s *Service) Locks() []Lock {
	var all []Lock
	for kind, g := range s.guards {
		for _, l := range g.locks() {
			l.Credential = credentialNames[kind]
			all = append(all, l)
		}
	}
	return all
}

// Unlock forgets the failures of an address or of an account (a bare one) on this node, and returns how many locks that ended.
func (s *Service) Unlock(subject string) int {
	n := 0
	for _, g := range s.guards {
		n += g.unlock(subject)
	}
	return n
}

// gatekeeper is the guard as package sasl sees it.
type gatekeeper struct {
	srv  *Service
	kind Credential
}

// Guard returns the lockout for one credential type.
func (s *Service) Guard(kind Credential) sasl.Guard { return gatekeeper{s, kind} }

// Check implements sasl.Guard.
func (g gatekeeper) Check(account, peer string) error {
	err := g.srv.guards[g.kind].check(account, peer, g.shared(peer))
	if err != nil {
		g.srv.counters[g.kind].lockedOut.Add(1)
	}
	return err
}

// Failed implements sasl.Guard.
func (g gatekeeper) Failed(account, peer string, secret uint64) time.Duration {
	wait, _, _ := g.srv.guards[g.kind].failed(account, peer, secret, g.shared(peer))
	return wait
}

// Succeeded implements sasl.Guard.
func (g gatekeeper) Succeeded(account, peer string) { g.srv.guards[g.kind].succeeded(account, peer) }

// shared reports whether an address is many people's, as the administrator says.
func (g gatekeeper) shared(peer string) bool {
	a, err := netip.ParseAddr(peer)
	return err == nil && g.srv.Unlimited(a)
}
