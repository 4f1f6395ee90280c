package auth

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"muster/auth/history"
	"muster/auth/sasl"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// ErrOtherCluster is the cause of the refusal of a verified assertion or token whose user has no local account
// but is listed on another system.
var ErrOtherCluster = errors.New("the account is on another cluster")

// Peers connects a Service to the peer clusters.
type Peers interface {
	sasl.Forwarder
	// Locate asks an authenticated user's cluster where the user logs in. Faults: NotFound if no peer has the
	// user, and those of Forward.
	Locate(ctx context.Context, user jid.JID) (*sasl.Redirect, error)
	// UseAuth names the service that verifies the logins that peers forward.
	UseAuth(s *Service)
}

// VerifyForwarded verifies a login that a peer cluster forwarded. Lockout and the history of failures apply as
// if the client had connected to this node.
func (s *Service) VerifyForwarded(ctx context.Context, who jid.JID, login sasl.Forwarded) (step sasl.Step) {
	offered := s.passwordMechanisms(login.Peer(who.Domain), who)
	switch {
	case user.RemoteTransport(s.o.State, who) != "":
		step = sasl.Step{Failure: sasl.TemporaryAuthFailure, Text: sasl.PeerUnavailable, Reason: "the account has left the cluster that the login was forwarded to"}
	case login.Mechanism == sasl.OAuthBearer, strings.HasPrefix(login.Mechanism, "SCRAM-") && !slices.Contains(offered, login.Mechanism):
		step = sasl.Step{Failure: sasl.InvalidMechanism, Text: "this mechanism is not available for the account: use " + strings.Join(offered, " or ")}
	default:
		step = s.withTokens.Load().Replay(ctx, who, login)
	}
	if step.Failure != "" {
		s.RecordFailure(history.Visit{At: time.Now(), User: who.String(), Address: login.Address, Client: login.Client, Mechanism: login.Mechanism}, step)
	}
	return step
}

// redirected returns the fault for a user of a peer cluster. Its cause is the redirect.
func redirected(name string, to *sasl.Redirect) error {
	return &fault.Error{Code: fault.Forbidden, Op: "auth.redirect", Subject: name, Text: to.Error(), Err: to}
}

// locate turns a refusal with the cause ErrOtherCluster into a redirect. It returns other errors unchanged.
func (s *Service) locate(ctx context.Context, who jid.JID, refusal error) error {
	if !errors.Is(refusal, ErrOtherCluster) {
		return refusal
	}
	return s.Redirect(ctx, who, refusal)
}

// Redirect returns a fault whose cause is the *sasl.Redirect to a user's cluster, or refusal if no peer has the user.
// The caller must have authenticated the client. Fault: Unavailable if that cluster is unreachable.
func (s *Service) Redirect(ctx context.Context, who jid.JID, refusal error) error {
	if s.o.Peers == nil {
		return refusal
	}
	switch to, err := s.o.Peers.Locate(ctx, who); {
	case err == nil:
		return redirected(who.String(), to)
	case fault.Is(err, fault.NotFound):
		return refusal
	default:
		return &fault.Error{Code: fault.Unavailable, Op: "auth.redirect", Subject: who.String(), Err: err, Text: "the peer cluster that hosts this account is unavailable: try again in a moment"}
	}
}
