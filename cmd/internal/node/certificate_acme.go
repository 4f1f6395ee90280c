package node

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"

	"muster/cmd/internal/node/operate"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/feature/operations/acme"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/monitor"
)

// acmeActor installs ACME certificates. No user or local account has this name.
const acmeActor = "ACME client"

// acmeStore lets the ACME client install certificates as muster certs install does.
type acmeStore struct{ n *Node }

var _ acme.Store = acmeStore{}

// CertificateNames implements acme.Store.
func (s acmeStore) CertificateNames() (all, required []string) {
	all, _ = s.n.Operator().CertificateNames(s.n.ctx) // it reads only local state, and never fails
	for _, domain := range config.Domains(s.n.machine) {
		if !s.n.certs.Others(domain) {
			required = append(required, jid.ASCIIDomain(domain))
		}
	}
	return all, required
}

// InstalledCertificate implements acme.Store.
func (s acmeStore) InstalledCertificate() (c acme.Installed, err error) {
	name := operate.GivenName("")
	c.Tag = cluster.SecretTable.Unchanged(s.n.machine, name).Tag
	text, err := vault(s).Open(name)
	if text == "" {
		return c, err
	}
	var given operate.Given
	_ = json.Unmarshal([]byte(text), &given) // a damaged value has no PEM block
	leaf, _ := pem.Decode(given.PEM)
	if leaf == nil {
		return c, fault.New(fault.Internal, "acme.installed", name, "the installed certificate is damaged; delete it with muster certs forget")
	}
	c.At, c.ByACME = given.At, given.By == acmeActor
	c.Leaf, err = x509.ParseCertificate(leaf.Bytes)
	return c, err
}

// InstallCertificate implements acme.Store.
func (s acmeStore) InstallCertificate(ctx context.Context, chainAndKey []byte, replaces acme.Installed) error {
	ctx = operation.As(ctx, operation.Caller{Name: acmeActor})
	unchanged := cluster.SecretTable.Absent(operate.GivenName(""))
	unchanged.Tag = replaces.Tag
	certificate := adminapi.NewCertificate{File: "ACME certificate", Certificate: chainAndKey}
	checked, err := s.n.Operator().CheckCertificate(ctx, certificate)
	if err != nil {
		return err
	}

	ctx, done := s.n.router.Executor().Attach(ctx, "certs.install", "SHA-256 fingerprint "+checked.Fingerprint)
	if _, err = s.n.Operator().InstallCertificate(http.WithCondition(ctx, unchanged), certificate); err == nil {
		done(nil)
	}
	return err
}

// expiryDays returns the alarm thresholds of a server certificate: none while ACME renews it in time.
func (n *Node) expiryDays(leaf *x509.Certificate) string {
	if client := part[interface{ RenewsInTime(*x509.Certificate) bool }](n); client != nil && client.RenewsInTime(leaf) {
		return ""
	}
	return n.live.String(monitor.ExpiryDays)
}
