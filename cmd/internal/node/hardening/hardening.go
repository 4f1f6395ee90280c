// Package hardening tests the items of docs/operator/hardening.md.
//
// Callers: each node reports its Facts, and package operate calls Check for system.check-hardening. Invariants: an item
// passes only on evidence; what cannot be determined is unknown until an administrator attests it, and then is shown as
// attested; no attestation covers a node that does not answer, or a failed item.
package hardening

import (
	"context"
	"log/slog"
	"slices"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/phrase"
	"muster/monitor"
	"muster/monitor/health"
)

// The groups of the results, which are the sections of the hardening page.
const (
	groupDisk     = "disk"
	groupPorts    = "ports"
	groupTLS      = "tls"
	groupAccounts = "accounts"
	groupAudit    = "audit"
)

// The health checks, by Check.Name, and the alarms that belong to the items.
var (
	sharedChecks = []string{"tls", "totp", "ldap-revocation", "siem", "siem-delivery"}
	sharedAlarms = []string{"siem-failed", "siem-events-lost", "crl-failed", "crl-stale"}
)

var (
	ruleReported = health.Declare(health.Rule{Name: "hardening-reported", Group: health.Nodes, Severity: health.Unknown, Page: "nodes/%s",
		Failed: "%s did not report its hardening", Problem: "Its disks and ports are unknown.",
		Fix: "Start the node, or upgrade it to this release."})
	ruleCertificates = health.Declare(health.Rule{Name: "hardening-certificates", Group: groupTLS, Severity: health.Critical, Page: "certificates",
		Passed: "Every node serves a valid certificate from a CA", Failed: "The server certificates are not ready for production",
		Problem: "Clients may be unable to verify the server.", Fix: "Install a certificate from your CA with muster certs install."})

	textSelfSigned = phrase.New("check.hardening.self-signed", "a certificate is self-signed on %s")
)

// Cluster is what Check reads.
type Cluster struct {
	Self         string // the name of the node that checks
	State        fsm.Reader
	Facts        map[string]Facts // by the name of each node that answered
	Certificates health.Item      // of the installation checklist
	Checks       []health.Check   // all health checks
	Logger       *slog.Logger
}

// Check tests every item on every node.
func Check(ctx context.Context, c Cluster) health.Report {
	var results []health.Result
	var selfSigned []string
	alarms := map[string][]monitor.Alarm{}
	for _, n := range cluster.Nodes(c.State) {
		facts, answered := c.Facts[n.Name]
		if !answered {
			results = append(results, ruleReported.Result(false, n.Name))
			continue
		}
		results = append(results, facts.results(c.State, n)...)
		if facts.SelfSigned && !n.Witness {
			selfSigned = append(selfSigned, n.Name)
		}
		alarms[n.Name] = slices.DeleteFunc(slices.Clone(facts.Alarms), func(a monitor.Alarm) bool { return !slices.Contains(sharedAlarms, a.Name) })
	}
	results = slices.Concat(results, []health.Result{certificates(c.Certificates, selfSigned)}, settingResults(c.State), c.shared(ctx))
	report := health.NewReport(c.Self, results, alarms)
	report.Results = slices.DeleteFunc(report.Results, func(r health.Result) bool {
		return r.Name == health.AlarmResult && r.Status == health.OK // other alarms may be active
	})
	return report
}

func certificates(item health.Item, selfSigned []string) health.Result {
	if item.State == health.ItemDone && len(selfSigned) > 0 {
		return ruleCertificates.Result(false).Because(textSelfSigned.Text(health.List(selfSigned)))
	}
	r := ruleCertificates.Result(item.State == health.ItemDone).Because(item.Problem)
	if item.State == health.ItemUnknown {
		r.Status = health.Unknown
	}
	return r
}

// shared runs the health checks that test an item. One that was skipped, as for the caller's role, proves nothing.
func (c Cluster) shared(ctx context.Context) []health.Result {
	checks := slices.DeleteFunc(slices.Clone(c.Checks), func(one health.Check) bool { return !slices.Contains(sharedChecks, one.Name) })
	results := health.Run(ctx, c.Logger, checks)
	for i := range results {
		if results[i].Status == health.Skipped {
			results[i].Status = health.Unknown
		}
	}
	return results
}
