package node

import (
	"crypto/x509"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/security/certs"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication/pki"
)

// Certificates that this cluster made itself. They need more notice than those of clients.
const (
	renewalDue     = 7 * 24 * time.Hour   // a node's certificate should have been renewed for so long
	authorityEarly = 365 * 24 * time.Hour // no node's certificate outlives the authority, which nothing but a new cluster replaces
)

// certificate is one that this node uses, with what is wrong with it.
type certificate struct {
	adminapi.Certificate
	alarm    health.Condition
	severity health.Status
	since    time.Time // zero: as of now
	stage    int
	refused  bool // by those who see it
}

// certificates are all that this node uses.
func (n *Node) certificates(now time.Time) []certificate {
	return append(n.clientCertificates(now), n.ownCertificate(now), n.authority(now))
}

// clientCertificates judges those that clients, browsers and other servers see: that for everybody first, then those of
// single domains.
func (n *Node) clientCertificates(now time.Time) (all []certificate) {
	for i, source := range n.certs.Sources() {
		c := n.clientCertificate(source, now)
		if i == 0 {
			c.Notes = slices.Concat(c.Notes, operate.ClientAuthNotes(source.Certificate().Leaf, n.machine, n.certs))
		} else {
			if len(c.Names) == 0 { // a client certificate may have only a subject
				c.Names = []string{nameOfFile(c.File)}
			}
			c.alarm = c.alarm.Of(c.Names[0])
			if slices.ContainsFunc(all, func(o certificate) bool { return o.alarm == c.alarm }) {
				c.alarm = c.alarm.Of(nameOfFile(c.File))
			}
		}
		all = append(all, c)
	}
	for _, r := range n.certs.Refused() {
		all = append(all, certificate{alarm: monitor.AlarmCertificate.Of(nameOfFile(r.File)), severity: health.Critical, since: r.At,
			For: "not in use", File: r.File, Names: []string{nameOfFile(r.File)}, Problem: r.Reason})
	}
	return all
}

// nameOfFile is what tells a file of the folder from the others there.
func nameOfFile(file string) string {
	if base := filepath.Base(file); base != "fullchain.pem" {
		return base
	}
	return filepath.Base(filepath.Dir(file))
}

func (n *Node) clientCertificate(source *certs.Source, now time.Time) certificate {
	s := source.Status(now)
	served := n.chain.of(source)
	chain := served.chain
	c := certificate{alarm: monitor.AlarmCertificate, For: "clients", File: s.File, Names: s.Names, NotAfter: s.NotAfter, Notes: s.Notes}
	domains := slices.DeleteFunc(config.Domains(n.machine), func(domain string) bool { return !n.certs.Serves(source, domain) })
	operate.Identify(&c.Certificate, chain[0])
	c.Given = s.Given
	client := certs.ClientOnly(chain[0]) && source != n.certs.Sources()[0]
	if client {
		c.For = "mutual TLS"
	}
	v := monitor.InspectCertificate(monitor.CertificateFacts{Now: now, File: orFile(s.File), Chain: chain, Trusted: served.trusted, Signatures: served.signatures,
		Domains: domains, Days: n.expiryDays(chain[0]), Revoked: n.live.TLS().Revoked(chain), Client: client})
	c.Problem, c.severity, c.stage, c.refused = v.Text, v.Severity, v.Stage, v.Refused
	if s.Error != "" { // the files of now are not those in use
		c.severity, c.since = health.Critical, s.ErrorAt
		if c.Problem = s.Error; v.Text != "" {
			c.Problem = textCertificateInUse.Text(s.Error, v.Text)
		}
	}
	return c
}

func orFile(file string) string {
	if file == "" {
		return "(built in)"
	}
	return file
}

// ownCertificate judges the one that this node shows to the others. It renews
// itself when a third of its life is left, so its end comes near only where that fails.
func (n *Node) ownCertificate(now time.Time) certificate {
	id := n.mesh.Identity()
	c := certificate{alarm: alarmNodeCertificate, severity: health.Warning}
	if id == nil || id.Cert == nil {
		return c // a simulation without TLS
	}
	c.Certificate = adminapi.Certificate{For: "other nodes", File: filepath.Join(n.o.Config.Data, pki.FileCert), Names: []string{id.Name}, NotAfter: id.Cert.NotAfter}
	operate.Identify(&c.Certificate, id.Cert)
	s, text, stage := monitor.Expiry(id.Cert.NotAfter, now, n.live.String(monitor.ExpiryDays))
	switch {
	case now.After(id.Cert.NotAfter):
		c.severity = s
		c.Problem = textNodeCertificateExpired.Text(c.File, id.Name, text)
	case pki.NeedsRenewal(id.Cert, now.Add(-renewalDue)):
		if text == "" {
			s, text = health.Warning, textCertificateExpiresOn.Text(id.Cert.NotAfter.UTC().Format(time.DateOnly))
		}
		c.severity, c.stage = s, stage
		c.Problem = textNodeCertificateNotRenewed.Text(
			c.File, id.Name, text)
	}
	return c
}

