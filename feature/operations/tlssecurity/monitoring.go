package tlssecurity

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/security/tlspolicy"
	"muster/monitor/health"
)

// outageGrace is how long the downloads of a CRL that is in force may fail without an alarm.
const outageGrace = 10 * time.Minute

var (
	alarmStale = health.DeclareAlarm(health.Condition{Name: "crl-stale", Scope: health.Node, Severity: health.Warning, Hardening: true,
		Title: "A certificate revocation list is stale", Page: "do/tls.status", Action: "tls.refresh",
		Effect: "A certificate revocation list (CRL) is past its next update. It stays in force, but certificates that were revoked later are accepted.",
		Remedy: "Have the CA publish a new CRL, then reload the CRLs."})
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "crl-failed", Scope: health.Node, Severity: health.Warning, Hardening: true,
		Title: "A certificate revocation list cannot be loaded", Page: "do/tls.status", Action: "tls.refresh",
		Effect: "A certificate revocation list (CRL) in `tls.crls` cannot be loaded or verified. The last good one stays in force, and other certificates are accepted.",
		Remedy: "Fix the reported cause, then reload the CRLs."})

	textAlarmStale  = phrase.New("alarm.crl-stale.reason", "these CRLs are stale, so certificates that were revoked later are accepted: %s. Have the CA publish new ones")
	textAlarmFailed = phrase.New("alarm.crl-failed.reason", "CRLs cannot be loaded, so revoked certificates may be accepted: %s. Retrying; see muster status tls")

	ruleProfile = health.Declare(health.Condition{Name: "tls-profile", Group: health.Certificates, Severity: health.Warning,
		Passed: "The TLS profile %s would lock out no client or server that the nodes have seen since their start"})
	ruleLockout = health.Declare(health.Condition{Name: "tls-lockout", Group: health.Certificates, Severity: health.Warning,
		Passed: "The TLS profile %s would lock out: %s (see muster status tls)"})
	ruleRefused = health.Declare(health.Condition{Name: "tls-refused", Group: health.Certificates, Severity: health.Warning,
		Passed: "The TLS profile %s is in force and locks out: %s (see muster status tls)"})
	ruleReported = health.Declare(health.Condition{Name: "tls-reported", Group: health.Certificates, Severity: health.Skipped,
		Title: "%s did not report its TLS clients and CRLs"})
	ruleCRL = health.Declare(health.Condition{Name: "crl", Group: health.Certificates, Severity: health.Warning, Page: "do/tls.status",
		Passed: "The CRL %s is current on all nodes", Title: "The CRL %s is not current on %s",
		Effect: "Revoked certificates may be accepted.", Remedy: "Fix the cause, then run muster tls refresh."})
	ruleDelta = health.Declare(health.Condition{Name: "crl-delta", Group: health.Certificates, Severity: health.Warning, Page: "do/tls.status",
		Title:  "The delta CRL of %s is not loaded",
		Effect: "A revoked certificate is accepted until the CA publishes its next base CRL.",
		Remedy: "Add the URL in the base CRL's Freshest CRL extension to tls.crls."})
	ruleEMS = health.Declare(health.Condition{Name: "tls-master-secret", Group: health.Certificates, Severity: health.Warning,
		Passed: "These peers lack Extended Master Secret, so a node in FIPS mode refuses them: %s (see muster status tls)"})
)

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm { return f.crls.alarms() }

func (l *loader) alarms() (all []health.Alarm) {
	var stale, failed []string
	for _, s := range l.snapshot() {
		if next := s.nextUpdate(); !next.IsZero() && time.Now().After(next) {
			stale = append(stale, s.name+" ("+next.UTC().Format(time.RFC3339)+")")
		}
		if s.err != nil && (isFile(s.name) || s.lists == nil || time.Since(s.failing) >= outageGrace) {
			failed = append(failed, s.name+" ("+s.err.Error()+")")
		} else if s.lacksBase {
			failed = append(failed, s.name+" ("+textNoBase.Text()+")")
		}
	}
	if stale != nil {
		all = append(all, alarmStale.Alarm(textAlarmStale.Text(health.List(stale))))
	}
	if failed != nil {
		all = append(all, alarmFailed.Alarm(textAlarmFailed.Text(health.List(failed))))
	}
	return all
}

