// Package sasl implements server-side SASL (RFC 4422) for XMPP (RFC 6120 section 6): SCRAM-SHA-256 and SCRAM-SHA-1,
// each with and without channel binding, PLAIN, OAUTHBEARER, Cisco Jabber's one-time passwords, and FAST tokens
// (XEP-0484). The client edge passes in decoded bytes; this package handles no XML.
//
// Invariants: neither a response nor its timing reveals whether a user exists; only a client that has proved the
// password learns that an account is disabled; an authorization identity other than the user's own is rejected.
package sasl

import (
	"bytes"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"muster/auth/names"
	"muster/fsm/token"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/security/scram"
)

// Condition is why an attempt failed (RFC 6120 section 6.5).
type Condition string

// The conditions of RFC 6120 section 6.5.
const (
	Aborted              Condition = "aborted"
	AccountDisabled      Condition = "account-disabled"
	CredentialsExpired   Condition = "credentials-expired"
	EncryptionRequired   Condition = "encryption-required"
	IncorrectEncoding    Condition = "incorrect-encoding"
	InvalidAuthzid       Condition = "invalid-authzid"
	InvalidMechanism     Condition = "invalid-mechanism"
	MalformedRequest     Condition = "malformed-request"
	MechanismTooWeak     Condition = "mechanism-too-weak"
	NotAuthorized        Condition = "not-authorized"
	TemporaryAuthFailure Condition = "temporary-auth-failure"
)

// Step is what the server answers.
type Step struct {
	Done     bool          // logged in to Account
	Account  Account       // whose it is; with Done
	TokenDay uint32        // day of the token that was used; 0: none was
	Data     []byte        // the challenge, or the additional data with success; may be nil
	Failure  Condition     // "" = none
	Text     string        // why, for people; goes with Failure
	Delay    time.Duration // wait this long before answering a failure (a tarpit against guessing)
	Redirect *Redirect     // with Failure: the client is authenticated, and must log in at another cluster

	// For the log and for administrators; the client is told none of it.
	Name   string // who the client said it was: a bare address, or the name as sent where it is none; "" before it said so
	Reason string // why it was refused; "" where Text says that

	Recorded bool // the failure is already counted and in the history
}

// Account is what a login needs of a user.
type Account struct {
	User         jid.JID // bare
	SHA256, SHA1 scram.Verifier
	TokenKeys    [2][]byte // what its tokens derive from
	Incarnation  uint64    // a later account of that name has another
	Followed     bool      // an LDAP user whose entry is polled for revocations
	Disabled     bool
	Moving       bool // with Disabled: locked during a move between clusters
	Admin        bool // may administer the cluster

	Bearer  bool   // it logged in with a bearer token, which no FAST token may outlive
	Session string // the single sign-on session behind that token; "": none

	Until time.Time // when its connection must log in again; zero: never

	CUCMToken bool // CUCM issued that token

	// Confirm, if not nil, must succeed before the login gets a new session. Until then it may only resume one.
	Confirm func(ctx context.Context) error
}

// Lacks reports whether the account has a local password without a verifier for h, as after a migration.
func (a Account) Lacks(h scram.Hash) bool {
	if h == scram.SHA1 {
		return a.HasPassword() && len(a.SHA1.StoredKey) == 0
	}
	return a.HasPassword() && len(a.SHA256.StoredKey) == 0
}

// Directory finds accounts.
type Directory interface {
	// Account returns the account of that bare address; false if there is none.
	Account(user jid.JID) (Account, bool)
}

// Guard holds back who guesses passwords. account is a normalised bare address,
// or the name as sent where it is no address.
type Guard interface {
	// Check returns a fault with code Overloaded while that account may not be tried from that peer.
	Check(account, peer string) error
	// Failed counts a failure and returns how long to wait before answering. secret tells wrong passwords
	// apart, as far as the server sees them; 0: it does not. The same one again is no guess.
	Failed(account, peer string, secret uint64) time.Duration
	// Succeeded forgets the failures of that account from that peer.
	Succeeded(account, peer string)
}

