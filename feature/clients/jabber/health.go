package jabber

import (
	"context"
	"slices"
	"strings"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/monitor/health"
)

var (
	ruleLines = health.Declare(health.Condition{Name: "jabber-lines", Group: health.Users, Severity: health.Warning, Page: "do/jabber.check",
		Passed: "All users with a service profile have a CTI-enabled primary line", Title: "Users lack a CTI-enabled primary line",
		Effect: "Users who cannot control a desk phone from Jabber: %d.",
		Remedy: "Add a CTI server to the service profile. In CUCM, set the user's primary extension and allow CTI control of it. For a local user, set the line with muster phone line."})
	ruleDiscovery = health.Declare(health.Condition{Name: "jabber-dns", Group: health.Network, Severity: health.Warning,
		Passed: "Jabber's discovery record _cisco-uds for %s exists: %s. CUCM's service profile must name this cluster's nodes, " +
			"and CUCM's OAuth logins need jabber.cucm_tokens. Neither is checked here",
		Title:  "No usable _cisco-uds DNS record found for %s",
		Effect: "Jabber 12.9 and later ignore _cuplogin, so their users must enter the server's host name.",
		Remedy: "Point _cisco-uds to CUCM, not to Muster, and name this cluster's nodes in CUCM's service profile. " +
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
			return []health.Result{checkDiscovery(ctx, health.LookupSRV, domain, cluster.Nodes(f.router.State()))}, nil
		}})
	}
	return all
}

// srvLookup is health.LookupSRV.
type srvLookup func(ctx context.Context, domain string, services ...string) (targets []string, failure error)

// checkDiscovery passes if _cisco-uds exists and names no node. Muster does not serve UDS.
func checkDiscovery(ctx context.Context, lookup srvLookup, domain string, nodes []cluster.Node) health.Result {
	targets, err := lookup(ctx, domain, "cisco-uds")
	for _, n := range nodes {
		if slices.Contains(targets, strings.ToLower(n.Addrs["https"])) {
			return ruleDiscovery.Result(false, domain, health.List(targets)).Because(textUDSIsNode.Text(n.Name))
		}
	}
	return ruleDiscovery.Result(len(targets) > 0, domain, health.List(targets)).Because(health.Reason(err))
}

var textUDSIsNode = phrase.New("jabber.uds-is-node", "the record points to the node %s")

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
