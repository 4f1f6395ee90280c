package certs

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"
)

// ForClients reports whether a certificate's extended key usage allows client authentication.
func ForClients(c *x509.Certificate) bool { return allows(c, x509.ExtKeyUsageClientAuth) }

// ClientOnly reports whether a certificate allows client authentication, and no server authentication.
func ClientOnly(c *x509.Certificate) bool {
	return ForClients(c) && !allows(c, x509.ExtKeyUsageServerAuth)
}

func allows(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	unrestricted := len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0
	return unrestricted || slices.Contains(c.ExtKeyUsage, usage) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// ClientSubstitutes returns the folder's valid certificates that can replace a server certificate as client
// certificate. Another domain's server certificate cannot: peers know the node by its names.
func (s *Set) ClientSubstitutes(server *x509.Certificate) (all []*tls.Certificate) {
	now := time.Now()
	for _, one := range *s.others.Load() {
		c := one.Certificate()
		if !ForClients(c.Leaf) || now.Before(c.Leaf.NotBefore) || now.After(c.Leaf.NotAfter) {
			continue
		}

		sameNames := len(server.DNSNames) > 0 && len(Missing(c.Leaf, server.DNSNames)) == 0
		if sameNames || ClientOnly(c.Leaf) {
			all = append(all, c)
		}
	}
	return all
}

// canServe reports whether a listener can present a certificate for a domain.
func canServe(c *x509.Certificate, domain string) bool {
	return c.VerifyHostname(domain) == nil && !ClientOnly(c)
}
