package directory

import (
	"context"
	"slices"

	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/operation"
	"muster/log"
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

var ruleUntied = health.Declare(health.Rule{Name: "ldap-help-desk-passwords", Group: health.Integrations, Severity: health.Warning, Page: "users",
	Failed:  "LDAP directory: passwords from help desk outlive the LDAP entry",
	Problem: "LDAP users who can still log in after their entry is disabled or deleted: %d.",
	Fix:     "Return each user to LDAP with `muster user passwd JID --directory`. Passwords that are set with a search account (ldap.bind_dn) and cluster version 8 end with the entry."})

// usersCheck returns a check that fails with the active users that match.
func (f *Feature) usersCheck(rule health.Rule, matches func(user.User) bool) health.Check {
	return health.Check{Name: rule.Name, Run: func(ctx context.Context) ([]health.Result, error) {
		var names []string
		user.Scan(f.router.State(), "", "", func(u user.User) bool {
			if u.Active() && matches(u) {
				names = append(names, u.Name)
			}
			return ctx.Err() == nil
		})
		if ctx.Err() != nil || len(names) == 0 {
			return nil, ctx.Err()
		}

		return []health.Result{rule.Result(false, len(names)).Because(health.ListUsers(ctx, names))}, nil
	}}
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
	early := !cluster.AtLeast(f.router.State(), log.AttachedAccounts) // who set a password is not stored yet
	if early || slices.ContainsFunc(f.router.IMDomains(), f.bindOnly) {
		checks = append(checks, f.usersCheck(ruleUntied, func(u user.User) bool {
			if early {
				return u.HasPassword() && u.Directory.ID != ""
			}
			return u.Directory.Attached && f.bindOnly(domainOf(u.Name))
		}))
	}
	if slices.ContainsFunc(f.router.IMDomains(), f.bindOnly) {
		checks = append(checks, health.Check{Name: ruleRevocation.Name, Run: func(context.Context) ([]health.Result, error) {
			return []health.Result{ruleRevocation.Result(false)}, nil
		}})
	}
	if slices.ContainsFunc(f.router.IMDomains(), f.uncovered) {
		checks = append(checks, f.usersCheck(ruleUncovered, func(u user.User) bool { return isAttached(u) && f.uncovered(domainOf(u.Name)) }))
	}
	return checks
}
