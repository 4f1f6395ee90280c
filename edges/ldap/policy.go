package ldap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/process/pause"
)

// What users are told.
const (
	noAnswer = "the LDAP directory is not responding: try again in a moment"
	unusable = "the LDAP directory is unavailable: ask your administrator"
)

// spec declares the directory to the failure policy. The watch ends a backoff early.
func (d *Directory) spec() outside.Spec {
	return outside.Spec{Name: "ldap", Test: "muster test ldap", OwnAlarm: true, PerNode: true,
		Backoff: pause.Backoff{First: 10 * time.Second, Max: time.Minute},
		Config: func() outside.Config {
			p, c := d.plan(), outside.Config{MaxAge: 4 * watchPause}
			for _, s := range p.servers {
				c.Servers = append(c.Servers, s.String())
			}
			if p.account != "" && len(p.servers) > 0 {
				secret, _ := d.o.Secret() // bind reports an unreadable one
				c.Credentials = p.account + "\x00" + secret
			}
			return c
		}}
}

// classify gives an LDAP result its class. Any result from a working server concerns one item.
func classify(err error) error {
	if _, ok := errors.AsType[*ldap.Error](err); !ok || outside.ClassOf(err) != outside.Temporary {
		return err
	}
	if ldap.IsErrorAnyOf(err, ldap.ErrorNetwork, ldap.ErrorUnexpectedMessage, ldap.ErrorUnexpectedResponse,
		ldap.LDAPResultBusy, ldap.LDAPResultUnavailable, ldap.LDAPResultTimeout, ldap.LDAPResultOther) {
		return withoutCode(err)
	}
	return outside.Refused.Mark(err)
}

// withoutCode removes the result code that the LDAP library invents for network errors.
func withoutCode(err error) error {
	if e, ok := errors.AsType[*ldap.Error](err); ok && e.ResultCode == ldap.ErrorNetwork && e.Err != nil {
		return e.Err
	}
	return err
}

// answered reports whether a classified result came from a working server that accepted the search account.
func answered(err error) bool { return err == nil || outside.ClassOf(err) == outside.Refused }

// bind binds a connection as the search account, if there is one. Its errors are Rejected or Temporary.
func (d *Directory) bind(p *plan, l *link) error {
	if p.account == "" {
		return nil
	}
	secret, err := d.o.Secret()
	if err != nil {
		return err
	}
	if secret == "" {
		return errors.New("the LDAP search account has no password: set it with muster secret set ldap")
	}
	switch err = l.Bind(p.account, secret); {
	case err == nil:
		return nil
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultInvalidCredentials, ldap.LDAPResultConstraintViolation): // the latter: locked out at 389 Directory Server
		return outside.Rejected.Mark(fmt.Errorf("the LDAP server rejected ldap.bind_dn or its password: set the password with muster secret set ldap (%v)", err))
	}
	return fmt.Errorf("binding as ldap.bind_dn: %v", withoutCode(err)) // not wrapped: the result code is not about an item
}

// boundRecently is how long after a successful bind of the search account further binds run concurrently.
const boundRecently = time.Second

// login returns bind for pooled connections. If the password was changed in the directory, a burst of
// logins opens many connections at once; only the first of them may try the old password.
func (d *Directory) login(p *plan) func(context.Context, *link) error {
	secret, _ := d.o.Secret() // bind reports an unreadable one
	for _, s := range p.servers {
		s.useSecret(secret)
	}
	return func(ctx context.Context, l *link) error {
		s := l.server
		select {
		case s.binding <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		s.mu.Lock()
		proven := time.Since(s.bound) < boundRecently
		s.mu.Unlock()
		if proven {
			<-s.binding
		} else {
			defer func() { <-s.binding }()
		}
		if err := d.system.Suspended(); err != nil {
			return err
		}
		record := d.system.Begin()
		err := d.bind(p, l)
		if err == nil {
			s.mu.Lock()
			s.bound = time.Now()
			s.mu.Unlock()
		} else if outside.ClassOf(err) == outside.Rejected && p == d.plan() {
			record(s.String(), err) // before the next bind starts
			if suspended := d.system.Suspended(); suspended != nil {
				return suspended
			}
		}
		return err
	}
}

// exchange adapts fn to the failure policy. limit bounds the whole exchange with one server; 0: only each request is bounded.
func (p *plan) exchange(limit time.Duration, login func(context.Context, *link) error, fn func(*link) error) func(context.Context, string) error {
	return func(ctx context.Context, name string) error {
		i := slices.IndexFunc(p.servers, func(s *server) bool { return s.String() == name })
		switch {
		case i < 0:
			return errors.New("ldap.servers changed during the request")
		case p.untrusting != nil:
			return p.untrusting
		case limit == 0:
			return p.servers[i].use(ctx, p, login, fn)
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		err := p.servers[i].use(limited, p, login, fn)
		if outside.ClassOf(err) == outside.Temporary && limited.Err() != nil {
			return fmt.Errorf("no complete response within %s", limit)
		}
		return err
	}
}

// ask runs a step of a login on the first working server. It returns that server's result, or a fault for the user.
func (d *Directory) ask(ctx context.Context, p *plan, login func(context.Context, *link) error, fn func(*link) error) error {
	if login == nil {
		ctx = outside.Anonymous(ctx)
	}
	var result error
	err := d.system.Do(ctx, p.exchange(2*p.timeout, login, func(l *link) error {
		if result = classify(fn(l)); login == nil && answered(result) {
			return nil // a user's wrong password does not belong in the system's status
		}
		return result
	}))
	switch outside.ClassOf(err) {
	case outside.Temporary:
		return &fault.Error{Code: fault.Unavailable, Op: "directory.ask", Text: noAnswer, Err: err}
	case outside.Rejected:
		return &fault.Error{Code: fault.Unavailable, Op: "directory.login", Subject: p.account, Text: unusable, Err: err}
	}
	return result
}

// search runs searches that logins do not depend on: a server that is too slow for them still checks passwords.
func (d *Directory) search(ctx context.Context, p *plan, fn func(*link) error) error {
	exchange := p.exchange(0, d.login(p), fn)
	var hung error // the first server that did not respond in time
	err := d.system.Do(outside.Optional(ctx), func(ctx context.Context, server string) error {
		begun := time.Now()
		err := exchange(ctx, server)
		if timedOut := ctx.Err() != nil || isTimeout(err); hung == nil && timedOut && !answered(err) {
			hung = fmt.Errorf("%s timed out after %s (ldap.timeout allows %s for each response)",
				server, time.Since(begun).Round(time.Second), p.timeout)
		}
		return err
	})
	if hung != nil && outside.ClassOf(err) == outside.Temporary {
		return &fault.Error{Code: fault.Unavailable, Op: "directory.read", Text: fault.Public(errSlow()), Err: hung}
	}
	return err
}

// isTimeout reports whether a server did not respond. The LDAP library has no error value for that.
func isTimeout(err error) bool {
	return err != nil && (os.IsTimeout(err) || strings.Contains(err.Error(), "ldap: connection timed out"))
}
