// Package testca is a certificate authority for tests of revocation.
//
// Callers: tests only.
package testca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"testing"
	"time"
)

// CA issues certificates and CRLs. Its serial numbers count from 2, so those of two CAs collide.
type CA struct {
	Certificate *x509.Certificate

	tb     testing.TB
	key    *ecdsa.PrivateKey
	serial int64
}

// New returns a root CA.
func New(tb testing.TB, name string) *CA {
	ca := &CA{tb: tb}
	ca.Certificate, ca.key = ca.sign(name, true)
	return ca
}

// Intermediate returns a CA below ca.
func (ca *CA) Intermediate(name string) *CA {
	sub := &CA{tb: ca.tb, serial: 1}
	sub.Certificate, sub.key = ca.sign(name, true)
	return sub
}

// Issue returns a certificate for a DNS name and 127.0.0.1, without its chain. Without usages, it allows all.
func (ca *CA) Issue(name string, usages ...x509.ExtKeyUsage) tls.Certificate {
	leaf, key := ca.sign(name, false, usages...)
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}
}

func (ca *CA) sign(name string, isCA bool, usages ...x509.ExtKeyUsage) (*x509.Certificate, *ecdsa.PrivateKey) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ca.check(err)
	ca.serial++
	template := &x509.Certificate{SerialNumber: big.NewInt(ca.serial), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), IsCA: isCA, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign | x509.KeyUsageCRLSign, ExtKeyUsage: usages}
	if !isCA {
		template.KeyUsage, template.DNSNames, template.IPAddresses = x509.KeyUsageDigitalSignature, []string{name}, []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	parent, signer := ca.Certificate, ca.key
	if parent == nil {
		parent, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	ca.check(err)
	cert, err := x509.ParseCertificate(der)
	ca.check(err)
	return cert, key
}

// CRL returns a CRL in DER that is valid for a day. Each has a higher number than the last.
func (ca *CA) CRL(revoked ...*x509.Certificate) []byte { return ca.CustomCRL(nil, revoked...) }

// CustomCRL is CRL with a template that adjust may change.
func (ca *CA) CustomCRL(adjust func(*x509.RevocationList), revoked ...*x509.Certificate) []byte {
	ca.serial++
	template := &x509.RevocationList{Number: big.NewInt(ca.serial), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(24 * time.Hour)}
	for _, c := range revoked {
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: time.Now()})
	}
	if adjust != nil {
		adjust(template)
	}
	der, err := x509.CreateRevocationList(rand.Reader, template, ca.Certificate, ca.key)
	ca.check(err)
	return der
}

// PEM returns the CA's certificate.
func (ca *CA) PEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate.Raw}))
}

// Pool returns a pool of the CA alone.
func (ca *CA) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(ca.Certificate)
	return pool
}

func (ca *CA) check(err error) {
	if err != nil {
		ca.tb.Fatal(err)
	}
}