// nextUpdate returns when the first CRL of a source becomes stale; zero if none does.
func (s source) nextUpdate() (first time.Time) {
	for _, l := range s.lists {
		if !l.NextUpdate.IsZero() && (first.IsZero() || l.NextUpdate.Before(first)) {
			first = l.NextUpdate
		}
	}
	return first
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() (all []metric.Sample) {
	for _, s := range f.crls.snapshot() {
		label := metric.Label{Name: "source", Value: s.name}
		all = append(all, metric.Gauge("muster_crl_failing", "1 if the last attempt to load the CRL failed.", metric.Flag(s.err != nil), label))
		if next := s.nextUpdate(); !next.IsZero() {
			all = append(all, metric.Gauge("muster_crl_next_update_seconds", "When the CRL becomes stale, in Unix time.", float64(next.Unix()), label))
		}
	}
	return all
}

// Checks implements health.Checker. Locked-out peers do not fail the check: anyone who reaches a port can be one.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "tls", Hardening: true, Run: func(ctx context.Context) (results []health.Result, _ error) {
		r := f.collect(ctx, "")
		for _, node := range r.silent {
			results = append(results, ruleReported.Result(false, node))
		}
		if operation.CallerOf(ctx).May(operation.HelpDesk) { // the results name users and their IP addresses
			results = append(results, r.profileResults(f.profile())...)
		}
		return append(results, r.crlResults()...), nil
	}}}
}

func (r report) profileResults(current tlspolicy.Profile) (results []health.Result) {
	if names := r.lockedOut(current); names != nil && current == tlspolicy.Compatible {
		results = append(results, ruleRefused.Result(true, string(current), health.List(names)).AsNotice())
	}
	for _, profile := range tlspolicy.Strict {
		switch names := r.lockedOut(profile); {
		case names != nil && profile == current:
			results = append(results, ruleRefused.Result(true, string(profile), health.List(names)).AsNotice())
		case names != nil:
			results = append(results, ruleLockout.Result(true, string(profile), health.List(names)).AsNotice())
		case r.silent == nil:
			results = append(results, ruleProfile.Result(true, string(profile)))
		}
	}
	if names := r.lockedOut(tlspolicy.FIPSMode); names != nil {
		results = append(results, ruleEMS.Result(true, health.List(names)).AsNotice())
	}
	return results
}

func (r report) lockedOut(profile tlspolicy.Profile) (names []string) {
	for _, p := range r.Peers {
		if slices.Contains(p.LockedOutBy, string(profile)) {
			names = append(names, strings.TrimSpace(p.Name+" "+p.Address)+" ["+p.Service+"]")
		}
	}
	return names
}

func (r report) crlResults() (results []health.Result) {
	var sources []string
	for _, c := range r.CRLs {
		sources = append(sources, c.Source)
	}
	slices.Sort(sources)
	for _, name := range slices.Compact(sources) {
		nodes, cause := slices.Clone(r.silent), ""
		for _, c := range r.CRLs {
			if c.Source == name && c.Problem != "" {
				nodes, cause = append(nodes, c.Node), c.Problem
			}
		}
		if len(nodes) == 0 && slices.Contains(r.NoDelta, name) {
			results = append(results, ruleDelta.Result(false, name))
			continue
		}
		results = append(results, ruleCRL.Result(len(nodes) == 0, name, health.List(slices.Compact(nodes))).Because(cause).Explaining(alarmStale.ID(), alarmFailed.ID()))
	}
	return results
}
