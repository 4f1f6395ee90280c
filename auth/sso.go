package auth

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"muster/auth/history"
	"muster/auth/sasl"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
)

// SSOAccount is the account under which assertions and tokens that name no user are counted and listed.
const SSOAccount = "sso"

// Identity is whom an assertion or a token names. Next to an error it is an unverified claim, and may be zero.
type Identity struct {
	User    jid.JID // bare
	Session string  // the single sign-on session; "": the token is an OpenID Connect provider's

	Until time.Time // when a login with a provider's token must be repeated; zero: never
}

// Bearers verifies bearer tokens: an OpenID Connect provider's, and those that the web chat gets after a SAML login.
type Bearers interface {
	// Offered reports whether any token can be valid.
	Offered() bool
	// Enabled reports whether SAML is enabled.
	Enabled() bool
	// RequiredForChat reports whether the web chat accepts only single sign-on.
	RequiredForChat() bool
	// Discovery says where clients get a token.
	Discovery() sasl.Discovery
	// Recognizes reports whether a token has the form of those that VerifyToken takes.
	Recognizes(token string) bool
	// VerifyToken returns the active user of a token. wait, if not nil, is called before a request to another server.
	// Its faults are those of sasl.BearerCheck.
	VerifyToken(ctx context.Context, token string, wait func()) (Identity, error)
	// SessionValid reports whether a single sign-on session has neither ended nor expired.
	SessionValid(user, session string) bool
	// EndedBy reports whether a change may have ended sessions, and whose; "" stands for all users.
	EndedBy(c fsm.Change) (user string, ok bool)
}

// BearersOffered reports whether bearer tokens are accepted.
func (s *Service) BearersOffered() bool { return s.o.SSO != nil && s.o.SSO.Offered() }

// ProviderTokensOffered reports whether an OpenID Connect provider's tokens are accepted.
func (s *Service) ProviderTokensOffered() bool {
	return s.o.SSO != nil && s.o.SSO.Discovery() != sasl.Discovery{}
}

// SAMLEnabled reports whether SAML is enabled.
func (s *Service) SAMLEnabled() bool { return s.o.SSO != nil && s.o.SSO.Enabled() }

// ChatRequiresSSO reports whether the web chat accepts only single sign-on.
func (s *Service) ChatRequiresSSO() bool { return s.o.SSO != nil && s.o.SSO.RequiredForChat() }

// CheckPasswordOrToken is CheckPassword for a login that takes an OpenID Connect provider's token in place of the
// password. A secret is taken for a token if it has the form of a JWT and tokens are accepted.
func (s *Service) CheckPasswordOrToken(ctx context.Context, as jid.JID, secret string, from netip.Addr, client string) error {
	if !strings.HasPrefix(secret, "eyJ") || strings.Count(secret, ".") != 2 || !s.BearersOffered() {
		_, err := s.CheckPassword(ctx, as.Domain, as.Local, secret, from, client)
		return err
	}
	who, err := s.o.SSO.VerifyToken(ctx, secret, nil)
	if (err == nil || errors.Is(err, ErrOtherCluster)) && who.User != as {
		err = fault.New(fault.Unauthorized, "auth.token", as.String(), "single sign-on failed: the token is another user's; log in as the user it was issued to")
	}
	if err != nil {
		return s.RefuseSSO(ctx, as, from, client, sasl.OAuthBearer, err)
	}
	s.RecordSSO(as, from, client, sasl.OAuthBearer)
	return nil
}

// RefuseSSO records that a single sign-on failed with err, and returns the error for the client. For a user of a peer
// cluster, its cause is a *sasl.Redirect. Lockout does not apply, because a signature cannot be guessed.
func (s *Service) RefuseSSO(ctx context.Context, who jid.JID, from netip.Addr, client, mechanism string, err error) error {
	return s.refuseSSO(ctx, who, ssoVisit(who, peerName(from), client, mechanism), err)
}

// RecordSSO adds a successful single sign-on to the history.
func (s *Service) RecordSSO(who jid.JID, from netip.Addr, client, mechanism string) {
	s.RecordLogin(ssoVisit(who, peerName(from), client, mechanism))
}

func ssoVisit(who jid.JID, address, client, mechanism string) history.Visit {
	return history.Visit{At: time.Now(), User: cmp.Or(who.String(), SSOAccount), Address: address, Client: client, Mechanism: mechanism}
}

func (s *Service) refuseSSO(ctx context.Context, who jid.JID, v history.Visit, err error) error {
	err = s.locate(ctx, who, err)
	if to, ok := errors.AsType[*sasl.Redirect](err); ok {
		s.logRedirect(v, to)
		return err
	}
	s.counters[SingleSignOn].failed.Add(1)
	s.logFailure(v, sasl.Step{Failure: sasl.NotAuthorized, Reason: fault.Public(err)})
	return err
}

// checkBearer implements sasl.BearerCheck.
func (s *Service) checkBearer(ctx context.Context, authzid, token string, p sasl.Peer) (sasl.Account, sasl.Discovery, error) {
	asksForDiscovery := token == "" && s.BearersOffered()
	if s.cucmTokensOffered() && !asksForDiscovery && !s.isSSOToken(token) {
		account, err := s.checkCUCMBearer(ctx, authzid, token, p)
		return account, sasl.Discovery{}, err
	}

	if !s.BearersOffered() {
		return sasl.Account{}, sasl.Discovery{}, fault.New(fault.NotSupported, "auth.token", "", "single sign-on is not configured")
	}
	discovery := s.o.SSO.Discovery()
	if token == "" {
		return sasl.Account{}, discovery, fault.New(fault.Unauthorized, "auth.token", "", "a bearer token is required")
	}
	who, err := s.o.SSO.VerifyToken(ctx, token, p.Wait)
	account, exists := s.o.Accounts.Account(who.User)
	switch {
	case err != nil:
	case who.User.Domain != p.Domain:
		err = fault.New(fault.Unauthorized, "auth.token", who.User.String(), "the token is for a user of "+who.User.Domain+", not of "+p.Domain)
	case !exists || account.Disabled:
		err = fault.New(fault.Forbidden, "auth.token", who.User.String(), "the account was disabled or deleted during the login")
	}
	account.Bearer, account.Session, account.Until = true, who.Session, who.Until
	if err != nil {
		err = s.refuseSSO(ctx, who.User, ssoVisit(who.User, p.Address, p.Client, sasl.OAuthBearer), err)
	}
	return account, discovery, err
}

// SessionValid reports whether a single sign-on session has neither ended nor expired.
func (s *Service) SessionValid(user, session string) bool {
	return s.o.SSO != nil && s.o.SSO.SessionValid(user, session)
}

// OnLogout registers the function that is called, in a goroutine of its own, after single sign-on sessions may have ended.
// It must be called before the first Changes.
func (s *Service) OnLogout(fn func(affected func(user string) bool)) { s.onLogout = fn }

func (s *Service) noteLogouts(changes []fsm.Change) {
	if s.o.SSO == nil || s.onLogout == nil {
		return
	}
	var users map[string]bool
	for _, c := range changes {
		if name, ok := s.o.SSO.EndedBy(c); ok {
			if users == nil {
				users = map[string]bool{}
			}
			users[name] = true
		}
	}
	if users != nil {
		go s.onLogout(func(user string) bool { return users[""] || users[user] })
	}
}