// Elsewhere checks passwords that this server does not keep, but the directory of an organisation.
type Elsewhere interface {
	// Serves reports whether people of that domain may have their passwords there. Who has one here has it here only.
	Serves(domain string) bool
	// Check asks whether the password is user's. It may wait for seconds. If it returns nil the user has an account here. Faults:
	// Unauthorized for a wrong name or password (the text is for administrators), Gone for a password that has expired,
	// Forbidden for somebody who may not log in, others if nobody can say.
	Check(ctx context.Context, user jid.JID, password string) error
}

// Options are what all exchanges of a server share.
type Options struct {
	Directory  Directory
	Elsewhere  Elsewhere // nil: all passwords are here
	Guard      Guard
	FakeKey    []byte                // of the cluster: salts of users that do not exist derive from it
	Iterations func(user string) int // of the password that a user who does not exist seems to have
	Workers    int                   // passwords that are hashed at once; 0 means one
	OneTime    OneTimePasswords      // nil: no OneTimeMechanism
	Tokens     Tokens                // nil: no mechanism that uses a token
	Forwarder  Forwarder             // nil: no peer clusters
	Bearer     BearerCheck           // nil: no OAUTHBEARER

	// Resolve is names.Resolver.Resolve. nil: a name is a JID or its local part.
	Resolve func(context.Context, names.Query) (jid.JID, bool, error)
	// Unreachable is names.Resolver.Unreachable. nil: no peer clusters.
	Unreachable func(ctx context.Context, domain string, wait func()) bool

	// Complete hears of verifiers that an earlier release or another server made, with what they lacked, once their password is known. nil: nobody does.
	Complete func(a Account, sha256, sha1 scram.Verifier)
}

// Authenticator makes exchanges. It is shared by all connections.
type Authenticator struct {
	o     Options
	plain *plainChecker
}

// NewAuthenticator returns an authenticator.
func NewAuthenticator(o Options) *Authenticator {
	return &Authenticator{o: o, plain: newPlainChecker(max(o.Workers, 1))}
}

// WithTokens returns an authenticator that shares a's workers and lockout and also accepts tokens.
func (a *Authenticator) WithTokens(tokens Tokens) *Authenticator {
	with := *a
	with.o.Tokens = tokens
	return &with
}

// Peer is what an exchange knows of its connection.
type Peer struct {
	Domain  string                           // the stream's domain: every user of it is looked up there
	Address string                           // of the client, for the guard; "" is never locked out
	Binding func(kind string) ([]byte, bool) // channel-binding data (RFC 5929, RFC 9266)
	Kinds   []string                         // channel-binding types that Binding has; empty: no -PLUS mechanism
	Agent   token.Agent                      // the client's installation, whose tokens count; zero: none do
	Client  string                           // as it calls itself, for the history
	Wait    func()                           // called before the exchange waits for another server; may be nil

	From      jid.JID // whom the stream header claims; may be zero
	MayResume bool    // the client may resume a session next, and the caller obeys Account.Confirm
}

// Exchange is one attempt to log in. Use it from one goroutine.
type Exchange struct {
	a         *Authenticator
	peer      Peer
	scram     *scram.Exchange
	mechanism mechanism
	account   Account
	exists    bool   // there is such an account
	known     bool   // and it has a password
	name      string // the guard's name for the account
	secret    uint64 // of a wrong password, for the guard
	step      int
	refusal   Step // that follows an OAUTHBEARER error challenge

	forwarding forwarding
	unresolved string // why the name opens no account although some may have it; for the login history
	undecided  bool   // an unreachable peer cluster may have the name
}

// New starts an attempt.
func (a *Authenticator) New(p Peer) *Exchange { return &Exchange{a: a, peer: p} }

// Begin takes the mechanism and the initial response; initial is nil if there
// was none, and empty but not nil for an empty one.
func (e *Exchange) Begin(ctx context.Context, mechanism string, initial []byte) Step {
	s := e.begin(ctx, mechanism, initial)
	s.Name = e.name
	return s
}

