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
	oidReason            = asn1.ObjectIdentifier{2, 5, 29, 21}
	oidDeltaIndicator    = asn1.ObjectIdentifier{2, 5, 29, 27}
	oidDistributionPoint = asn1.ObjectIdentifier{2, 5, 29, 28}
	oidCertificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}
	oidFreshest          = asn1.ObjectIdentifier{2, 5, 29, 46}
	oidsSHA1             = []asn1.ObjectIdentifier{{1, 2, 840, 113549, 1, 1, 5}, {1, 3, 14, 3, 2, 29}, {1, 2, 840, 10045, 4, 1}}
)

// List is a verified CRL.
type List struct {
	Issuer     *x509.Certificate
	ThisUpdate time.Time
	NextUpdate time.Time // zero if the CRL has none

	der      []byte
	number   *big.Int              // nil if the CRL has none
	base     *big.Int              // of a delta CRL: the lowest number of a base CRL that it completes
	scope    []byte                // the issuing distribution point of a partitioned CRL
	hasDelta bool                  // it announces a delta CRL
	serials  map[string]revocation // by hexadecimal serial number
	released map[string]bool       // serial numbers that a delta CRL takes off hold
}

type revocation struct {
	at   time.Time
	hold bool // the CA may release it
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

// PEM encodes lists for Parse.
func PEM(lists []*List) (data []byte) {
	for _, l := range lists {
		data = append(data, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: l.der})...)
	}
	return data
}

func parse(der []byte, cas []*x509.Certificate) (*List, error) {
	raw, err := x509.ParseDERCRL(der)
	if err != nil {
		return nil, errors.New("it is not a CRL in PEM or DER format")
	}
	body := &raw.TBSCertList
	l := &List{der: der, ThisUpdate: body.ThisUpdate, NextUpdate: body.NextUpdate,
		serials: map[string]revocation{}, released: map[string]bool{}}
	if l.Issuer, err = signer(raw, cas); err != nil {
		return nil, err
	}
	for _, e := range body.Extensions {
		switch {
		case e.Id.Equal(oidNumber):
			_, _ = asn1.Unmarshal(e.Value, &l.number) // without it, ThisUpdate alone orders the lists
		case e.Id.Equal(oidDeltaIndicator):
			if _, err := asn1.Unmarshal(e.Value, &l.base); err != nil {
				return nil, errors.New("it is a delta CRL without a readable base CRL number")
			}
		case e.Id.Equal(oidFreshest):
			l.hasDelta = true
		case e.Id.Equal(oidDistributionPoint):
			l.scope = e.Value
		case e.Critical:
			return nil, fmt.Errorf("it has the unsupported critical extension %s", e.Id)
		}
	}
	for _, entry := range body.RevokedCertificates {
		if slices.ContainsFunc(entry.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(oidCertificateIssuer) }) {
			return nil, errors.New("it is an indirect CRL, which is not supported; use the CRL of each issuing CA")
		}

		serial, reason := entry.SerialNumber.Text(16), reasonOf(entry)
		if reason == removeFromCRL && l.IsDelta() {
			l.released[serial] = true
		} else {
			l.serials[serial] = revocation{entry.RevocationTime, reason == certificateHold}
		}
	}
	return l, nil
}

func reasonOf(entry pkix.RevokedCertificate) (reason asn1.Enumerated) {
	for _, e := range entry.Extensions {
		if e.Id.Equal(oidReason) {
			_, _ = asn1.Unmarshal(e.Value, &reason) // unreadable: revoked for good
		}
	}
	return reason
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
