package checks

import (
	"context"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/monitor/health"
)

var (
	ruleHomes = health.Declare(health.Condition{Name: "home-nodes", Group: health.Users, Severity: health.Critical, Page: "users",
		Passed: "Every user has a home node", Title: "Users have no home node", Effect: "Users who cannot log in: %d.",
		Remedy: `Set the user assignment mode to "Balanced", then rebalance users.`})
	rulePasswords = health.Declare(health.Condition{Name: "passwords", Group: health.Users, Severity: health.Warning, Page: "users",
		Passed: "Every user has a password", Title: "Users have no password", Effect: "Users with neither a password nor LDAP authentication: %d.",
		Remedy: "Set a password on the user's page."})
	ruleEmails = health.Declare(health.Condition{Name: "email-addresses", Group: health.Users, Severity: health.Warning, Page: "users",
		Passed: "All email addresses are unique", Title: "Users share an email address", Effect: "Pairs of users with the same email address: %d.",
		Remedy: "Change the email address of one of the users."})
)

// Users checks every account. usesLDAP reports whether a domain's users can log in through LDAP; it may be nil.
func Users(state fsm.Reader, usesLDAP func(domain string) bool) health.Check {
	return health.Check{Name: "users", Run: func(ctx context.Context) ([]health.Result, error) {
		var homeless, locked, shared []string
		owners, ahead := make(map[string]string, user.Count(state)), fsm.ReadAhead(state)
		hasLDAP := map[string]bool{}
		for _, domain := range config.Domains(state) {
			hasLDAP[domain] = usesLDAP != nil && usesLDAP(domain)
		}

		user.ScanListings(state, "", func(u user.Listing) bool {
			if a, ok := cluster.AssignmentOf(ahead, u.Name); !ok || a.Home == 0 {
				homeless = append(homeless, u.Name)
			}
			if _, domain, _ := strings.Cut(u.Name, "@"); u.Active() && !u.HasPassword && !hasLDAP[domain] {
				locked = append(locked, u.Name)
			}
			if address := strings.ToLower(u.Email); address != "" {
				if other := owners[address]; other != "" {
					shared = append(shared, other+" + "+u.Name)
				}
				owners[address] = u.Name
			}
			return ctx.Err() == nil
		})
		result := func(rule health.Condition, names []string) health.Result {
			return rule.Result(len(names) == 0, len(names)).Because(health.ListUsers(ctx, names))
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return []health.Result{result(ruleHomes, homeless), result(rulePasswords, locked), result(ruleEmails, shared)}, nil
	}}
}
