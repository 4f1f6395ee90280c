package certs

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

// Recognise returns how another system's server is recognised: by one of the certificates that were named itself, whatever
// names stand in it, since many servers inside companies sign their own; else by an authority, the named ones or, without any,
// those of the system. setting is where they are named.
func Recognise(host, certificates, setting string) *tls.Config {
	named, roots := Trusted(certificates), Pool(certificates)
	if includesSystemCAs(certificates) { // a shared store: one system's certificate must not pass for another's
		named = nil
	}
	return &tls.Config{
		ServerName:         host,
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection:   func(s tls.ConnectionState) error { return recognise(s, host, named, roots, setting) },
	}
}

func recognise(s tls.ConnectionState, host string, named []*x509.Certificate, roots *x509.CertPool, setting string) error {
	leaf, now := s.PeerCertificates[0], time.Now()
	if now.After(leaf.NotAfter) {
		return fmt.Errorf("its certificate expired on %s: renew it on that server", leaf.NotAfter.Format(time.DateOnly))
	}
	for _, c := range named {
		if bytes.Equal(c.Raw, leaf.Raw) {
			return nil
		}
	}
	between := x509.NewCertPool()
	for _, c := range s.PeerCertificates[1:] {
		between.AddCert(c)
	}
	if _, err := leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots, Intermediates: between, CurrentTime: now}); err != nil {
		return fmt.Errorf("its certificate is not trusted (%w): to trust it, add it to the setting %s after verifying that its SHA-256 fingerprint is %X", err, setting, sha256.Sum256(leaf.Raw))
	}
	return nil
}
