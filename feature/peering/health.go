package peering

import (
	"context"
	"slices"

	"muster/internal/admin/peeringapi"
	"muster/monitor/health"
)

var (
	rulePeer = health.Declare(health.Condition{Name: "peer", Group: health.Peers, Severity: health.Warning, Page: "peers",
		Passed: "Peer %s is connected", Title: "Peer %s needs attention"})
	ruleUntested = health.Declare(health.Condition{Name: "peer-untested", Group: health.Peers, Severity: health.Unknown, Page: "peers",
		Title: "The connection to peer %s is not tested yet"})
)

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
		return append(all, alarmDuplicates.Result(status.Duplicates == 0).Because(textDuplicates.Text(status.Duplicates))), nil
	}}}
}

// healthOf reports the first step that failed. A step that fails between only some nodes is a warning.
func healthOf(p peeringapi.PeerStatus) health.Result {
	steps := []string{p.DNS, p.TCP, p.TLS, p.Sync}
	if i := slices.Index(steps, StateFailed); i >= 0 {
		failure := []health.Condition{alarmUnreachable, alarmUnreachable, alarmCertificate, alarmSync}[i]
		failure.Check, failure.Group = "peer-"+[]string{"dns", "tcp", "tls", "sync"}[i], health.Peers
		return failure.Of(p.Peer).Result(false).Explaining(alarmUnreachable.Of(p.Peer).ID())
	}
	if p.Problem == "" && slices.Contains(steps, StateUnknown) {
		return ruleUntested.Result(false, p.Peer)
	}
	return rulePeer.Result(p.Problem == "" && !slices.Contains(steps, StateDegraded), p.Peer)
}
