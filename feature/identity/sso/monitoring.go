package sso

import (
	"time"

	"muster/feature/identity/sso/state"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

// How long before the IdP's last signing certificate expires the alarm is raised, and becomes critical.
const (
	expiryWarning  = 30 * 24 * time.Hour
	expiryCritical = 7 * 24 * time.Hour
)

var (
	alarmCertificate = health.DeclareAlarm(health.Condition{Name: "sso-certificate", Scope: health.Cluster, Severity: health.Warning, Escalates: true,
		Title: "The IdP's signing certificate is expiring", Page: "integrations/sso", System: "sso",
		Effect: "The SAML IdP's last signing certificate expires within 30 days (critical within 7). After that, SAML logins fail.",
		Remedy: "Renew the certificate at the IdP, then run `muster sso import`."})
	alarmRecovery = health.DeclareAlarm(health.Condition{Name: "sso-recovery", Scope: health.Cluster, Severity: health.Warning,
		Title: "The single sign-on recovery URL is on", Page: "integrations/sso", Action: "sso.recovery state=off",
		Effect: "The console's recovery login page (/console/recovery) is enabled, so administrators can bypass single sign-on with a password.",
		Remedy: "Turn the recovery login off when the IdP works again."})

	textCertificate = phrase.New("alarm.sso-certificate.reason", "the SAML IdP's signing certificate is valid only until %s; after that, SAML logins fail. Renew it at the IdP and import the metadata again")
	textRecovery    = phrase.New("alarm.sso-recovery.reason", "the recovery URL is on, so administrators can bypass single sign-on with a password. Switch it off with muster sso recovery off")
)

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	c := state.Config(f.router.State())
	if c.Enabled == 0 {
		return nil
	}
	if last := lastExpiry(c.Provider); time.Until(last) < expiryWarning {
		a := alarmCertificate.Alarm(textCertificate.Text(last.UTC().Format(time.DateOnly)))
		all = append(all, a.CriticalIf(time.Until(last) < expiryCritical))
	}
	if c.Recovery {
		all = append(all, alarmRecovery.Alarm(textRecovery.Text()))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	const logins = "Verified single sign-on logins on this node, by protocol: saml or oidc."
	c, left := state.Config(f.router.State()), 0.0
	if c.Provider != nil {
		left = time.Until(lastExpiry(c.Provider)).Seconds()
	}
	return []metric.Sample{
		metric.Gauge("muster_sso_enabled", "1 while SAML single sign-on is enabled.", metric.Flag(c.Enabled != 0)),
		metric.Gauge("muster_sso_certificate_expiry_seconds", "Time until the SAML IdP's last signing certificate expires; 0 without an IdP.", left),
		metric.Counter("muster_sso_logins_total", logins, float64(f.logins.Load()), metric.Label{Name: "protocol", Value: "saml"}),
		metric.Counter("muster_sso_logins_total", logins, float64(f.tokens.Load()), metric.Label{Name: "protocol", Value: "oidc"}),
		metric.Counter("muster_sso_logouts_total", "SAML sessions that this node ended at the user's or the IdP's request.", float64(f.logouts.Load())),
	}
}
