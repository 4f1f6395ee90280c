package ldap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/outside"
)

// Examine goes the way of a log-in with each server, on connections of its own, and tells each step. Without a user (the zero
// address) it ends before the search, without a password before that is tried.
func (d *Directory) Examine(ctx context.Context, who jid.JID, password string) []operation.Step {
	p := d.plan()
	ctx = outside.AsTest(ctx)
	var all []operation.Step
	for _, s := range p.servers {
		tell := reporter(func(step string, took time.Duration, result string, err error) {
			if err != nil {
				result = withRemedy(err)
			}
			all = append(all, operation.Step{Server: s.String(), Step: step, OK: err == nil, Result: result, Milliseconds: took.Milliseconds()})
		})
		d.examine(ctx, p, s, tell, who, password)
	}
	return all
}

// withRemedy describes a failed test for an administrator.
func withRemedy(err error) string {
	text := plainly(err).Error()
	if strings.Contains(text, "unknown authority") { // the LDAP library does not wrap the x509 error
		text += "; add the certificate of its CA to tls.trusted_cas, or to ldap.authorities if that is set"
	}
	return text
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
	login := func() error {
		return d.system.Try(ctx, s.String(), func(context.Context, string) error { return d.bind(p, l) })
	}
	if p.pattern == "" || p.account != "" {
		if err = tell.step("search account", func() (string, error) { return orAnonymous(p.account), login() }); err != nil {
			return
		}
	}
	if p.pattern == "" {
		if tell.step("user search base", func() (string, error) { return p.checkUserBase(l) }) != nil {
			return
		}
	}
	if p.groups+p.policyGroups != "" || !slices.Equal(p.groupBases, p.bases) {
		err := tell.step("group search base", func() (string, error) {
			_, err := p.probeAll(l, "ldap.groups_base", p.groupBases, cmp.Or(p.groups, p.policyGroups, anyEntry))
			return strings.Join(p.groupBases, "; "), err
		})
		if err != nil {
			return
		}
	}
	p.examineAccess(l, tell, who)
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
	tell.step("password", func() (string, error) { return "accepted", p.judge(who, l.Bind(name, password)) })
}

// checkUserBase fails unless the user filter matches at least one entry under the search base.
func (p *plan) checkUserBase(l *link) (string, error) {
	bases := strings.Join(p.bases, "; ")
	found, err := p.probeAll(l, "ldap.base", p.bases, p.allUsers())
	if err == nil && !found {
		err = fmt.Errorf("no entry under %q matches %s: check ldap.base and ldap.filter", bases, p.filter)
	}
	return bases, err
}

// probeAll is probe for several bases, or for the root if there is none.
func (p *plan) probeAll(l *link, setting string, bases []string, filter string) (anywhere bool, err error) {
	if len(bases) == 0 {
		return p.probe(l, setting, "", filter)
	} else if len(bases) > 1 {
		setting += " or ldap.extra_bases"
	}
	for _, base := range bases {
		found, err := p.probe(l, setting, base, filter)
		if err != nil {
			return false, err
		}
		anywhere = anywhere || found
	}
	return anywhere, nil
}

// probe searches for one entry. setting names the base in errors.
func (p *plan) probe(l *link, setting, base, filter string) (found bool, err error) {
	result, err := l.Search(ldap.NewSearchRequest(base, ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, 1, int(max(p.timeout/time.Second, 1)), false, filter, []string{noAttributes}, nil))
	switch {
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded, ldap.LDAPResultAdminLimitExceeded):
		return true, nil
	case isWrongBase(err):
		return false, fmt.Errorf("the search base %q does not exist, or the search account cannot read it: correct %s", base, setting)
	case ldap.IsErrorWithCode(err, ldap.LDAPResultOperationsError) && p.account == "":
		return false, errors.New("the LDAP server does not allow anonymous searches: set ldap.bind_dn and its password")
	case err != nil:
		return false, err
	}
	return len(result.Entries) > 0, nil
}

func orAnonymous(account string) string {
	if account == "" {
		return "anonymous, since ldap.bind_dn is empty"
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
	found, err := p.searchUsers(l, p.search(who))
	if ldap.IsErrorWithCode(err, ldap.LDAPResultOperationsError) && p.account == "" {
		return "", fault.New(fault.Unavailable, "directory.find", who.String(), "the LDAP server does not allow anonymous searches: set ldap.bind_dn, and set its password with muster secret set ldap ("+err.Error()+")")
	}
	name, _, err := p.choose(who, found, visibility{}, err)
	return name, err
}
