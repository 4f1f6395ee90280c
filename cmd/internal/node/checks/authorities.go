package checks

import (
	"crypto/x509"
	"maps"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/security/certs"
	"muster/monitor/health"
)

var ruleAuthorities = health.Declare(health.Condition{Name: "ca-expired", Group: health.Certificates, Severity: health.Warning, Page: "settings",
	Title: "All certificates in the setting %s have expired", Effect: "TLS connections that are verified with these certificates fail.",
	Remedy: "Set the CA's current certificate, or reset the setting."})

var ruleTrustedCA = health.Declare(health.Condition{Name: "trusted-ca-expired", Group: health.Certificates, Severity: health.Warning, Page: "settings",
	Title: "The CA certificate %s in tls.trusted_cas has expired", Effect: "TLS connections to the servers that this CA certifies fail.",
	Remedy: "Add the CA's current certificate to tls.trusted_cas, or remove the expired one."})

// Authorities reports each CA setting whose certificates have all expired. The trust store serves many systems, so each
// of its CAs is checked separately.
func Authorities(r fsm.Reader, now time.Time) (all []health.Result) {
	for _, d := range config.All() {
		if !config.IsCertificates(d.Name) {
			continue
		}
		value, _, _ := config.Effective(r, d.Name, 0)
		if list := certs.Trusted(value); d.Name == "tls.trusted_cas" {
			for _, subject := range expiredSubjects(list, now) {
				all = append(all, ruleTrustedCA.Result(false, subject))
			}
		} else if len(list) > 0 && !slices.ContainsFunc(list, func(c *x509.Certificate) bool { return !now.After(c.NotAfter) }) {
			all = append(all, ruleAuthorities.Result(false, d.Name))
		}
	}
	return all
}

// expiredSubjects returns the subjects that have only expired certificates.
func expiredSubjects(list []*x509.Certificate, now time.Time) []string {
	valid := map[string]bool{}
	for _, c := range list {
		valid[c.Subject.String()] = valid[c.Subject.String()] || !now.After(c.NotAfter)
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(valid)), func(subject string) bool { return valid[subject] })
}
