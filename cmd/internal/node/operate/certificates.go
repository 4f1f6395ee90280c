package operate

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/security/certs"
	"muster/log"
	"muster/monitor"
)

// GivenName is the name among the cluster's secrets of a certificate that
// administrators gave to a node; node "" is for those of all nodes.
func GivenName(node string) string {
	if node == "" {
		return "certificate"
	}
	return "certificate." + node
}

// Given is what stands there, sealed.
type Given struct {
	File string    `json:"file"`
	By   string    `json:"by"`
	At   time.Time `json:"at"` // zero for a fallback, so that every certificate file is newer
	PEM  []byte    `json:"pem"`
}

// maxGiven is how long a chain with its key may be, in bytes: what is sealed is longer.
const maxGiven = 40 << 10

// Certificates returns the certificates that each node uses.
func (o *Operator) Certificates(ctx context.Context) ([]adminapi.NodeCertificates, error) {
	out := []adminapi.NodeCertificates{}
	for _, n := range cluster.Nodes(o.p.State) {
		out = append(out, adminapi.NodeCertificates{Node: n.Name})
	}
	slices.SortFunc(out, func(a, b adminapi.NodeCertificates) int { return strings.Compare(a.Node, b.Node) })
	for _, f := range o.p.Figures(ctx) {
		if i := slices.IndexFunc(out, func(c adminapi.NodeCertificates) bool { return c.Node == f.Node }); i >= 0 {
			out[i].Certificates = f.Certificates
		}
	}
	return out, nil
}

// CheckCertificate parses a certificate and reports whether clients would accept it. It stores nothing.
func (o *Operator) CheckCertificate(_ context.Context, c adminapi.NewCertificate) (adminapi.CheckedCertificate, error) {
	_, checked, err := o.understand(c)
	return checked, err
}

func (o *Operator) understand(c adminapi.NewCertificate) (pair tls.Certificate, out adminapi.CheckedCertificate, err error) {
	c.File, c.KeyFile = path.Base(cmp.Or(strings.ReplaceAll(c.File, "\\", "/"), "the certificate's file")), path.Base(cmp.Or(strings.ReplaceAll(c.KeyFile, "\\", "/"), "the key's file"))
	pair, notes, err := o.readUpload(certs.Upload{ChainName: "the chain file", Chain: c.Chain, CertName: c.File, Cert: c.Certificate, KeyName: c.KeyFile, Key: c.Key, Passphrase: c.Passphrase})
	if err != nil {
		return pair, out, err
	}
	ownCertificate := func(d string) bool { return o.p.Certs != nil && o.p.Certs.Others(d) }
	domains := slices.DeleteFunc(config.Domains(o.p.State), ownCertificate)
	v := monitor.InspectKeyPair(&pair, c.File, domains, monitor.ExpiryDays.Get(o.p.State, 0), time.Now())
	out = adminapi.CheckedCertificate{For: "clients", File: c.File, Names: Names(pair.Leaf), NotAfter: pair.Leaf.NotAfter, Problem: v.Text, Notes: notes,
		NotBefore: pair.Leaf.NotBefore, Key: kindOf(pair.Leaf), Chain: []adminapi.ChainMember{}, Refused: v.Refused}
	Identify(&out.Certificate, pair.Leaf)
	if c.Node == "" { // one node's certificate need not name the others
		out.Missing = slices.DeleteFunc(certs.Missing(pair.Leaf, o.certificateNames()), ownCertificate)
	}
	out.Notes = append(out.Notes, ClientAuthNotes(pair.Leaf, o.p.State, o.p.Certs)...)
	chain, _ := certs.Chain(&pair)
	for _, above := range chain[1:] {
		out.Chain = append(out.Chain, adminapi.ChainMember{Name: cmp.Or(above.Subject.CommonName, above.Subject.String()), NotAfter: above.NotAfter})
	}
	return pair, out, nil
}

