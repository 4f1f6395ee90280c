package directory

import (
	"context"
	"slices"

	"muster/fsm/user"
	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.DeclareConnection(health.Connection{Name: "ldap", Title: "LDAP directory", Severity: health.Critical, Role: operation.HelpDesk,
	Effect: "LDAP users cannot log in through a server that fails the test."})

var ruleRevocation = health.Declare(health.Rule{Name: "ldap-revocation", Group: health.Integrations, Severity: health.Warning,
	Failed:  "LDAP directory: disabled accounts cannot be detected",
	Problem: "Users who are disabled or deleted in LDAP keep their sessions, push registrations, API tokens and SIP passwords.",
	Fix:     "Set ldap.base and a search account (ldap.bind_dn, `muster secret set ldap`). Until then, disable such users in Muster too."})

var ruleUncovered = health.Declare(health.Rule{Name: "ldap-uncovered", Group: health.Integrations, Severity: health.Warning, Page: "users",
	Failed:  "LDAP directory: some LDAP users are outside its domains",
	Problem: "Users with a password from help desk whose LDAP entry is no longer checked: %d.",
	Fix:     "Add their domain to ldap.domains. To make them local users instead, set their passwords as an administrator."})

// checkUncovered finds the attached accounts that no poll reads, for example after a change of directory.domains.
func (f *Feature) checkUncovered(ctx context.Context) ([]health.Result, error) {
	var names []string
	user.Scan(f.router.State(), "", "", func(u user.User) bool {
		if u.Active() && isAttached(u) && f.uncovered(domainOf(u.Name)) {
			names = append(names, u.Name)
		}
		return ctx.Err() == nil
	})
	if ctx.Err() != nil || len(names) == 0 {
		return nil, ctx.Err()
	}

	return []health.Result{ruleUncovered.Result(false, len(names)).Because(health.ListUsers(ctx, names))}, nil
}

// uncovered reports whether a domain's users do not authenticate against LDAP.
func (f *Feature) uncovered(domain string) bool {
	return f.accounts == nil || !f.accounts.Serves(domain)
}

// bindOnly reports whether a domain's users authenticate against LDAP although their entries cannot be read.
func (f *Feature) bindOnly(domain string) bool {
	return f.accounts != nil && f.accounts.Serves(domain) && !f.accounts.Polls(domain)
}

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !health.Configured(f.router.State(), f.router.Node(), "directory.servers") {
		return nil
	}
	checks := []health.Check{health.Test(connectionCheck, "", f.test, Query{})}
	if slices.ContainsFunc(f.router.IMDomains(), f.bindOnly) {
		checks = append(checks, health.Check{Name: ruleRevocation.Name, Run: func(context.Context) ([]health.Result, error) {
			return []health.Result{ruleRevocation.Result(false)}, nil
		}})
	}
	if slices.ContainsFunc(f.router.IMDomains(), f.uncovered) {
		checks = append(checks, health.Check{Name: ruleUncovered.Name, Run: f.checkUncovered})
	}
	return checks
}
