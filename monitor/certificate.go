package monitor

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/certs"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/plural"
)

// ExpiryDays are the steps at which the end of a certificate is told.
var ExpiryDays = config.String("certificates.warn_days", "30,14,3", checkDays, config.Cluster,
	"Days before a certificate expires at which to raise an alarm, in descending order. A notification is sent at each threshold; at the last one the alarm becomes critical.").List(config.Commas).Since(2)

// maxSteps bounds the steps of ExpiryDays.
const maxSteps = 10

func checkDays(s string) error {
	if len(parseDays(s)) == 0 {
		return fmt.Errorf("must be whole numbers of days in falling order with commas between, such as 30,14,3")
	}
	return nil
}

// parseDays returns the steps; none if the text has no meaning.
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

// CertificateFacts is a certificate as it is served, and what it is for.
type CertificateFacts struct {
	Now     time.Time
	File    string              // that it was read from
	Chain   []*x509.Certificate // the server's own first
	Domains []string            // IM domains whose clients see it
	Days    string              // the setting ExpiryDays
	Trusted bool                // this machine's own roots signed it
}

// JudgeCertificate judges a certificate that nobody serves yet as the alarm would if a node served it.
// days is the setting ExpiryDays; "" stands for its default.
func JudgeCertificate(pair *tls.Certificate, file string, domains []string, days string, now time.Time) Verdict {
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

// Verdict is what is wrong with a certificate, and how bad that is.
type Verdict struct {
	Severity Severity
	Text     string // with file, name, date and remedy; "" if all is well
	Stage    int    // grows as the end comes nearer
	Refused  bool   // careful clients refuse it now
}

// InspectCertificate judges the certificate that clients see, as careful clients will. It is pure.
func InspectCertificate(f CertificateFacts) Verdict {
	j := &judge{f: f}
	leaf := f.Chain[0]
	j.term(leaf)
	j.names(leaf)
	j.key(leaf)
	j.chain()
	if len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) {
		j.refuse(textCertificateUsage)
	}
	if len(j.found) == 0 {
		return Verdict{}
	}
	j.out.Text = textCertificate.Text(f.File, nameOf(leaf), strings.Join(j.found, ". It "))
	return j.out
}

type judge struct {
	f     CertificateFacts
	out   Verdict
	found []string
}

func (j *judge) say(s Severity, finding phrase.Phrase, args ...any) {
	if j.out.Severity != Critical {
		j.out.Severity = s
	}
	j.found = append(j.found, finding.Text(args...))
}

// refuse is say for what makes clients refuse the certificate.
func (j *judge) refuse(finding phrase.Phrase, args ...any) {
	j.say(Critical, finding, args...)
	j.out.Refused = true
}

func (j *judge) term(leaf *x509.Certificate) {
	if j.f.Now.Before(leaf.NotBefore) {
		j.refuse(textCertificateNotYetValid, clock(leaf.NotBefore))
	}
	s, text, stage := Expiry(leaf.NotAfter, j.f.Now, j.f.Days)
	if text != "" {
		j.out.Stage = stage
		j.say(s, textCertificateRenew, text)
		j.out.Refused = j.out.Refused || !j.f.Now.Before(leaf.NotAfter)
	}
}

// Expiry says that a certificate has expired or, by the steps of days, will soon; "" if it has long to go.
func Expiry(end, now time.Time, days string) (s Severity, text string, stage int) {
	steps, left := parseDays(days), end.Sub(now)
	for _, d := range steps {
		if left <= time.Duration(d)*24*time.Hour {
			stage++
		}
	}
	switch {
	case left <= 0:
		return Critical, textCertificateExpired.Text(clock(end)), len(steps) + 1
	case stage == 0:
		return "", "", 0
	case stage == len(steps):
		s = Critical
	default:
		s = Warning
	}
	return s, textCertificateExpires.Text(clock(end), daysInWords(left)), stage
}

func daysInWords(d time.Duration) string {
	if days := int(d / (24 * time.Hour)); days > 0 {
		return plural.Count(days, "day", "days")
	}
	return plural.Count(int(d/time.Hour), "hour", "hours")
}

// names looks for each IM domain among the names, as RFC 6125 has clients do: the common name counts for nothing.
func (j *judge) names(leaf *x509.Certificate) {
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

func (j *judge) key(leaf *x509.Certificate) {
	remedy := textCertificateNewKey.Text()
	switch k := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		if k.N.BitLen() < minRSA {
			j.refuse(textCertificateWeakRsa, k.N.BitLen(), remedy)
		}
	case *ecdsa.PublicKey:
		if name := k.Curve.Params().Name; name != "P-256" && name != "P-384" {
			j.say(Warning, textCertificateCurve, name, remedy)
		}
	case ed25519.PublicKey:
		j.say(Warning, textCertificateEd25519, remedy)
	default:
		j.refuse(textCertificateKeyType, remedy)
	}
	for _, c := range j.f.Chain {
		switch c.SignatureAlgorithm {
		case x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1, x509.MD5WithRSA, x509.MD2WithRSA:
			if !selfSigned(c) { // nobody looks at a root's signature
				j.refuse(textCertificateWeakSignature, c.SignatureAlgorithm)
				return
			}
		}
	}
}

// publicPolicies is the arc of the policies that only publicly trusted authorities write (CA/Browser Forum).
// Those never sign a server's certificate with their root.
var publicPolicies = asn1.ObjectIdentifier{2, 23, 140, 1, 2}

// chain looks whether clients can follow the file to a root that they know.
func (j *judge) chain() {
	chain := j.f.Chain
	for i, c := range chain[1:] {
		if !slices.ContainsFunc(chain[:i+1], func(below *x509.Certificate) bool { return signed(c, below) }) {
			j.refuse(textCertificateBrokenChain, nameOf(c), chain[i].Issuer)
			return
		}
		if s, text, _ := Expiry(c.NotAfter, j.f.Now, j.f.Days); text != "" {
			j.say(s, textCertificateIssuerExpires, nameOf(c), text)
		}
	}
	if len(chain) > 1 || selfSigned(chain[0]) || j.f.Trusted {
		return
	}
	issuer := chain[0].Issuer.String()
	if slices.ContainsFunc(chain[0].PolicyIdentifiers, func(id asn1.ObjectIdentifier) bool {
		return len(id) >= len(publicPolicies) && id[:len(publicPolicies)].Equal(publicPolicies)
	}) {
		j.refuse(textCertificateNoIntermediate, issuer)
		return
	}
	j.say(Warning, textCertificateNoChain, issuer)
}

func selfSigned(c *x509.Certificate) bool { return signed(c, c) }

func signed(parent, child *x509.Certificate) bool {
	return bytes.Equal(child.RawIssuer, parent.RawSubject) && parent.CheckSignature(child.SignatureAlgorithm, child.RawTBSCertificate, child.Signature) == nil
}

// nameOf is a certificate's first name, as people know it.
func nameOf(c *x509.Certificate) string {
	switch {
	case len(c.DNSNames) > 0:
		return c.DNSNames[0]
	case c.Subject.CommonName != "":
		return c.Subject.CommonName
	}
	return c.Subject.String()
}
