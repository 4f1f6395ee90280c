package directory

import (
	"context"
	"slices"

	"muster/fsm/user"
	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "ldap", Title: "LDAP directory", Severity: health.Critical,
	Effect: "LDAP users cannot log in through a server that fails the test."})

var ruleRevocation = health.Declare(health.Condition{Name: "ldap-revocation", Group: health.Integrations, Severity: health.Warning,
	Title:  "LDAP directory: disabled accounts cannot be detected",
	Effect: "Users who are disabled or deleted in LDAP keep their open sessions and push registrations. LDAP users cannot use API tokens or SIP passwords.",
	Remedy: "Set ldap.base and a search account (ldap.bind_dn, `muster secret set ldap`). Until then, disable such users in Muster too."})

var ruleUncovered = health.Declare(health.Condition{Name: "ldap-uncovered", Group: health.Integrations, Severity: health.Warning, Page: "users",
	Title:  "LDAP directory: some LDAP users are outside its domains",
	Effect: "Users with a password from help desk whose LDAP entry is no longer checked: %d.",
	Remedy: "Add their domain to ldap.domains. To make them local users instead, set their passwords as an administrator."})

var ruleUntied = health.Declare(health.Condition{Name: "ldap-help-desk-passwords", Group: health.Integrations, Severity: health.Warning, Page: "users",
	Title:  "LDAP directory: passwords from help desk outlive the LDAP entry",
	Effect: "LDAP users who can still log in after their entry is disabled or deleted: %d.",
	Remedy: "Return each user to LDAP with `muster user passwd JID --directory`. Passwords that are set with a search account (ldap.bind_dn) end with the entry."})

// usersCheck returns a check that fails if find names any users.
func usersCheck(rule health.Condition, find func(context.Context) []string) health.Check {
	return health.Check{Name: rule.Name, Run: func(ctx context.Context) ([]health.Result, error) {
		names := find(ctx)
		if ctx.Err() != nil || len(names) == 0 {
			return nil, ctx.Err()
		}

		return []health.Result{rule.Result(false, len(names)).Because(health.ListUsers(ctx, names))}, nil
	}}
}

func (f *Feature) activeUsers(ctx context.Context, matches func(user.User) bool) (names []string) {
	user.Scan(f.router.State(), "", "", func(u user.User) bool {
		if u.Active() && matches(u) {
			names = append(names, u.Name)
		}
		return ctx.Err() == nil
	})
	return names
}

// uncoveredUsers returns the attached accounts that LDAP no longer governs.
func (f *Feature) uncoveredUsers(ctx context.Context) []string {
	return f.activeUsers(ctx, func(u user.User) bool { return isAttached(u) && f.uncovered(domainOf(u.Name)) })
}

// untiedUsers returns the attached accounts whose entries cannot be read.
func (f *Feature) untiedUsers(ctx context.Context) []string {
	return f.activeUsers(ctx, func(u user.User) bool { return u.Directory.Attached && f.bindOnly(domainOf(u.Name)) })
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
	if !health.Configured(f.router.State(), f.router.Node(), "ldap.servers") {
		return nil
	}
	checks := []health.Check{health.Test(connectionCheck, operation.HelpDesk, "", f.test, Query{})}
	if slices.ContainsFunc(f.router.IMDomains(), f.bindOnly) {
		checks = append(checks, usersCheck(ruleUntied, f.untiedUsers))
		checks = append(checks, health.Check{Name: ruleRevocation.Name, Hardening: true, Run: func(context.Context) ([]health.Result, error) {
			return []health.Result{ruleRevocation.Result(false)}, nil
		}})
	}
	if slices.ContainsFunc(f.router.IMDomains(), f.uncovered) {
		checks = append(checks, usersCheck(ruleUncovered, f.uncoveredUsers))
	}
	return checks
}
