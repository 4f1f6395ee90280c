package auth

import (
	"context"
	"net/netip"
	"time"

	"muster/auth/history"
	"muster/auth/sasl"
	"muster/internal/fault"
	"muster/internal/jid"
)

// maxTarpit bounds how late a page answers a wrong password: its request does not live for ever.
const maxTarpit = 20 * time.Second

// checks are the faults of refused passwords.
var checks = map[sasl.Condition]fault.Code{
	sasl.NotAuthorized: fault.Unauthorized, sasl.MalformedRequest: fault.Unauthorized, sasl.AccountDisabled: fault.Forbidden,
	sasl.CredentialsExpired: fault.Gone, sasl.TemporaryAuthFailure: fault.Overloaded,
}

// CheckPassword tells whose name and password these are. It is a login like that of a client with PLAIN: with the same lock-out,
// directory and record, where it is called client. The error's text is for whoever logs in.
// For a user of a peer cluster, its cause is a *sasl.Redirect.
func (s *Service) CheckPassword(ctx context.Context, domain, name, password string, from netip.Addr, client string) (jid.JID, error) {
	v := history.Visit{At: time.Now(), Address: peerName(from), Client: client, Mechanism: "PLAIN"}
	step := s.sasl.New(sasl.Peer{Domain: domain, Address: v.Address, Client: client}).Begin(ctx, v.Mechanism, []byte("\x00"+name+"\x00"+password))
	v.User = step.Name
	if step.Done {
		s.counters[Password].checked.Add(1)
		s.RecordLogin(v)
		return step.Account.User, nil
	}
	if step.Failure == sasl.MalformedRequest { // the user sent no SASL message
		step.Text = "the user name or password is empty or invalid"
	}
	s.RecordFailure(v, step)
	if step.Redirect != nil {
		return jid.JID{}, redirected(step.Name, step.Redirect)
	}
	select {
	case <-time.After(min(step.Delay, maxTarpit)):
	case <-ctx.Done():
	}
	return jid.JID{}, fault.New(checks[step.Failure], "auth.check", step.Name, step.Text)
}

// RecordCode records the check of a TOTP code after a correct password. The history already has that login, and
// gets only a refusal.
func (s *Service) RecordCode(user string, from netip.Addr, client string, err error) {
	v := history.Visit{At: time.Now(), User: user, Address: peerName(from), Client: client, Mechanism: "TOTP"}
	if err == nil {
		s.emit(v)
		return
	}
	s.RecordFailure(v, sasl.Step{Failure: sasl.NotAuthorized, Reason: fault.Public(err)})
}
