package directory

import (
	"context"
	"slices"

	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.DeclareConnection(health.Connection{Name: "ldap", Title: "LDAP directory", Severity: health.Critical, Role: operation.HelpDesk,
	Effect: "LDAP users cannot log in through a server that fails the test."})

var ruleRevocation = health.Declare(health.Rule{Name: "ldap-revocation", Group: health.Integrations, Severity: health.Warning,
	Failed:  "LDAP directory: disabled accounts cannot be detected",
	Problem: "Users who are disabled or deleted in LDAP keep their sessions, push registrations, API tokens and SIP passwords.",
	Fix:     "Set directory.base and a search account (directory.bind_dn, `muster secret set ldap`). Until then, disable such users in Muster too."})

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
	return checks
}
