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

var (
	ruleReported = health.Declare(health.Condition{Name: "hardening-reported", Group: health.Nodes, Severity: health.Unknown, Scope: health.Node, Page: "nodes/NODE",
		Title: "%s did not report its hardening", Effect: "Its disks and ports are unknown.",
		Remedy: "Start the node, or upgrade it to this release."})
	ruleCertificates = health.Declare(health.Condition{Name: "hardening-certificates", Group: groupTLS, Severity: health.Critical, Page: "certificates",
		Passed: "Every node serves a valid certificate from a CA", Title: "The server certificates are not ready for production",
		Effect: "Clients may be unable to verify the server.", Remedy: "Install a certificate from your CA with muster certs install."})

	textSelfSigned = phrase.New("check.hardening.self-signed", "a certificate is self-signed on %s")
)

// Cluster is what Check reads.
type Cluster struct {
	Self         string // the name of the node that checks
	State        fsm.Reader
	Facts        map[string]Facts // by the name of each node that answered
	Certificates health.Item      // of the installation checklist
	Checks       []health.Check   // all health checks
	Alarms       []health.Alarm   // of the cluster
	Logger       *slog.Logger
}

// Check tests every item on every node.
func Check(ctx context.Context, c Cluster) health.Report {
	var results []health.Result
	var selfSigned []string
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
	}
	results = slices.Concat(results, []health.Result{certificates(c.Certificates, selfSigned)}, settingResults(c.State), c.shared(ctx))
	alarms := slices.DeleteFunc(slices.Clone(c.Alarms), func(a health.Alarm) bool { return !a.Condition().Hardening })
	return health.NewReport(c.Self, results, alarms)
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
	checks := slices.DeleteFunc(slices.Clone(c.Checks), func(one health.Check) bool { return !one.Hardening })
	results := health.Run(ctx, c.Logger, checks)
	for i := range results {
		if results[i].Status == health.Skipped {
			results[i].Status = health.Unknown
		}
	}
	return results
}