func (e *Exchange) begin(ctx context.Context, name string, initial []byte) Step {
	m, ok := mechanismNamed(name)
	switch {
	case !ok, m.fast && (e.a.o.Tokens == nil || e.peer.Agent == token.Agent{}):
		return failure(InvalidMechanism, "this mechanism is not offered")
	case m.refusal() != nil:
		return failure(InvalidMechanism, fault.Public(m.refusal()))
	case !e.peer.binds(m.binding):
		return failure(InvalidMechanism, "channel binding is not available on this connection")
	}
	e.mechanism = m
	if initial == nil {
		return Step{} // an empty challenge asks for it
	}
	return e.next(ctx, initial)
}

// Continue takes the next response.
func (e *Exchange) Continue(ctx context.Context, response []byte) Step {
	s := e.next(ctx, response)
	s.Name = e.name
	return s
}

func (e *Exchange) next(ctx context.Context, response []byte) Step {
	if e.step >= len(e.mechanism.steps) {
		return failure(MalformedRequest, "no SASL exchange is in progress")
	}
	handle := e.mechanism.steps[e.step]
	e.step++
	s := e.duringOutage(ctx, e.dispatch(ctx, handle, response))
	if s.Failure != "" {
		e.step = len(e.mechanism.steps)
	}
	return s
}

func (e *Exchange) scramFirst(_ context.Context, msg []byte) Step {
	if !utf8.Valid(msg) {
		return failure(MalformedRequest, "not UTF-8")
	}
	e.scram = scram.New(scram.Params{
		Hash: e.mechanism.hash, Plus: e.mechanism.binding != "", PlusOffered: len(e.peer.Kinds) > 0,
		Binding: e.peer.Binding, Lookup: e.lookup, Nonce: e.scramNonce,
	})
	challenge, err := e.scram.First(msg)
	if err != nil {
		return e.refused(err)
	}
	return Step{Data: challenge}
}

func (e *Exchange) scramFinal(_ context.Context, msg []byte) Step {
	data, err := e.scram.Final(msg)
	if err != nil {
		return e.refused(err)
	}
	return e.proved(e.scram.Authzid(), data)
}

// lookup finds the verifier for a name, a fake one if need be.
func (e *Exchange) lookup(name string) (scram.Verifier, error) {
	if err := e.find(name); err != nil {
		return scram.Verifier{}, err
	}
	if e.scram == nil && e.account.Lacks(scram.SHA256) { // PLAIN works with either verifier
		e.mechanism.hash = scram.SHA1
	}
	v := scram.Fake(e.a.o.FakeKey, e.mechanism.hash, e.name, e.a.o.Iterations(e.name))
	own := e.account.SHA256
	if e.mechanism.hash == scram.SHA1 {
		own = e.account.SHA1
	}
	if e.known = e.known && own.Valid(e.mechanism.hash); e.known {
		v = own
	}
	return v, nil
}

// find resolves the name that the client gave.
func (e *Exchange) find(name string) error {
	e.name = strings.ToValidUTF8(name[:min(len(name), maxName)], "")
	user, err := e.identify(name)
	if err != nil {
		return err
	}
	e.name = user.String()
	e.account, e.exists = e.a.o.Directory.Account(user)
	if e.unresolved != "" && !e.undecided { // continue as for an unknown user
		e.account, e.exists = Account{}, false
		return e.a.o.Guard.Check(e.name, e.peer.Address)
	}
	e.known = e.exists
	if err := e.route(user); err != nil {
		return err
	}
	if e.mechanism.fast || e.mechanism.name == OneTimeMechanism {
		return nil // signed credentials cannot be guessed
	}
	return e.a.o.Guard.Check(e.name, e.peer.Address)
}

