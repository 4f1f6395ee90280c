// Package peerlink is the transport between peer clusters: the peering CA, node
// certificates, mutual TLS, invitation tokens and framing.
//
// Callers: feature/peering, and cmd/internal/node, which gives it the cluster port.
//
// Invariants: the peering CA is not the CA of the cluster's nodes, so no certificate
// of this package opens Raft or node RPCs. The first CA's key is derived from the cluster key: all
// nodes have it, and it survives a restore. A cluster is identified by that key. After a rotation,
// a certificate is signed by the current CA as well; see Chain.
package peerlink

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"net/url"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/security/tlspolicy"
)

// ALPN selects peering on the cluster port.
const ALPN = "muster-peer/1"

// A node issues its own certificate, and renews it when half of its lifetime has passed.
const (
	CertificateLifetime = 30 * 24 * time.Hour
	clockSkew           = 24 * time.Hour // certificates are backdated by this much
	keyLabel            = "muster peering CA"
	nodeFormat          = "%d/%d" // generation and node ID, in the certificate's URI
)

// Fingerprint is the SHA-256 of a peering CA's public key.
type Fingerprint [sha256.Size]byte

// ID returns the cluster's peer ID. It is a key for lookups; authentication compares whole fingerprints.
func (f Fingerprint) ID() string { return hex.EncodeToString(f[:8]) }

// Subject is what a certificate proves.
type Subject struct {
	CA         Fingerprint                 // the cluster's first CA
	Chain      Chain                       // ends with the CA that issued the certificate
	Key        [ed25519.PublicKeySize]byte // the same in all certificates of one process
	Generation int64                       // Unix time of the cluster's latest restore; 0 if there was none
	Node       uint32
}

// Identity issues one node's certificates. It is safe for concurrent use.
type Identity struct {
	key     ed25519.PrivateKey // of the first CA
	nodeKey ed25519.PrivateKey
	now     func() time.Time

	mu      sync.Mutex
	subject Subject
	cert    *tls.Certificate
}

// NewIdentity derives the peering CA from the cluster key.
func NewIdentity(clusterKey []byte, now func() time.Time) (*Identity, error) {
	seed, err := hkdf.Key(sha256.New, clusterKey, nil, keyLabel, ed25519.SeedSize)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "peer.identity", "")
	}
	_, nodeKey, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "peer.identity", "")
	}
	return &Identity{key: ed25519.NewKeyFromSeed(seed), nodeKey: nodeKey, now: now}, nil
}

// Fingerprint identifies the cluster by its first peering CA.
func (id *Identity) Fingerprint() Fingerprint {
	return sha256.Sum256(id.key.Public().(ed25519.PublicKey))
}

func (id *Identity) certificate(issuer Issuer, generation int64, node uint32) (*tls.Certificate, error) {
	id.mu.Lock()
	defer id.mu.Unlock()
	now, subject := id.now(), Subject{Chain: Chain(issuer.Chain), Generation: generation, Node: node}
	if c := id.cert; c != nil && id.subject == subject && now.After(c.Leaf.NotBefore.Add(clockSkew/2)) && c.Leaf.NotAfter.Sub(now) > CertificateLifetime/2 {
		return c, nil
	}
	c, err := id.issue(issuer, subject, now)
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "peer.certificate", "")
	}
	id.subject, id.cert = subject, c
	return c, nil
}

func (id *Identity) issue(issuer Issuer, s Subject, now time.Time) (*tls.Certificate, error) {
	public := id.nodeKey.Public().(ed25519.PublicKey)
	copy(s.Key[:], public)
	from, until := now.Add(-clockSkew), now.Add(CertificateLifetime)
	ca := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Muster peering CA " + id.Fingerprint().ID()}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	caDER, err := x509.CreateCertificate(rand.Reader, ca, ca, id.key.Public(), id.key)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: pkix.Name{CommonName: fmt.Sprint("node ", s.Node)}, NotBefore: from, NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		URIs: []*url.URL{{Scheme: "muster-peer", Opaque: fmt.Sprintf(nodeFormat, s.Generation, s.Node)}}, ExtraExtensions: issuer.extensions(s),
	}, ca, public, id.key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der, caDER}, PrivateKey: id.nodeKey, Leaf: leaf}, err
}

// ServerConfig requires a client certificate but does not check it. Call Verify after the handshake,
// so that a refusal can state its reason.
func (id *Identity) ServerConfig(issuer Issuer, generation int64, node uint32) (*tls.Config, error) {
	cert, err := id.certificate(issuer, generation, node)
	if err != nil {
		return nil, err
	}
	return tlspolicy.Cluster(&tls.Config{NextProtos: []string{ALPN}, Certificates: []tls.Certificate{*cert},
		ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true}), nil
}

// ClientConfig completes a handshake only with a server whose verified subject passes accept.
func (id *Identity) ClientConfig(issuer Issuer, generation int64, node uint32, accept func(Subject) error) (*tls.Config, error) {
	cert, err := id.certificate(issuer, generation, node)
	if err != nil {
		return nil, err
	}
	return tlspolicy.Cluster(&tls.Config{NextProtos: []string{ALPN}, Certificates: []tls.Certificate{*cert},
		InsecureSkipVerify: true, // VerifyConnection checks the pinned CA instead of a host name
		VerifyConnection: func(st tls.ConnectionState) error {
			s, err := id.Verify(st)
			if err != nil {
				return err
			}
			return accept(s)
		}}), nil
}

// Verify checks the other side's certificate against the CA that it presents. The caller decides whether to trust that CA.
func (id *Identity) Verify(st tls.ConnectionState) (s Subject, err error) {
	refuse := func(text string) (Subject, error) {
		return Subject{}, fault.New(fault.Unauthorized, "peer.verify", "", text)
	}
	const foreign = "the certificate is not a Muster peering certificate"
	if len(st.PeerCertificates) != 2 {
		return refuse(foreign)
	}
	leaf, ca := st.PeerCertificates[0], st.PeerCertificates[1]
	key, ok := ca.PublicKey.(ed25519.PublicKey)
	nodeKey, isEd25519 := leaf.PublicKey.(ed25519.PublicKey)
	if !ok || !isEd25519 || leaf.CheckSignatureFrom(ca) != nil || len(leaf.URIs) != 1 {
		return refuse(foreign)
	}
	if _, err := fmt.Sscanf(leaf.URIs[0].Opaque, nodeFormat, &s.Generation, &s.Node); err != nil {
		return refuse(foreign)
	}
	switch now := id.now(); {
	case now.After(leaf.NotAfter):
		return refuse("the peering certificate expired on " + leaf.NotAfter.UTC().Format(time.DateOnly) + "; check the clocks of both nodes")
	case now.Before(leaf.NotBefore):
		return refuse("the peering certificate is not valid before " + leaf.NotBefore.UTC().Format(time.DateOnly) + "; check the clocks of both nodes")
	}
	s.CA = sha256.Sum256(key)
	copy(s.Key[:], nodeKey)
	if s.Chain, ok = provenChain(leaf, s); !ok {
		return refuse("the certificate was not issued by the peering CA that it names")
	}
	return s, nil
}
