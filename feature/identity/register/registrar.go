package register

import (
	"context"
	"time"

	"muster/auth"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/ratelimit"
	"muster/log"
)

// Limits of making accounts.
const (
	window        = time.Hour        // that PerAddress counts
	maxAddresses  = 65_536           // client addresses that are counted at once, about 16 MiB
	createTimeout = 10 * time.Second // for the log to take an account
)

// PerAddress is the setting that keeps one client address from filling the directory.
var PerAddress = config.Int("register.per_address_per_hour", 5, 1, 1000, config.Cluster,
	"Maximum in-band registrations per IP address, hour and node.")

// Proposer commits entries; *replication.Group is one.
type Proposer interface {
	Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
}

// Registrar makes accounts for clients that have not logged in. The client edge asks it.
type Registrar struct {
	state    fsm.Reader
	live     *config.Live
	proposer Proposer
	hash     hasher
	quota    *ratelimit.Limiter[string] // by IP address

	prepare PrepareLDAP // nil: no LDAP
}

// PrepareLDAP refuses the JID of an LDAP user, and puts any other behind the ethical walls that use LDAP groups.
type PrepareLDAP func(ctx context.Context, name string) error

// UseLDAP must be called before Register.
func (r *Registrar) UseLDAP(prepare PrepareLDAP) { r.prepare = prepare }

// NewRegistrar returns a registrar that reads state, follows live and proposes to p.
func NewRegistrar(state fsm.Reader, live *config.Live, p Proposer) *Registrar {
	return &Registrar{state: state, live: live, proposer: p, hash: newHasher(), quota: ratelimit.New[string](window, maxAddresses)}
}

// Open reports whether accounts can be made now.
func (r *Registrar) Open() bool { return r.live.Bool(Enabled) }

// Register makes an account that may log in at once. remote is the client's
// address, whose accounts are counted; "" is free of that. Faults: NotAllowed
// while the setting is off, Conflict for a name that is taken, NotAcceptable
// for a name or password that cannot be, Overloaded beyond the limits, and those of the log.
func (r *Registrar) Register(ctx context.Context, account jid.JID, password, remote string) error {
	name := account.String()
	switch {
	case !r.Open():
		return fault.New(fault.NotAllowed, "register.create", name, "only administrators can create accounts")
	case account.Local == "" || !account.IsBare() || !config.IsDomain(r.state, account.Domain):
		return fault.New(fault.NotAcceptable, "register.create", name, "invalid user name")
	case user.Exists(r.state, name):
		return fault.New(fault.Conflict, "register.create", name, "the name is taken: choose another one")
	}
	if err := auth.PolicyOf(r.state).Check(password); err != nil {
		return err
	}
	if user.RemoteTable.Has(r.state, name) { // a local account would take over the peer's user
		return fault.New(fault.Conflict, "user.create", name, "the user already exists")
	}

	now := time.Now()
	if remote != "" && !r.quota.Allow(remote, r.live.Int(PerAddress), now) {
		return fault.New(fault.Overloaded, "register.create", name, "too many registrations from your IP address: try again in an hour")
	}

	// The outcome of a timeout is unknown. A conflict counts, so that the names in LDAP cannot be enumerated.
	err := r.create(ctx, name, password)
	if err != nil && !fault.Is(err, fault.Timeout) && !fault.Is(err, fault.Conflict) {
		r.quota.Refund(remote, now)
	}
	return err
}

func (r *Registrar) create(ctx context.Context, name, password string) error {
	u := user.User{Name: name, IM: true, Presence: true}
	var err error
	if u.SHA256, u.SHA1, err = r.hash.derive(ctx, auth.PolicyOf(r.state), name, password); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()

	if r.prepare != nil {
		if err := r.prepare(ctx, name); err != nil {
			return err
		}
	}

	e := user.CreateEntry(u)
	e.Actor, e.Surface, e.Time = name, "xmpp", time.Now()
	results, err := r.proposer.Propose(ctx, e)
	if err != nil {
		return err
	}
	return results[0].Err
}
