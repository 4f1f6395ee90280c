package ldap

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Step is something that was tried with a server, and how it went.
type Step struct {
	Server string
	Step   string
	OK     bool
	Result string // what came of it, or why it failed
	Took   time.Duration
}

// Examine goes the way of a log-in with each server, on connections of its own, and tells each step. Without a user (the zero
// address) it ends before the search, without a password before that is tried.
func (d *Directory) Examine(ctx context.Context, who jid.JID, password string) []Step {
	p := d.plan()
	var all []Step
	for _, s := range p.servers {
		tell := reporter(func(step string, took time.Duration, result string, err error) {
			if err != nil {
				result = plainly(err).Error()
			}
			all = append(all, Step{Server: s.String(), Step: step, OK: err == nil, Result: result, Took: took})
		})
		d.examine(ctx, p, s, tell, who, password)
	}
	return all
}

func (d *Directory) examine(ctx context.Context, p *plan, s *server, tell reporter, who jid.JID, password string) {
	if p.untrusting != nil {
		tell("trust", 0, "", p.untrusting)
		return
	}
	if net.ParseIP(s.host) == nil {
		err := tell.step("name", func() (string, error) {
			ctx, cancel := context.WithTimeout(ctx, p.timeout)
			defer cancel()
			found, err := net.DefaultResolver.LookupHost(ctx, s.host)
			return fmt.Sprint(found), err
		})
		if err != nil {
			return
		}
	}
	l, err := s.open(ctx, p.timeout, tell)
	if err != nil {
		return
	}
	defer func() { go l.Close() }()
	if p.pattern == "" {
		if err = tell.step("search account", func() (string, error) { return orAnonymous(p.account), d.login(p)(l) }); err != nil {
			return
		}
	}
	if who.IsZero() {
		return
	}
	var name string
	err = tell.step("find the user", func() (string, error) {
		name, err = d.findOn(p, l, who)
		return name, err
	})
	if err != nil || password == "" {
		return
	}
	tell.step("password", func() (string, error) { return "right", judge(who, l.Bind(name, password)) })
}

func orAnonymous(account string) string {
	if account == "" {
		return "anonymous, since directory.bind_dn is empty"
	}
	return account
}

// findOn is find on one connection.
func (d *Directory) findOn(p *plan, l *link, who jid.JID) (string, error) {
	if p.pattern != "" {
		name, ok := p.bindName(who)
		if !ok {
			return "", unknown(who)
		}
		return name, nil
	}
	found, err := l.Search(p.search(who))
	if ldap.IsErrorWithCode(err, ldap.LDAPResultOperationsError) && p.account == "" {
		return "", fault.New(fault.Unavailable, "directory.find", who.String(), "the LDAP server does not allow anonymous searches: set directory.bind_dn, then run muster directory password ("+err.Error()+")")
	}
	name, _, err := p.choose(who, found, err)
	return name, err
}
