// Package pki implements the cluster's internal certificate authority (CA), node certificates, node identity files and
// join tokens.
//
// Callers: package replication (bootstrap, joining, renewal) and package mesh (the TLS configuration of the cluster
// port).
//
// Invariants: the CA's private key leaves this package only encrypted with the cluster key; identity files are readable
// only by their owner, and wider permissions are rejected; a Secret is never printed.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/security/fips"
)

// Validity periods. The CA outlives any realistic cluster; a node's
// certificate is renewed when a third of its life is left.
const (
	CALife   = 10 * 365 * 24 * time.Hour
	NodeLife = 365 * 24 * time.Hour

	clockSlack = time.Hour // the CA certificate is backdated by this much, for nodes whose clock is behind
)

// Secret is bytes that must not be shown. Its String, format and JSON forms are "***".
type Secret []byte

// String hides the secret.
func (Secret) String() string { return "***" }

// GoString hides the secret.
func (Secret) GoString() string { return "***" }

// Format implements fmt.Formatter. It prints "***" for every formatting verb.
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("***")) }

// MarshalText hides the secret.
func (Secret) MarshalText() ([]byte, error) { return []byte("***"), nil }

// KeySize is the length of a cluster key in bytes.
const KeySize = 32

// NewSecret returns n random bytes.
func NewSecret(n int) Secret {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	return b
}

// CA is a cluster's certificate authority with its private key.
type CA struct {
	Cert *x509.Certificate
	key  *ecdsa.PrivateKey

	units []string // organizational units (OU) for the subject of issued certificates; set by CA.Within
}

// NewCA creates a cluster's CA. Keys are ECDSA P-256.
func NewCA(clusterID string, now time.Time) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "pki.ca", clusterID)
	}
	tpl := &x509.Certificate{
		SerialNumber: serial(), Subject: pkix.Name{CommonName: "Muster cluster " + clusterID},
		NotBefore: now.Add(-clockSlack), NotAfter: now.Add(CALife),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, tpl, tpl, key.Public(), key)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "pki.ca", clusterID)
	}
	cert, err := x509.ParseCertificate(der)
	return &CA{Cert: cert, key: key}, fault.Wrap(err, fault.Internal, "pki.ca", clusterID)
}

// PEM returns the CA certificate in PEM format, as stored in the cluster.init log entry.
func (ca *CA) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Cert.Raw})
}

// OpenCA loads a CA from its certificate (PEM) and its encrypted key.
func OpenCA(certPEM, sealedKey []byte, clusterKey Secret) (*CA, error) {
	block, _ := pem.Decode(certPEM)
	if block == nil {
		return nil, fault.New(fault.Internal, "pki.ca", "certificate", "the certificate of the cluster's internal CA is not valid PEM, so the CA cannot be loaded")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "pki.ca", "certificate")
	}
	der, err := Open(clusterKey, sealedKey, sealLabel)
	if err != nil {
		return nil, err
	}
	key, err := x509.ParseECPrivateKey(der)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "pki.ca", "key")
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return nil, fault.New(fault.Internal, "pki.ca", "", "the CA's key does not match its certificate")
	}
	return &CA{Cert: cert, key: key}, nil
}

// sealLabel is the AES-GCM associated data for encrypting the CA's key. Every encrypted secret uses its own name for
// this.
const sealLabel = SecretCAKey

// Names of the secrets created when a cluster is bootstrapped (log.SecretPut).
const (
	SecretCAKey    = "cluster.ca-key" // the CA's private key, encrypted with the cluster key
	SecretFakeSalt = "auth.fake-salt" // 32 random bytes, stored unencrypted, from which fake login salts for unknown users are derived
)

// SealedKey returns the CA's private key encrypted with the cluster key, for storage in a SecretPut log entry.
func (ca *CA) SealedKey(clusterKey Secret) ([]byte, error) {
	der, err := x509.MarshalECPrivateKey(ca.key)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "pki.seal", "")
	}
	return Seal(clusterKey, der, sealLabel)
}

// Fingerprint returns the SHA-256 of a certificate, as used in join tokens.
func Fingerprint(cert *x509.Certificate) [32]byte { return sha256.Sum256(cert.Raw) }

// NodeURI is the SAN URI that names a node of a cluster.
func NodeURI(clusterID string, node uint32) *url.URL {
	return &url.URL{Scheme: "muster", Host: clusterID, Path: "/node/" + strconv.FormatUint(uint64(node), 10)}
}

// NodeOf returns the cluster and node that a certificate names.
func NodeOf(cert *x509.Certificate) (clusterID string, node uint32, err error) {
	for _, u := range cert.URIs {
		rest, ok := strings.CutPrefix(u.Path, "/node/")
		if u.Scheme != "muster" || !ok {
			continue
		}
		n, err := strconv.ParseUint(rest, 10, 32)
		if err == nil && n > 0 && u.Host != "" {
			return u.Host, uint32(n), nil
		}
	}
	return "", 0, fault.New(fault.Unauthorized, "pki.node", "", "the certificate is not that of a Muster node")
}

// NewNodeKey generates a node's private key.
func NewNodeKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return key, fault.Wrap(err, fault.Internal, "pki.key", "")
}

// Request returns a certificate request (DER) for a node's key.
func Request(key crypto.Signer, name string) ([]byte, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: name}}, key)
	return der, fault.Wrap(err, fault.Internal, "pki.request", name)
}

// MaxRequest is the largest certificate request that Sign reads, in bytes.
const MaxRequest = 8 << 10

// Sign issues a node certificate (DER) for the public key in a certificate request. The request's other fields are
// ignored: the caller supplies cluster, node ID and name.
func (ca *CA) Sign(request []byte, clusterID string, node uint32, name string, now time.Time) ([]byte, error) {
	if len(request) > MaxRequest {
		return nil, fault.New(fault.TooLarge, "pki.sign", name, "the certificate request is too large; check that both nodes run compatible releases")
	}
	csr, err := x509.ParseCertificateRequest(request)
	if err == nil && slices.Contains([]x509.SignatureAlgorithm{x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1}, csr.SignatureAlgorithm) {
		if err := fips.Refuse("this certificate request", "SHA-1", "sign it with SHA-256"); err != nil {
			return nil, err
		}
	}
	if err == nil {
		err = csr.CheckSignature()
	}
	if err != nil {
		return nil, &fault.Error{Code: fault.BadRequest, Op: "pki.sign", Subject: name, Text: "the certificate request is malformed", Err: err}
	}
	if key, ok := csr.PublicKey.(*ecdsa.PublicKey); !ok || key.Curve != elliptic.P256() {
		return nil, fault.New(fault.BadRequest, "pki.sign", name, "node keys must be ECDSA P-256")
	}
	tpl := &x509.Certificate{
		SerialNumber: serial(), Subject: pkix.Name{CommonName: name, OrganizationalUnit: ca.units},
		NotBefore: ca.Cert.NotBefore, NotAfter: now.Add(NodeLife), // valid at once, also if now is ahead
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		URIs:        []*url.URL{NodeURI(clusterID, node)},
	}
	der, err := x509.CreateCertificate(rand.Reader, tpl, ca.Cert, csr.PublicKey, ca.key)
	return der, fault.Wrap(err, fault.Internal, "pki.sign", name)
}

func serial() *big.Int { return new(big.Int).SetBytes(NewSecret(16)) }

// NeedsRenewal reports whether less than a third of NodeLife is left. A renewal thus never shortens the validity.
func NeedsRenewal(cert *x509.Certificate, now time.Time) bool {
	return now.After(cert.NotAfter.Add(-NodeLife / 3))
}
