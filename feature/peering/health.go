package peering

import (
	"context"
	"slices"

	"muster/internal/admin/peeringapi"
	"muster/monitor/health"
)

var (
	// stepRules are in the order in which the steps depend on each other.
	stepRules = []health.Rule{
		stepRule("dns", "DNS", "The peer's node names do not resolve. Its users appear unavailable.",
			"Add DNS records for the peer's nodes, or set their addresses for peer clusters to IP addresses."),
		stepRule("tcp", "TCP", "The peer's nodes do not accept connections. Its users appear unavailable.",
			"Start the nodes, and open the cluster port between all nodes of both clusters."),
		stepRule("tls", "TLS", "The clusters cannot authenticate each other. The peer's users appear unavailable.",
			"Check the system clocks of both clusters. If the peer cluster was reinstalled, remove the peer and add it again."),
		stepRule("sync", "directory sync", "The peer's new users cannot be reached. If the peer refuses this cluster, none of its users can.",
			"Correct the reported cause. The clusters then resynchronize automatically."),
	}
	rulePeer = health.Declare(health.Rule{Name: "peer", Group: health.Peers, Severity: health.Warning, Page: "peers",
		Passed: "Peer %s is connected", Failed: "Peer %s needs attention"})
	ruleUntested = health.Declare(health.Rule{Name: "peer-untested", Group: health.Peers, Severity: health.Unknown, Page: "peers",
		Failed: "The connection to peer %s is not tested yet"})
	ruleDuplicates = health.Declare(health.Rule{Name: "peer-duplicates", Group: health.Peers, Severity: health.Warning, Page: "peers",
		Passed: "No user exists on more than one cluster", Failed: "Users that exist on more than one cluster: %d",
		Problem: "Messages to a duplicate JID go to the account on this cluster, if there is one. Otherwise they go to the peer cluster that announced the JID first.",
		Fix:     "List the duplicates, and delete or rename all accounts of each JID but one."})
)

func stepRule(name, title, problem, fix string) health.Rule {
	return health.Declare(health.Rule{Name: "peer-" + name, Group: health.Peers, Severity: health.Critical, Page: "peers",
		Failed: "Peer %s: " + title + " failed", Problem: problem, Fix: fix})
}

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "peers", Run: func(ctx context.Context) (all []health.Result, _ error) {
		status, err := f.status(ctx, nil)
		if err != nil || len(status.Peers) == 0 {
			return nil, err
		}
		for _, p := range status.Peers {
			all = append(all, healthOf(p).Because(p.Problem))
		}
		return append(all, ruleDuplicates.Result(status.Duplicates == 0, status.Duplicates).Explaining(alarmDuplicates)), nil
	}}}
}

// healthOf reports the first step that failed. A step that fails between only some nodes is a warning.
func healthOf(p peeringapi.PeerStatus) health.Result {
	steps := []string{p.DNS, p.TCP, p.TLS, p.Sync}
	if i := slices.Index(steps, StateFailed); i >= 0 {
		return stepRules[i].Result(false, p.Peer).Explaining(alarmUnreachable+p.Peer, alarmCertificate+p.Peer, alarmSync+p.Peer)
	}
	if p.Problem == "" && slices.Contains(steps, StateUnknown) {
		return ruleUntested.Result(false, p.Peer)
	}
	return rulePeer.Result(p.Problem == "" && !slices.Contains(steps, StateDegraded), p.Peer)
}