// Names returns what a certificate is for.
func Names(c *x509.Certificate) []string {
	names := append([]string{}, c.DNSNames...)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// Identify says which certificate it is, and who signed it.
func Identify(out *adminapi.Certificate, c *x509.Certificate) {
	sum := sha256.Sum256(c.Raw)
	out.Fingerprint, out.Issuer = hex.EncodeToString(sum[:]), cmp.Or(c.Issuer.CommonName, c.Issuer.String())
}

func kindOf(c *x509.Certificate) string {
	switch k := c.PublicKey.(type) {
	case *rsa.PublicKey:
		return fmt.Sprintf("RSA, %d bits", k.N.BitLen())
	case *ecdsa.PublicKey:
		return "ECDSA " + k.Curve.Params().Name
	}
	return c.PublicKeyAlgorithm.String()
}

// InstallCertificate writes the encrypted key pair to the control log, from which each node takes it,
// even one that is down now. Connections stay open.
func (o *Operator) InstallCertificate(ctx context.Context, c adminapi.NewCertificate) (adminapi.CheckedCertificate, error) {
	pair, out, err := o.understand(c)
	if err != nil {
		return out, err
	}
	now := time.Now()
	switch {
	case now.Before(pair.Leaf.NotBefore) || !now.Before(pair.Leaf.NotAfter):
		return out, fault.New(fault.NotAcceptable, "certs.install", out.File, out.Problem)
	case out.Refused && !c.Anyway:
		return out, fault.New(fault.NotAcceptable, "certs.install", out.File, textCertificateForce.Text(out.Problem))
	}
	if c.Node != "" {
		if _, err := o.nodeID(c.Node); err != nil {
			return out, err
		}
	}
	if c.Fallback {
		if _, installed := cluster.Secret(o.p.State, GivenName(c.Node)); installed {
			return out, nil
		}
		now = time.Time{}
	}
	text, err := certs.PEM(pair)
	if err != nil {
		return out, err
	}
	if len(text) > maxGiven {
		return out, fault.New(fault.TooLarge, "certs.install", out.File, "the certificate chain is too long: supply only the server certificate and its intermediate CA certificates")
	}
	given, err := json.Marshal(Given{File: out.File, By: operation.CallerOf(ctx).Name, At: now.UTC(), PEM: text})
	if err != nil {
		return out, fault.Wrap(err, fault.Internal, "certs.install", out.File)
	}
	sealed, err := o.p.Seal(GivenName(c.Node), string(given))
	if err != nil {
		return out, err
	}
	_, err = o.change(ctx, cluster.SecretEntry(GivenName(c.Node), sealed))
	return out, err
}

var (
	textNextCertificate   = phrase.New("certs.next", "%s Each node returns to its own files. On %s, that is a certificate for %s, issued by %s and valid until %s.")
	textNoNextCertificate = phrase.New("certs.no-next", "%s Each node returns to its own files, but those of %s are unusable: %s.")
)

// certificateLoss implements operation.Assess. It adds the certificate that this node would present next.
func (o *Operator) certificateLoss(_ context.Context, in *adminapi.OnNode, loss string) string {
	if in.Node != "" && in.Node != o.p.Name || o.p.CertificateFiles == (certs.Files{}) {
		return loss
	}

	files, err := certs.Open(o.p.CertificateFiles, slog.New(slog.DiscardHandler))
	if err != nil {
		return textNoNextCertificate.Text(loss, o.p.Name, fault.Public(err))
	}

	leaf := files.Certificate().Leaf
	return textNextCertificate.Text(loss, o.p.Name, strings.Join(leaf.DNSNames, ", "), leaf.Issuer.CommonName, leaf.NotAfter.Format(time.DateOnly))
}

// forgetCertificate deletes the certificate of one node, or else those of all nodes.
func (o *Operator) forgetCertificate(ctx context.Context, in *adminapi.OnNode) (adminapi.Done, error) {
	names := []string{in.Node}
	if in.Node == "" {
		for _, n := range cluster.Nodes(o.p.State) {
			names = append(names, n.Name)
		}
	} else if _, err := o.nodeID(in.Node); err != nil {
		return adminapi.Done{}, err
	}
	var entries []*log.Entry
	for _, name := range names {
		if _, ok := cluster.Secret(o.p.State, GivenName(name)); ok {
			entries = append(entries, cluster.SecretEntry(GivenName(name), nil))
		}
	}
	if len(entries) == 0 {
		return adminapi.Done{}, fault.New(fault.NotFound, "certs.forget", in.Node, "the certificate files named in musterd.yaml are already in use")
	}
	res, err := o.propose(ctx, entries...)
	if err != nil {
		return adminapi.Done{}, err
	}
	return adminapi.Done{Index: res[0].Index}, res[0].Err
}

// ReloadCertificates reads this node's certificate files again.
func (o *Operator) ReloadCertificates(context.Context) ([]adminapi.Certificate, error) {
	if err := o.p.Reload(); err != nil {
		return nil, err
	}
	return o.p.Certificates(), nil
}
