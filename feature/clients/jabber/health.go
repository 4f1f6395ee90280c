package jabber

import (
	"context"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/monitor/health"
	"slices"
)

var (
	ruleLines = health.Declare(health.Rule{Name: "jabber-lines", Group: health.Users, Severity: health.Warning, Page: "do/jabber.check",
		Passed: "All users with a service profile have a CTI-enabled primary line", Failed: "Users lack a CTI-enabled primary line",
		Problem: "Users who cannot control a desk phone from Jabber: %d.",
		Fix:     "Add a CTI server to the service profile. In CUCM, set the user's primary extension and allow CTI control of it. For a local user, set the line with muster phone line."})
	ruleDiscovery = health.Declare(health.Rule{Name: "jabber-dns", Group: health.Network, Severity: health.Warning,
		Passed: "Jabber's discovery records for %s exist: %s. A _cisco-uds record takes precedence over _cuplogin: CUCM's service profile must then name this cluster's nodes, " +
			"and CUCM's OAuth logins need jabber.cucm_tokens. Neither is checked here",
		Failed:  "No _cuplogin or _cisco-uds DNS record found for %s",
		Problem: "Users must enter the server's host name in their clients.",
		Fix: "Add the _cuplogin records that muster domain list --dns prints to your DNS zone. Alternatively, point _cisco-uds to CUCM and name this cluster's nodes in its service profile. " +
			"Sites that use CUCM's OAuth logins also need jabber.cucm_tokens."})
)

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !health.Configured(f.router.State(), f.router.Node(), "jabber.enabled") {
		return nil
	}
	all := []health.Check{{Name: "jabber-lines", Role: operation.HelpDesk, Run: f.checkLines}}
	for _, domain := range slices.DeleteFunc(slices.Clone(config.Domains(f.router.State())), health.IsTestDomain) {
		all = append(all, health.Check{Name: "jabber-dns/" + domain, Run: func(ctx context.Context) ([]health.Result, error) {
			targets, err := health.LookupSRV(ctx, domain, "cisco-uds", "cuplogin")
			return []health.Result{ruleDiscovery.Result(len(targets) > 0, domain, health.List(targets)).Because(health.Reason(err))}, nil
		}})
	}
	return all
}

func (f *Feature) checkLines(ctx context.Context) ([]health.Result, error) {
	problems, err := f.check(ctx, nil)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, u := range problems.Users {
		names = append(names, u.User)
	}
	return []health.Result{ruleLines.Result(problems.Count == 0, problems.Count).Because(health.List(names))}, nil
}
