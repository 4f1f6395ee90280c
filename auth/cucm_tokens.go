package auth

import (
	"context"
	"net/netip"
	"strings"

	"muster/auth/history"
	"muster/auth/names"
	"muster/auth/sasl"
	"muster/internal/fault"
	"muster/internal/jid"
)

// CUCMTokens verifies the access tokens that CUCM issues to Jabber. They name no user, so the client has to.
type CUCMTokens interface {
	// AcceptsCUCMTokens reports whether they are enabled.
	AcceptsCUCMTokens() bool
	// CUCMTokenOwner returns the user who has logged in with a token before; zero if there is none.
	CUCMTokenOwner(token string) jid.JID
	// ResumesWith reports whether a token that CUCM has confirmed earlier may resume a session of the user.
	ResumesWith(user jid.JID, token string) bool
	// VerifyCUCMToken returns nil if the token is the user's. It may wait for seconds. Faults, with texts for
	// administrators: Unauthorized; any other if the outcome is unknown.
	// It calls confirm once CUCM has accepted the token, and applies any revocation that confirm discovers.
	VerifyCUCMToken(ctx context.Context, user jid.JID, token string, confirm func(user string) error) error
}

func (s *Service) cucmTokensOffered() bool {
	return s.o.CUCM != nil && s.OneTimeOffered() && s.o.CUCM.AcceptsCUCMTokens()
}

// isSSOToken keeps the tokens of the web chat and of the OpenID Connect provider away from CUCM.
func (s *Service) isSSOToken(token string) bool {
	return s.BearersOffered() && s.o.SSO.Recognizes(token)
}

// CheckAccessToken is CheckPassword for a login that declares its secret to be a token.
func (s *Service) CheckAccessToken(ctx context.Context, as jid.JID, token string, from netip.Addr, client string) error {
	token = strings.TrimSpace(token)
	if s.isSSOToken(token) {
		return s.CheckPasswordOrToken(ctx, as, token, from, client)
	}

	v := ssoVisit(as, peerName(from), client, sasl.OAuthBearer)
	if err := s.verifyCUCMToken(ctx, as, token, v); err != nil {
		return s.refuseCUCMToken(v, err)
	}

	s.RecordLogin(v)
	return nil
}

// checkCUCMBearer is checkBearer for a CUCM token.
func (s *Service) checkCUCMBearer(ctx context.Context, authzid, token string, p sasl.Peer) (sasl.Account, error) {
	who := s.claimedUser(ctx, authzid, token, p)
	visit := func() history.Visit { return ssoVisit(who, p.Address, p.Client, sasl.OAuthBearer) }
	verify := func(ctx context.Context) error {
		if p.Wait != nil {
			p.Wait()
		}

		v := visit()
		err := s.verifyCUCMToken(ctx, who, token, v)
		if err == nil {
			return nil
		}

		if trace := s.JabberTrace(); trace != nil && who.IsZero() {
			trace.NoteUnsupported(SASLMechanism, sasl.OAuthBearer+" without a user name")
		} else if trace != nil {
			v.Reason = fault.Public(err)
			trace.NoteStep(JabberSASL, v)
		}
		return s.refuseCUCMToken(v, err)
	}

	// The account is read first, so that a revocation during the verification ends the session.
	account, exists := s.o.Accounts.Account(who)
	account.Bearer, account.CUCMToken = true, true

	v := visit()
	if exists && p.MayResume && s.o.CUCM.ResumesWith(who, token) && s.Guard(CUCMToken).Check(v.User, v.Address) == nil {
		account.Confirm = verify
		return account, nil
	}

	err := verify(ctx)
	if err == nil && !exists {
		err = fault.New(fault.Unavailable, "auth.token", who.String(), "the account was created during the login: try again")
	}
	return account, err
}

// claimedUser returns whose token a client says that it has; zero if it names no user of the stream's domain.
func (s *Service) claimedUser(ctx context.Context, authzid, token string, p sasl.Peer) (who jid.JID) {
	var err error
	switch {
	case authzid != "":
		who, _, err = s.Names().Resolve(ctx, names.Query{Name: authzid, Domain: p.Domain, Only: true, Login: true, NoWait: true})
	case p.From.Local != "":
		who = p.From.Bare()
	default:
		who = s.o.CUCM.CUCMTokenOwner(token)
	}

	if err != nil || who.Domain != p.Domain {
		return jid.JID{}
	}
	return who
}

// verifyCUCMToken applies lockout first, because each attempt costs a request to CUCM.
func (s *Service) verifyCUCMToken(ctx context.Context, who jid.JID, token string, v history.Visit) error {
	refuse := func(text string) error { return fault.New(fault.Unauthorized, "auth.token", v.User, text) }
	switch {
	case !s.cucmTokensOffered():
		return refuse("the client sent a CUCM access token, but jabber.cucm_tokens is off")
	case who.IsZero():
		return refuse("the client sent an access token without naming a user of the stream's domain")
	}

	guard := s.Guard(CUCMToken)
	if err := guard.Check(v.User, v.Address); err != nil {
		return err
	}

	err := s.o.CUCM.VerifyCUCMToken(ctx, who, token, s.ConfirmAccount)
	if fault.Is(err, fault.Unauthorized) {
		guard.Failed(v.User, v.Address, fingerprint(token))
	}
	if err != nil {
		return err
	}

	guard.Succeeded(v.User, v.Address)
	return nil
}

// refuseCUCMToken records a failure, and returns an error for the client that describes neither the account nor CUCM.
func (s *Service) refuseCUCMToken(v history.Visit, err error) error {
	step := sasl.Step{Failure: sasl.TemporaryAuthFailure, Reason: fault.Public(err)}
	switch fault.CodeOf(err) {
	case fault.Unauthorized, fault.Forbidden:
		step.Failure = sasl.NotAuthorized
		err = fault.New(fault.Unauthorized, "auth.token", v.User, "the access token is not valid for this user: request a new one")
	case fault.Overloaded: // a lockout, whose text changes with the remaining time
		step.Text, step.Reason = step.Reason, ""
	default:
		err = fault.New(fault.Unavailable, "auth.token", v.User, "the access token cannot be verified now: try again in a moment")
	}

	s.counters[CUCMToken].failed.Add(1)
	s.logFailure(v, step)
	return err
}
