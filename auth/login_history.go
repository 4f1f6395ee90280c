package auth

import (
	"strings"
	"time"

	"muster/auth/history"
	"muster/auth/sasl"
	"muster/fsm/user"
)

// knows reports whether the account has logged in from that address.
func (s *Service) knows(account, peer string) bool {
	return s.o.History != nil && s.o.History.Knows(account, peer, time.Now())
}

// History is what the server remembers of logins; *history.Book is one.
type History interface {
	Entered(v history.Visit)
	Disconnected(user, device string, last time.Time)
	Refused(v history.Visit, exists bool)
	Knows(user, address string, now time.Time) bool
	Forget(user string)
}

// Events receives each recorded login. A failed one has a Reason. It must not wait for the network.
type Events interface{ LoginEvent(v history.Visit) }

func (s *Service) emit(v history.Visit) {
	s.traceSOAPLogin(v)
	if s.o.Events != nil {
		s.o.Events.LoginEvent(v)
	}
}

// RecordLogin adds a successful login to the history.
func (s *Service) RecordLogin(v history.Visit) {
	s.emit(v)
	if s.o.History != nil {
		s.o.History.Entered(v)
	}
}

// RecordDisconnection adds the last activity of a user's device to the history.
func (s *Service) RecordDisconnection(user, device string, last time.Time) {
	if s.o.History != nil {
		s.o.History.Disconnected(user, device, last)
	}
}

// RecordFailure counts and logs a failed SASL exchange and adds it to the history.
func (s *Service) RecordFailure(v history.Visit, step sasl.Step) {
	switch {
	case step.Failure == sasl.Aborted || step.Recorded:
	case step.Redirect != nil:
		s.logRedirect(v, step.Redirect)
	default:
		s.counters[Password].failed.Add(1)
		s.logFailure(v, step)
	}
}

// logRedirect logs a login that was sent to a peer cluster. It is not login_failed, on which fail2ban acts.
func (s *Service) logRedirect(v history.Visit, to *sasl.Redirect) {
	s.o.Logger.Info("login_redirected", "account", v.User, "address", v.Address, "cluster", to.Cluster, "mechanism", v.Mechanism, "client", v.Client)
}

func (s *Service) logFailure(v history.Visit, step sasl.Step) {
	if v.Reason = step.Reason; v.Reason == "" {
		v.Reason, _, _ = strings.Cut(step.Text, ": ") // what follows is advice for the client, and differs each time
		v.Reason = strings.ReplaceAll(v.Reason, "your address", "this address")
	}
	if v.Reason == "" {
		v.Reason = string(step.Failure)
	}
	s.o.Logger.Warn("login_failed", "account", v.User, "address", v.Address, "reason", v.Reason, "condition", string(step.Failure), "mechanism", v.Mechanism, "client", v.Client)
	s.emit(v)
	if s.o.History != nil && v.User != "" {
		s.o.History.Refused(v, user.Exists(s.o.State, v.User))
	}
}
