// Package auth authenticates clients for every interface of a node: XMPP, SIP, the web console and the REST API.
// It owns password checks, lockout, login history and the policy for new passwords.
//
// Callers: cmd/internal/node creates one Service and passes it to the edges; whatever sets a password calls
// NewVerifiers. Invariants: lockout state and history are bounded, local to the node and not replicated; failures
// with a SIP password or an API token never lock out an account password; no credential is logged.
package auth

import (
	"context"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"muster/auth/names"
	"muster/auth/sasl"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/network/netlist"
	"muster/internal/process/pause"
	"muster/log"
)

// sweepInterval is how often expired failures are dropped.
const sweepInterval = 10 * time.Second

// Options configure a Service. State, Live, Key and Logger are required.
type Options struct {
	State  fsm.Reader
	Live   *config.Live
	Key    []byte // cluster secret from which the SCRAM salts of unknown users derive
	Logger *slog.Logger

	Accounts   sasl.Directory        // nil: the users in State
	Elsewhere  sasl.Elsewhere        // checks LDAP passwords; nil: all passwords are local
	Iterations func(user string) int // SCRAM iterations shown for an unknown user; nil: those of the next user in State
	History    History               // nil: logins are not recorded
	Events     Events                // nil: logins are not forwarded
	Aliases    names.Index           // nil: accounts are found only by JID
	SSO        Bearers               // nil: no single sign-on
	CUCM       CUCMTokens            // nil: CUCM's access tokens are refused
	Jabber     JabberTrace           // nil: Jabber's logins are not traced
	Peers      Peers                 // nil: no login is forwarded
	LDAP       LDAPStatus            // nil: no LDAP directory

	// Followed reports whether the LDAP entries of a domain's users are polled. Only then do they get FAST tokens. nil: never.
	Followed func(domain string) bool

	// Propose commits upgraded verifiers of earlier releases. nil: they stay unchanged.
	Propose func(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
}

// Service is a node's authentication service. It is safe for concurrent use.
type Service struct {
	o         Options
	sasl      *sasl.Authenticator
	guards    [credentialKinds]*guard
	counters  [credentialKinds]counters
	accepted  recent // generated credentials whose use is already in the history
	rejected  recent // likewise for failures
	partial   partialAccounts
	unlimited netlist.Matcher
	oneTime   sasl.OneTimePasswords // nil: none are issued
	completes chan struct{}         // semaphore: one verifier upgrade at a time

	withTokens atomic.Pointer[sasl.Authenticator] // verifies forwarded logins; see SASL

	onLogout func(affected func(user string) bool) // see OnLogout
}

// New returns a service.
func New(o Options) *Service {
	if o.Accounts == nil {
		o.Accounts = users{o.State, o.Followed}
	}
	if o.Iterations == nil {
		o.Iterations = neighbour(o.State)
	}
	s := &Service{o: o, completes: make(chan struct{}, 1)}
	s.partial.examples = map[missingHash]example{}
	for kind := range s.guards {
		s.guards[kind] = newGuard(s.knows)
	}
	s.sasl = sasl.NewAuthenticator(sasl.Options{
		Resolve: s.Names().Resolve, Unreachable: s.Names().Unreachable,
		Directory: o.Accounts, Elsewhere: o.Elsewhere, Guard: s.Guard(Password), FakeKey: o.Key, Iterations: o.Iterations,
		Workers: runtime.GOMAXPROCS(0), Complete: s.completePassword, OneTime: s, Bearer: s.checkBearer, Forwarder: o.Peers,
	})
	s.withTokens.Store(s.sasl)
	if o.Peers != nil {
		o.Peers.UseAuth(s)
	}
	return s
}

// Names returns the resolver of user names.
func (s *Service) Names() names.Resolver { return names.Resolver{State: s.o.State, Index: s.o.Aliases} }

// SASL returns an authenticator that also accepts the given FAST tokens (XEP-0484).
// The caller reports each outcome with RecordLogin or RecordFailure.
func (s *Service) SASL(tokens sasl.Tokens) *sasl.Authenticator {
	a := s.sasl.WithTokens(tokens)
	s.withTokens.Store(a)
	return a
}

// Run expires failures until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.Tick(sweepInterval):
			for _, g := range s.guards {
				g.sweep()
			}
		}
	}
}

// Changes notes migrated passwords, and deletes the login history and lockouts of deleted users.
func (s *Service) Changes(changes []fsm.Change) {
	s.noteLogouts(changes)
	for _, c := range changes {
		if c.Table != user.Table {
			continue
		}
		name, _, after, _ := user.DecodeChange(c)
		if after != nil {
			s.partial.changed(*after)
			continue
		}
		for _, g := range s.guards {
			g.unlock(name)
		}
		s.accepted.delete(name)
		s.rejected.delete(name)
		if s.o.History != nil {
			s.o.History.Forget(name)
		}
	}
}
