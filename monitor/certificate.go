package monitor

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/fsm/config"
	"muster/internal/format/plural"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/security/certs"
	"muster/internal/security/crl"
	"muster/internal/security/fips"
	"muster/monitor/health"
)

// ExpiryDays lists the alarm thresholds for certificate expiry, in days.
var ExpiryDays = config.String("certificates.warn_days", "30,14,3", checkDays, config.Cluster,
	"Days before a certificate expires at which to raise an alarm, in descending order. A notification is sent at each threshold; at the last one the alarm becomes critical.").List(config.Commas).Since(2)

// maxSteps is the maximum number of thresholds in ExpiryDays.
const maxSteps = 10

func checkDays(s string) error {
	if len(parseDays(s)) == 0 {
		return fmt.Errorf("must be whole numbers of days in falling order with commas between, such as 30,14,3")
	}
	return nil
}

// parseDays parses a value of ExpiryDays. It returns nil if the value is invalid.
func parseDays(s string) (days []int) {
	for part := range strings.SplitSeq(s, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(part))
		if err != nil || n < 1 || n > 3650 || len(days) == maxSteps || len(days) > 0 && n >= days[len(days)-1] {
			return nil
		}
		days = append(days, n)
	}
	return days
}

// CertificateFacts is the input of InspectCertificate: a server certificate and the domains that it must cover.
type CertificateFacts struct {
	Now     time.Time
	File    string              // path of the certificate file
	Chain   []*x509.Certificate // certificate chain, leaf first
	Domains []string            // IM domains that the certificate must be valid for
	Days    string              // expiry alarm thresholds in days: the value of the ExpiryDays setting
	Trusted bool                // the chain verifies against the system trust store
	Revoked error               // the result of checking the chain against the CRLs

	Client bool // the node presents it only as a TLS client

	Signatures *Signatures // of Chain, for a caller that inspects it repeatedly; may be nil
}

// Signatures remembers the results of one chain's signature checks. It is safe for concurrent use.
type Signatures struct {
	checked sync.Map // [2]*x509.Certificate{parent, child} → bool
}

func (s *Signatures) signed(parent, child *x509.Certificate) bool {
	if s == nil {
		return signed(parent, child)
	}

	pair := [2]*x509.Certificate{parent, child}
	valid, known := s.checked.Load(pair)
	if !known {
		valid = signed(parent, child)
		s.checked.Store(pair, valid)
	}
	return valid.(bool)
}

// InspectKeyPair runs InspectCertificate on a certificate that is not installed yet. The days argument lists the expiry
// thresholds in the format of the ExpiryDays setting; "" selects the default.
func InspectKeyPair(pair *tls.Certificate, file string, domains []string, days string, now time.Time) Verdict {
	if days == "" {
		for _, d := range config.All() {
			if d.Name == ExpiryDays.Name() {
				days = d.Default
			}
		}
	}
	chain, trusted := certs.Chain(pair)
	return InspectCertificate(CertificateFacts{Now: now, File: file, Chain: chain, Trusted: trusted, Domains: domains, Days: days})
}

// Verdict describes a certificate's problems and their severity.
type Verdict struct {
	Severity health.Status
	Text     string // description of the problems, with file, certificate name, date and remedy; "" if there are none
	Stage    int    // alarm escalation level, which increases at each expiry threshold
	Refused  bool   // clients that verify certificates reject this one now
}

// InspectCertificate checks a server certificate as a verifying client would. It is pure.
func InspectCertificate(f CertificateFacts) Verdict {
	j := &certInspector{f: f}
	leaf := f.Chain[0]
	j.validity(leaf)
	if revoked, ok := errors.AsType[*crl.RevokedError](f.Revoked); ok {
		j.refuse(textCertificateRevoked, revoked.Cause())
	}
	if !f.Client {
		j.names(leaf)
	}
	j.key(leaf)
	j.chain()
	if !f.Client && len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) {
		j.refuse(textCertificateUsage)
	}
	if len(j.found) == 0 {
		return Verdict{}
	}
	j.out.Text = textCertificate.Text(f.File, nameOf(leaf), strings.Join(j.found, ". It "))
	return j.out
}

type certInspector struct {
	f     CertificateFacts
	out   Verdict
	found []string
}

func (j *certInspector) report(s health.Status, finding phrase.Phrase, args ...any) {
	if j.out.Severity != health.Critical {
		j.out.Severity = s
	}
	j.found = append(j.found, finding.Text(args...))
}

// refuse reports a critical finding that makes clients reject the certificate.
func (j *certInspector) refuse(finding phrase.Phrase, args ...any) {
	j.report(health.Critical, finding, args...)
	j.out.Refused = true
}

func (j *certInspector) validity(leaf *x509.Certificate) {
	if j.f.Now.Before(leaf.NotBefore) {
		j.refuse(textCertificateNotYetValid, formatTime(leaf.NotBefore))
	}
	s, text, stage := Expiry(leaf.NotAfter, j.f.Now, j.f.Days)
	if text != "" {
		j.out.Stage = stage
		j.report(s, textCertificateRenew, text)
		j.out.Refused = j.out.Refused || !j.f.Now.Before(leaf.NotAfter)
	}
}

