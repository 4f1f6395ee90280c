package acme

import (
	"context"
	"crypto/x509"
	"time"

	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/monitor"
	"muster/monitor/health"
)

var (
	alarmFailed = monitor.DeclareAlarm("acme-failed", monitor.Warning,
		"The ACME certificate cannot be ordered or renewed. The current certificate stays in use until it expires.",
		"See the cause with `muster status acme`, fix it, and run `muster acme renew`.")
	alarmListen = monitor.DeclareAlarm("acme-listen", monitor.Warning,
		"This node cannot open its listener for ACME HTTP-01 challenges, so validations that reach it fail.",
		"Free the port, grant `CAP_NET_BIND_SERVICE`, or change `acme.listen`. The node retries every few seconds.")

	connectionCheck = health.DeclareConnection(health.Connection{Name: "acme", Title: "ACME", Severity: health.Warning, Role: operation.HelpDesk,
		Effect: "The next renewal of the server certificate may fail."})
	ruleRenewal = health.Declare(health.Rule{Name: "acme-renewal", Group: health.Certificates, Severity: health.Warning, Page: "integrations/acme",
		Passed: "No ACME order is failing", Failed: "The ACME certificate cannot be ordered",
		Problem: "Clients cannot connect once the current certificate expires.", Fix: "Fix the cause, then run muster acme renew."})
)

// problem returns why a certificate that is due has not been obtained; "" if none is due, or the first attempt is running.
func (f *Feature) problem(p plan) string {
	switch now := time.Now(); {
	case now.Before(p.due):
		return ""
	case restore.Pending(f.router.State()):
		return textUnconfirmed.Text()
	case now.Before(p.record.limitedUntil()):
		return textLimited.Text(maxPerHour)
	}
	return p.record.Attempt.Problem
}

// currentProblem is the same on all nodes, because it derives from replicated state.
func (f *Feature) currentProblem() string {
	p, err := f.plan()
	if err != nil {
		return fault.Public(err)
	}
	return f.problem(p)
}

// RenewsInTime reports whether a certificate is the ACME certificate, and its renewal is not overdue. The expiry
// thresholds do not apply to it: a certificate that lasts a day would always be below them.
func (f *Feature) RenewsInTime(leaf *x509.Certificate) bool {
	if !f.enabled() || restore.Pending(f.router.State()) {
		return false
	}
	c, err := f.store.InstalledCertificate()
	if err != nil || !c.ByACME || !leaf.Equal(c.Leaf) {
		return false
	}
	due := c.renewalTime()
	return time.Since(due) < leaf.NotAfter.Sub(due)/4
}

// Alarms implements monitor.Reporter.
func (f *Feature) Alarms() (all []monitor.Alarm) {
	if !f.enabled() {
		return nil
	}
	if problem := f.currentProblem(); problem != "" {
		all = append(all, monitor.Alarm{Name: alarmFailed, Severity: monitor.Warning, Reason: reasonFailed.Text(problem)})
	}
	if _, problem := f.responder.status(); problem != "" {
		all = append(all, monitor.Alarm{Name: alarmListen, Severity: monitor.Warning, Reason: problem})
	}
	return all
}

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !f.enabled() {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, "", f.test, operation.None{}), {Name: "acme-renewal", Run: func(context.Context) ([]health.Result, error) {
		problem := f.currentProblem()
		return []health.Result{ruleRenewal.Result(problem == "").Because(problem).Explaining(alarmFailed)}, nil
	}}}
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	address, _ := f.responder.status()
	return []metric.Sample{
		metric.Gauge("muster_acme_failing", "1 if an ACME certificate is due and cannot be obtained.", metric.Flag(f.enabled() && f.currentProblem() != "")),
		metric.Gauge("muster_acme_listening", "1 while this node listens for ACME HTTP-01 challenges.", metric.Flag(address != "")),
	}
}
