package s2s

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/security/certs"
	"muster/internal/security/tlspolicy"
)

// judge says why a certificate does not prove that a server speaks for a domain; nil if it does. What it was issued for
// (servers or clients) does not matter: authorities make none for clients any more, and one server is the other's client.
func (s *Server) judge(chain []*x509.Certificate, domain string) error {
	return s.judgeWith(s.n.Live, chain, domain)
}

func (s *Server) judgeWith(live *config.Live, chain []*x509.Certificate, domain string) error {
	refuse := func(text string, cause error) error {
		return &fault.Error{Code: fault.Unauthorized, Op: "server.trust", Subject: domain, Text: text, Err: cause}
	}
	if len(chain) == 0 {
		return refuse("it has no certificate", nil)
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	for _, ca := range certs.Trusted(live.String(setAuthorities)) {
		roots.AddCert(ca)
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	leaf := chain[0]
	if _, err = leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		var invalid x509.CertificateInvalidError
		var unknown x509.UnknownAuthorityError
		switch {
		case errors.As(err, &invalid) && invalid.Reason == x509.Expired && time.Now().After(leaf.NotAfter):
			return refuse("its certificate expired on "+leaf.NotAfter.UTC().Format(time.DateOnly), err)
		case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
			return refuse("its certificate is valid only from "+leaf.NotBefore.UTC().Format(time.DateOnly)+" on", err)
		case errors.As(err, &unknown):
			return refuse("its certificate is from "+issuer(leaf)+", which is not trusted here (setting federation.authorities)", err)
		}
		return refuse("its certificate is not valid", err)
	}
	if err := leaf.VerifyHostname(jid.ASCIIDomain(domain)); err != nil {
		return refuse(certified(leaf)+" and not for "+domain, err)
	}
	return nil
}

func certified(c *x509.Certificate) string {
	if len(c.DNSNames) == 0 {
		return "its certificate names no domain"
	}
	return "its certificate is for " + strings.Join(c.DNSNames, ", ")
}

func issuer(c *x509.Certificate) string {
	if c.Issuer.CommonName != "" {
		return c.Issuer.CommonName
	}
	return c.Issuer.String()
}

// serverTLS is for streams of others: their certificates are asked for and judged later, when it is known for whom they speak.
// domain is the one of this cluster that the stream is for; "" if it has not said so yet.
func (s *Server) serverTLS(domain string) *tls.Config {
	return &tls.Config{GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if domain == "" {
			domain = h.ServerName
		}
		return s.n.Certs.For(domain), nil
	}, ClientAuth: tls.RequestClientCert, NextProtos: []string{"xmpp-server"}}
}

// clientTLS is for streams to others.
func (s *Server) clientTLS(key pair) tlspolicy.Link {
	return tlspolicy.Link{
		Host:      jid.ASCIIDomain(key.remote),
		Protocols: []string{"xmpp-server"},
		Identity:  s.n.Certs,
		Domain:    key.local,
		Verify:    func([]*x509.Certificate) error { return nil }, // judge decides afterwards, by the settings
	}
}