// Expiry returns the alarm severity, text and escalation stage for a certificate with the given expiry time (end). The
// days argument lists the alarm thresholds (see ExpiryDays). The text is empty until the first threshold is reached.
func Expiry(end, now time.Time, days string) (s health.Status, text string, stage int) {
	steps, left := parseDays(days), end.Sub(now)
	for _, d := range steps {
		if left <= time.Duration(d)*24*time.Hour {
			stage++
		}
	}
	switch {
	case left <= 0:
		return health.Critical, textCertificateExpired.Text(formatTime(end)), len(steps) + 1
	case stage == 0:
		return "", "", 0
	case stage == len(steps):
		s = health.Critical
	default:
		s = health.Warning
	}
	return s, textCertificateExpires.Text(formatTime(end), formatDays(left)), stage
}

func formatDays(d time.Duration) string {
	if days := int(d / (24 * time.Hour)); days > 0 {
		return plural.Count(days, "day", "days")
	}
	return plural.Count(int(d/time.Hour), "hour", "hours")
}

// names checks that the subject alternative names cover every IM domain, as clients do (RFC 6125). The common name is
// ignored.
func (j *certInspector) names(leaf *x509.Certificate) {
	var lacks []string
	for _, d := range j.f.Domains {
		if leaf.VerifyHostname(jid.ASCIIDomain(d)) != nil {
			lacks = append(lacks, d)
		}
	}
	if len(lacks) == 0 {
		return
	}
	has := textCertificateNoNames.Text()
	if len(leaf.DNSNames) > 0 {
		has = textCertificateNames.Text(strings.Join(leaf.DNSNames, ", "))
	}
	j.refuse(textCertificateWrongNames, has, strings.Join(lacks, ", "))
}

// minRSA is the shortest RSA key that today's clients accept, in bits.
const minRSA = 2048

func (j *certInspector) key(leaf *x509.Certificate) {
	remedy := textCertificateNewKey.Text()
	switch k := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		if k.N.BitLen() < minRSA {
			j.refuse(textCertificateWeakRsa, k.N.BitLen(), remedy)
		}
	case *ecdsa.PublicKey:
		if name := k.Curve.Params().Name; name != "P-256" && name != "P-384" {
			j.report(health.Warning, textCertificateCurve, name, remedy)
		}
	case ed25519.PublicKey:
		j.report(health.Warning, textCertificateEd25519, remedy)
	default:
		j.refuse(textCertificateKeyType, remedy)
	}
	for _, c := range j.f.Chain {
		switch c.SignatureAlgorithm {
		case x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1, x509.MD5WithRSA, x509.MD2WithRSA:
			if !j.f.Signatures.signed(c, c) { // a weak signature is harmless on a self-signed (root) certificate, because clients do not verify it
				j.refuse(textCertificateWeakSignature, c.SignatureAlgorithm)
				return
			}
		}
	}
}

// publicPolicies is the OID prefix of the CA/Browser Forum's certificate policies. Only public CAs use these policies,
// and they never sign a server certificate directly with their root. A server certificate with such a policy therefore
// needs an intermediate certificate.
var publicPolicies = asn1.ObjectIdentifier{2, 23, 140, 1, 2}

// chain checks that clients can build a path from the file's certificates to a trusted root.
func (j *certInspector) chain() {
	chain := j.f.Chain
	for i, c := range chain[1:] {
		if !slices.ContainsFunc(chain[:i+1], func(below *x509.Certificate) bool { return j.f.Signatures.signed(c, below) }) {
			j.refuse(textCertificateBrokenChain, nameOf(c), chain[i].Issuer)
			return
		}
		if s, text, _ := Expiry(c.NotAfter, j.f.Now, j.f.Days); text != "" {
			j.report(s, textCertificateIssuerExpires, nameOf(c), text)
		}
	}
	if len(chain) > 1 || j.f.Trusted || j.f.Signatures.signed(chain[0], chain[0]) {
		return
	}
	issuer := chain[0].Issuer.String()
	if slices.ContainsFunc(chain[0].PolicyIdentifiers, func(id asn1.ObjectIdentifier) bool {
		return len(id) >= len(publicPolicies) && id[:len(publicPolicies)].Equal(publicPolicies)
	}) {
		j.refuse(textCertificateNoIntermediate, issuer)
		return
	}
	j.report(health.Warning, textCertificateNoChain, issuer)
}

func signed(parent, child *x509.Certificate) (ok bool) {
	fips.ChainAnalysis.Do(func() {
		ok = bytes.Equal(child.RawIssuer, parent.RawSubject) && parent.CheckSignature(child.SignatureAlgorithm, child.RawTBSCertificate, child.Signature) == nil
	})
	return ok
}

// nameOf returns a certificate's display name: its first DNS name, or else its common name or subject.
func nameOf(c *x509.Certificate) string {
	switch {
	case len(c.DNSNames) > 0:
		return c.DNSNames[0]
	case c.Subject.CommonName != "":
		return c.Subject.CommonName
	}
	return c.Subject.String()
}