// authority judges the certificate of the cluster's own authority.
func (n *Node) authority(now time.Time) certificate {
	id := n.mesh.Identity()
	c := certificate{alarm: alarmAuthority, severity: health.Warning}
	if id == nil || id.CA == nil {
		return c
	}
	c.Certificate = adminapi.Certificate{For: "the cluster's authority", File: filepath.Join(n.o.Config.Data, pki.FileCA), Names: []string{id.CA.Subject.CommonName}, NotAfter: id.CA.NotAfter}
	operate.Identify(&c.Certificate, id.CA)
	if id.CA.NotAfter.Sub(now) > authorityEarly {
		return c
	}
	s, text, stage := monitor.Expiry(id.CA.NotAfter, now, n.live.String(monitor.ExpiryDays))
	if text == "" {
		s, text = health.Warning, textCertificateExpiresOn.Text(id.CA.NotAfter.UTC().Format(time.DateOnly))
	}
	c.severity, c.stage = s, stage
	c.Problem = textClusterAuthority.Text(
		c.File, id.CA.Subject.CommonName, text)
	return c
}

// certificateAlarms returns what is wrong with each certificate, and notes whether clients refuse the default one.
func (n *Node) certificateAlarms() (all []health.Alarm) {
	for _, c := range n.certificates(time.Now()) {
		if c.alarm == monitor.AlarmCertificate {
			refused := ""
			if c.refused {
				refused = c.Problem
			} else {
				n.acceptedAt.Store(time.Now().UnixNano())
			}
			n.refused.Store(&refused)
		}
		if c.Problem != "" {
			a := c.alarm.AlarmSince(c.since, c.Problem).CriticalIf(c.severity == health.Critical)
			a.Stage = c.stage
			all = append(all, a)
		}
	}
	return all
}

var (
	textCAKey     = phrase.New("alarm.ca-setting-key", "the setting %s contains a private key. It is hidden now, but every role could read it and backups contain it: replace the key, and save the setting without it")
	textCADamaged = phrase.New("alarm.ca-setting-damaged", "%s. Only the readable certificates of this setting are trusted; set it again")
)

// caSettingAlarms has an alarm for each stored CA setting that would be refused today.
func (n *Node) caSettingAlarms() (all []health.Alarm) {
	for _, f := range config.CertificateFaults(n.machine) {
		reason := textCADamaged.Text(fault.Public(f.Err))
		if f.Key {
			reason = textCAKey.Text(f.Name)
		}
		all = append(all, alarmCASetting.Of(f.Name).Alarm(reason))
	}
	return all
}

// shownCertificates is what operators see.
func (n *Node) shownCertificates() (out []adminapi.Certificate) {
	for _, c := range n.certificates(time.Now()) {
		if !c.NotAfter.IsZero() || c.Problem != "" {
			out = append(out, c.Certificate)
		}
	}
	return out
}

func (n *Node) certificateSamples() (out []metric.Sample) {
	for _, c := range n.certificates(time.Now()) {
		if c.NotAfter.IsZero() {
			continue
		}
		label := metric.Label{Name: "certificate", Value: c.alarm.ID()}
		out = append(out, metric.Gauge("muster_certificate_valid_until_seconds", "Expiry of a certificate, in Unix time. The label value certificate is the default server certificate, and certificate/DOMAIN that of one domain.", float64(c.NotAfter.Unix()), label),
			metric.Gauge("muster_certificate_problem", "1 if the certificate is invalid or expiring. The alarm of the same name gives the reason.", metric.Flag(c.Problem != ""), label))
	}
	return out
}

// parsedChain keeps the parsed chains of the certificates in use, which change once a year.
type parsedChain struct {
	mu  sync.Mutex
	all map[*certs.Source]parsed
}

type parsed struct {
	leaf    *x509.Certificate
	chain   []*x509.Certificate
	trusted bool // by this machine's own roots

	signatures *monitor.Signatures
}

// maxChains bounds them: those of files that are gone stay until then.
const maxChains = 2000

// of returns the chain that s serves.
func (p *parsedChain) of(s *certs.Source) parsed {
	p.mu.Lock()
	defer p.mu.Unlock()
	cert := s.Certificate()
	if known := p.all[s]; known.leaf == cert.Leaf {
		return known
	}
	if p.all == nil || len(p.all) > maxChains {
		p.all = map[*certs.Source]parsed{}
	}
	chain, trusted := certs.Chain(cert)
	p.all[s] = parsed{cert.Leaf, chain, trusted, &monitor.Signatures{}}
	return p.all[s]
}

// servedDomains returns the domains that remote servers expect in the server certificate.
func (n *Node) servedDomains() (all []string) {
	for _, part := range partsAs[interface{ ServedDomains() []string }](n) {
		all = append(all, part.ServedDomains()...)
	}
	return all
}
