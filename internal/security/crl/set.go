package crl

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// RevokedError reports a revoked certificate.
type RevokedError struct {
	Certificate *x509.Certificate // the peer's own, or that of a CA above it
	At          time.Time
}

// Error implements error.
func (e *RevokedError) Error() string { return e.Cause() + "; the peer needs a new certificate" }

// Cause says which certificate was revoked, by whom and when.
func (e *RevokedError) Cause() string {
	c := e.Certificate
	return fmt.Sprintf("the certificate %.200q (serial %X) was revoked by %.200q on %s", c.Subject, c.SerialNumber, c.Issuer, e.At.UTC().Format(time.DateOnly))
}

// Set is an immutable collection of CRLs. A nil Set revokes nothing.
type Set struct {
	lists []*List
	cas   []*RevokedError // the configured CAs that are revoked
}

// NewSet returns a set of lists. cas are the configured CAs: if one is revoked, so is everything that it issued, even if a
// peer leaves it out of its chain.
func NewSet(lists []*List, cas []*x509.Certificate) *Set {
	s := &Set{lists: lists}
	for valid := slices.Clone(cas); ; {
		var found []*RevokedError
		valid = slices.DeleteFunc(valid, func(ca *x509.Certificate) bool {
			why := s.lookUp(ca)
			if why != nil {
				found = append(found, &RevokedError{ca, why.At})
			}
			return why != nil
		})
		// A CA that was certified again with the same key stays valid.
		found = slices.DeleteFunc(found, func(e *RevokedError) bool {
			return slices.ContainsFunc(valid, func(ca *x509.Certificate) bool { return sameCA(ca, e.Certificate) })
		})
		if len(found) == 0 {
			return s
		}
		s.cas = append(s.cas, found...)
	}
}

// Check returns a *RevokedError if a certificate of the chain is revoked. It does not matter whether the chain is trusted.
func (s *Set) Check(chain []*x509.Certificate) error {
	if s == nil {
		return nil
	}
	for _, c := range chain {
		if why := s.lookUp(c); why != nil {
			return why
		}
	}
	return nil
}

func (s *Set) lookUp(c *x509.Certificate) *RevokedError {
	serial := c.SerialNumber.Text(16)
	for _, l := range s.lists {
		entry, listed := l.serials[serial]
		released := entry.hold && slices.ContainsFunc(s.lists, func(later *List) bool { return later.releases(l, serial) })
		if listed && !released && issued(l.Issuer, c) {
			return &RevokedError{c, entry.at}
		}
	}
	for _, ca := range s.cas {
		if issued(ca.Certificate, c) {
			return ca
		}
	}
	return nil
}

// issued reports whether ca issued c. The name decides if the signature cannot be checked, as with SHA-1: such a
// certificate may still be pinned, or accepted with dialback.
func issued(ca, c *x509.Certificate) bool {
	if !bytes.Equal(ca.RawSubject, c.RawIssuer) {
		return false
	}
	err := c.CheckSignatureFrom(ca)
	_, insecure := errors.AsType[x509.InsecureAlgorithmError](err)
	_, constrained := errors.AsType[x509.ConstraintViolationError](err)
	return err == nil || insecure || constrained
}
