// Package crl reads certificate revocation lists (RFC 5280 section 5) and looks up certificates in them.
//
// Callers: feature/operations/tlssecurity loads the lists, and package tlspolicy checks each peer against them.
// Invariant: a List was signed by a CA that the caller supplied.
package crl

//lint:file-ignore SA1019 x509.ParseRevocationList rejects version 1, which openssl ca writes unless it has a crlnumber file.

import (
	"bytes"
	"crypto/fips140"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

var (
	oidNumber            = asn1.ObjectIdentifier{2, 5, 29, 20}
	oidDeltaIndicator    = asn1.ObjectIdentifier{2, 5, 29, 27}
	oidDistributionPoint = asn1.ObjectIdentifier{2, 5, 29, 28}
	oidCertificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}
	oidsSHA1             = []asn1.ObjectIdentifier{{1, 2, 840, 113549, 1, 1, 5}, {1, 3, 14, 3, 2, 29}, {1, 2, 840, 10045, 4, 1}}
)

// List is a verified CRL.
type List struct {
	Issuer     *x509.Certificate
	ThisUpdate time.Time
	NextUpdate time.Time // zero if the CRL has none

	number  *big.Int             // nil if the CRL has none
	serials map[string]time.Time // the time of revocation, by hexadecimal serial number
}

// Len returns the number of revoked certificates.
func (l *List) Len() int { return len(l.serials) }

// Stale reports whether the CA should have issued a newer CRL by now.
func (l *List) Stale(now time.Time) bool { return !l.NextUpdate.IsZero() && now.After(l.NextUpdate) }

// SameIssuer reports whether the same CA issued both lists.
func (l *List) SameIssuer(other *List) bool { return sameCA(l.Issuer, other.Issuer) }

// Precedes reports whether other is a later CRL of the same CA.
func (l *List) Precedes(other *List) bool {
	if !l.SameIssuer(other) {
		return false
	}
	if l.ThisUpdate.Equal(other.ThisUpdate) && l.number != nil && other.number != nil {
		return l.number.Cmp(other.number) < 0
	}
	return l.ThisUpdate.Before(other.ThisUpdate)
}

func sameCA(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubject, b.RawSubject) && bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// Parse reads one CRL in DER, or several in PEM, and verifies that one of the CAs signed each. Its errors quote nothing
// from data that is not a CRL.
func Parse(data []byte, cas []*x509.Certificate) (all []*List, err error) {
	const begin = "-----BEGIN X509 CRL-----"
	encoded := [][]byte{data}
	if parts := bytes.Split(data, []byte(begin)); len(parts) > 1 {
		encoded = nil
		for _, part := range parts[1:] {
			block, _ := pem.Decode(append([]byte(begin), part...))
			if block == nil || block.Type != "X509 CRL" {
				return nil, errors.New("it contains a damaged or incomplete PEM block")
			}
			encoded = append(encoded, block.Bytes)
		}
	}
	for _, der := range encoded {
		l, err := parse(der, cas)
		if err != nil {
			return nil, err
		}
		all = append(all, l)
	}
	return all, nil
}

func parse(der []byte, cas []*x509.Certificate) (*List, error) {
	raw, err := x509.ParseDERCRL(der)
	if err != nil {
		return nil, errors.New("it is not a CRL in PEM or DER format")
	}
	body := &raw.TBSCertList
	l := &List{ThisUpdate: body.ThisUpdate, NextUpdate: body.NextUpdate, serials: map[string]time.Time{}}
	if l.Issuer, err = signer(raw, cas); err != nil {
		return nil, err
	}
	for _, e := range body.Extensions {
		switch {
		case e.Id.Equal(oidNumber):
			_, _ = asn1.Unmarshal(e.Value, &l.number) // without it, ThisUpdate alone orders the lists
		case e.Id.Equal(oidDeltaIndicator):
			return nil, errors.New("it is a delta CRL, which is not supported; use the CA's base CRL")
		case e.Critical && !e.Id.Equal(oidDistributionPoint):
			return nil, fmt.Errorf("it has the unsupported critical extension %s", e.Id)
		}
	}
	for _, entry := range body.RevokedCertificates {
		if slices.ContainsFunc(entry.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(oidCertificateIssuer) }) {
			return nil, errors.New("it is an indirect CRL, which is not supported; use the CRL of each issuing CA")
		}
		l.serials[entry.SerialNumber.Text(16)] = entry.RevocationTime
	}
	return l, nil
}

// signer returns the CA that signed a CRL.
func signer(raw *pkix.CertificateList, cas []*x509.Certificate) (*x509.Certificate, error) {
	if fips140.Enabled() && slices.ContainsFunc(oidsSHA1, raw.SignatureAlgorithm.Algorithm.Equal) {
		return nil, errors.New("it is signed with SHA-1, which FIPS mode forbids")
	}
	name := raw.TBSCertList.Issuer.String()
	problem := fmt.Errorf("its issuer %.200q is in no CA setting; add the issuer's certificate to tls.crl_issuers", name)
	for _, ca := range cas {
		var subject pkix.RDNSequence
		if _, err := asn1.Unmarshal(ca.RawSubject, &subject); err != nil || subject.String() != name {
			continue
		}
		err := ca.CheckCRLSignature(raw)
		if err == nil {
			return ca, nil
		}
		problem = fmt.Errorf("its signature does not match the certificate of %.200q (%w); if the CA has a new key, add its certificate to tls.crl_issuers", name, err)
	}
	return nil, problem
}
