package certs

import (
	"crypto/x509"
	"slices"
	"time"
)

// temporaryIssuer and the first DNS name form the issuer of a temporary certificate, in every release.
const temporaryIssuer = "Muster "

// NewTemporary generates the certificate with which a node starts if muster setup is given none.
func NewTemporary(now time.Time, names []string) (chainPEM, keyPEM []byte, err error) {
	ca, err := NewCA(temporaryIssuer+names[0], now)
	if err != nil {
		return nil, nil, err
	}
	chainPEM, keyPEM, err = ca.Issue(now, names...)
	return append(chainPEM, ca.PEM()...), keyPEM, err
}

// IsTemporary reports whether a certificate is from NewTemporary. It never takes precedence over an installed one.
func IsTemporary(leaf *x509.Certificate) bool {
	return slices.Contains(leaf.DNSNames, "localhost") && leaf.Issuer.CommonName == temporaryIssuer+leaf.DNSNames[0]
}

// temporary does not read the key, which an administrator may have deleted as unused.
func (f Files) temporary() bool {
	file, err := f.open(f.Cert)
	return err == nil && len(file.certs) > 0 && IsTemporary(file.certs[0])
}