func (e *Exchange) checkPlain(ctx context.Context, msg []byte) Step {
	parts := bytes.Split(msg, []byte{0})
	if len(parts) != 3 || len(parts[1]) == 0 || len(parts[2]) == 0 || !utf8.Valid(msg) || len(msg) > 3*scram.MaxPassword+jid.MaxPart {
		return failure(MalformedRequest, "malformed PLAIN message (RFC 4616)")
	}
	v, err := e.lookup(string(parts[1]))
	if err != nil {
		return e.refused(err)
	}
	if !e.known && e.unresolved == "" && e.elsewhere() && (e.exists || !e.forwarding.replays()) { // a forwarded login creates no account
		return e.askElsewhere(ctx, v, string(parts[0]), string(parts[2]))
	}
	ok, err := e.a.plain.check(ctx, e.name, e.mechanism.hash, v, string(parts[2]))
	if err != nil {
		return e.refused(err)
	}
	if !ok {
		e.secret = e.a.plain.mark(e.name, v, string(parts[2]))
		return e.refused(fault.New(fault.Unauthorized, "sasl.plain", e.name, wrong))
	}
	e.complete(string(parts[2]))
	return e.proved(string(parts[0]), nil)
}

// complete hands on what the account's verifiers lack, now that the password is there.
func (e *Exchange) complete(password string) {
	if e.a.o.Complete == nil || !e.known {
		return
	}
	v256, v1 := e.account.SHA256, e.account.SHA1
	var err error
	switch {
	case e.account.Lacks(scram.SHA256):
		v256, err = v1.Sibling(scram.SHA256, password)
	case e.account.Lacks(scram.SHA1):
		v1, err = v256.Sibling(scram.SHA1, password)
	default:
		var lacked bool
		if v256, lacked = v256.Complete(scram.SHA256, password); !lacked {
			return
		}
		v1, _ = v1.Complete(scram.SHA1, password)
	}
	if err == nil {
		e.a.o.Complete(e.account, v256, v1)
	}
}

// wrong is the one text for a wrong name and a wrong password.
const wrong = "wrong user name or password"

// proved is called once the client has shown that it knows the password.
func (e *Exchange) proved(authzid string, data []byte) Step {
	if !e.known { // a fake verifier cannot be matched; should it be, it opens nothing
		return e.refused(fault.New(fault.Unauthorized, "sasl", e.name, wrong))
	}
	e.a.o.Guard.Succeeded(e.name, e.peer.Address)
	if authzid != "" {
		if !e.isOwnName(authzid, e.account.User) {
			return failure(InvalidAuthzid, "the authorization identity must be your own JID")
		}
	}
	if e.account.Moving { // clients stop reconnecting after account-disabled
		return failure(TemporaryAuthFailure, "this account is being moved between clusters: try again in a moment")
	}
	if e.account.Disabled {
		return failure(AccountDisabled, "this account is disabled: ask your administrator")
	}
	return Step{Done: true, Account: e.account, Data: data}
}

// refused turns a fault into the answer, and counts it where it is a guess.
func (e *Exchange) refused(err error) Step {
	switch code := fault.CodeOf(err); code {
	case fault.BadRequest:
		return failure(MalformedRequest, fault.Public(err))
	case fault.Unauthorized, fault.NotAcceptable:
		s := failure(NotAuthorized, fault.Public(err))
		if s.Text == wrong {
			s.Reason = e.reason()
			if e.scram != nil && e.elsewhere() {
				s.Text = wrongKind
			}
			s.Delay = e.a.o.Guard.Failed(e.name, e.peer.Address, e.secret)
		}
		return s
	default:
		return failure(TemporaryAuthFailure, fault.Public(err))
	}
}

// reason says what the client is not told: whether it was the name or the password that was wrong.
func (e *Exchange) reason() string {
	switch {
	case e.unresolved != "":
		return e.unresolved
	case !e.exists:
		return "there is no such user"
	case e.account.Lacks(e.mechanism.hash):
		return "the migrated password has no " + e.mechanism.hash.String() + " verifier, and the client ignored the offered mechanisms: log in once with PLAIN or set a new password"
	case !e.known && e.elsewhere():
		return "the client uses SCRAM, which cannot be verified against LDAP: configure it to use PLAIN"
	case !e.known:
		return "the account has no password"
	}
	return "wrong password"
}

func failure(c Condition, text string) Step { return Step{Failure: c, Text: text} }
