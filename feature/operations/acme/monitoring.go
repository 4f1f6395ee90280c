package acme

import (
	"context"
	"crypto/x509"
	"time"

	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

var (
	alarmFailed = health.DeclareAlarm(health.Condition{Name: "acme-failed", Scope: health.Cluster, Severity: health.Warning,
		Title: "The ACME certificate cannot be ordered", Check: "acme-renewal", Passed: "No ACME order is failing", Group: health.Certificates, Page: "integrations/acme", Action: "acme.renew",
		Effect: "The ACME certificate cannot be ordered or renewed. The current certificate stays in use until it expires.",
		Remedy: "Fix the reported cause, and order the certificate again."})
	alarmListen = health.DeclareAlarm(health.Condition{Name: "acme-listen", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title: "The ACME challenge listener is not open", Page: "integrations/acme",
		Effect: "This node cannot open its listener for ACME HTTP-01 challenges, so validations that reach it fail.",
		Remedy: "Free the port, grant `CAP_NET_BIND_SERVICE`, or change `acme.listen`. The node retries every few seconds."})

	connectionCheck = health.Declare(health.Condition{Name: "acme", Title: "ACME", Severity: health.Warning,
		Effect: "The next renewal of the server certificate may fail."})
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

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	if !f.enabled() {
		return nil
	}
	if problem := f.currentProblem(); problem != "" {
		all = append(all, alarmFailed.Alarm(reasonFailed.Text(problem)))
	}
	if _, problem := f.responder.status(); problem != "" {
		all = append(all, alarmListen.Alarm(problem))
	}
	return all
}

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !f.enabled() {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.HelpDesk, "", f.test, operation.None{}), {Name: alarmFailed.Check, Run: func(context.Context) ([]health.Result, error) {
		problem := f.currentProblem()
		return []health.Result{alarmFailed.Result(problem == "").Because(problem)}, nil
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
