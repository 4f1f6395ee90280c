package sip

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"

	"muster/edges/sip/stack"
	"muster/fsm/config"
	"muster/internal/security/certs"
)

var (
	setAuthorities = config.Certificates("sip.authorities",
		"CA or server certificates (PEM) for authenticating SIP trunk peers and presence gateways, in addition to the system's CAs. tls.trusted_cas does not apply. Empty: only the system's CAs.").AdmitsPeers()
)

// peers are the connections over TLS, with the certificate of those that have proved one. The library tells
// connections apart by the other end's address alone: a second one from the same address is turned away.
type peers struct {
	mu  sync.Mutex
	all map[netip.AddrPort]tlsPeer
}

// tlsPeer is a TLS connection.
type tlsPeer struct {
	conn   net.Conn
	leaf   *x509.Certificate   // nil: it presented none
	chain  []*x509.Certificate // as presented, starting with leaf
	anchor string              // the trust anchor that verified leaf; see anchorOf
	mutual bool                // it arrived at the mutual TLS listener
}

// systemAnchor stands for every CA of the system trust store.
const systemAnchor = "system"

// anchorOf identifies a CA by its public key, which stays the same when its certificate is renewed.
func anchorOf(ca *x509.Certificate) string {
	sum := sha256.Sum256(ca.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:12])
}

// anchorSet is sip.authorities, parsed.
type anchorSet struct {
	text string
	all  map[string]bool
}

// trusts reports whether a trust anchor is still trusted.
func (s *service) trusts(anchor string) bool {
	set, text := s.anchors.Load(), s.Live.String(setAuthorities)
	if set == nil || set.text != text {
		set = &anchorSet{text, map[string]bool{systemAnchor: true}}
		for _, ca := range certs.Trusted(text) {
			set.all[anchorOf(ca)] = true
		}
		s.anchors.Store(set)
	}
	return set.all[anchor]
}

// Enter notes a connection; false if there is one from that address.
func (p *peers) Enter(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, taken := p.all[stack.RemoteOf(c)]; taken {
		return false
	}
	p.all[stack.RemoteOf(c)] = tlsPeer{conn: c}
	return true
}

// Leave removes a connection.
func (p *peers) Leave(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.all, stack.RemoteOf(c))
}

// at returns the connection from an address; the zero tlsPeer if there is none.
func (p *peers) at(address netip.AddrPort) tlsPeer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all[address]
}

// untrusted returns the connections whose certificate was verified by a CA that is no longer trusted.
func (p *peers) untrusted(trusts func(anchor string) bool) (all []net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.all { // order: independent
		if one.leaf != nil && !trusts(one.anchor) {
			all = append(all, one.conn)
		}
	}
	return all
}

// note keeps the certificate of a connection that is open.
func (p *peers) note(at netip.AddrPort, chain []*x509.Certificate, anchor string, mutual bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known, open := p.all[at]; open {
		p.all[at] = tlsPeer{known.conn, chain[0], chain, anchor, mutual}
	}
}

// mutualTLS is for those who prove who they are by a certificate.
func (s *service) mutualTLS() *tls.Config {
	conf := &tls.Config{GetCertificate: s.Certs.GetCertificate, ClientAuth: tls.RequireAnyClientCert}
	conf.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		at := stack.RemoteOf(hello.Conn)
		own := conf.Clone()
		own.GetConfigForClient = nil
		own.VerifyConnection = func(state tls.ConnectionState) error {
			anchor, err := judge(s.Live, state.PeerCertificates)
			if err != nil {
				s.Logger.Warn("sip_certificate_refused", "from", at, "error", err)
				return err
			}
			s.peers.note(at, state.PeerCertificates, anchor, true)
			return nil
		}
		return own, nil
	}
	return conf
}

// isFor reports whether a certificate has the dialed name, which may be an IP address, or the name of a trunk.
func isFor(leaf *x509.Certificate, name string, trunks []string) bool {
	return stack.HasName(leaf, name) || stack.HasName(leaf, trunks...)
}

// verifyDialed authenticates a TLS connection that this node opens, and records its certificate.
func (s *service) verifyDialed(name string, at netip.AddrPort, chain []*x509.Certificate) error {
	anchor, err := verifyGateway(s.Live, chain, name)
	if err == nil {
		s.peers.note(at, chain, anchor, false)
	}
	return err
}

// verifyGateway checks the certificate of a peer that this node connected to by name.
func verifyGateway(live *config.Live, chain []*x509.Certificate, name string) (anchor string, err error) {
	if anchor, err = judge(live, chain); err != nil {
		return "", err
	}
	if leaf := chain[0]; !isFor(leaf, name, strings.Fields(live.String(stack.SetTrunkNames))) {
		return "", fmt.Errorf("its certificate is for %s %v, not for %s: add one of its names to sip.trunk_names", leaf.Subject.CommonName, leaf.DNSNames, name)
	}
	return anchor, nil
}

// judge says whether a certificate is from somebody who is trusted. What it was made for does not matter: call managers have
// one for all. anchor is the CA of sip.authorities that verified it, or systemAnchor.
func judge(live *config.Live, chain []*x509.Certificate) (anchor string, err error) {
	if len(chain) == 0 {
		return "", errors.New("there is no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	options := x509.VerifyOptions{Roots: cmp.Or(live.Pool(setAuthorities), x509.NewCertPool()), Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	paths, err := chain[0].Verify(options)
	if err == nil {
		return anchorOf(paths[0][len(paths[0])-1]), nil
	}
	if roots, none := x509.SystemCertPool(); none == nil {
		options.Roots = roots
		_, err = chain[0].Verify(options)
	}
	return systemAnchor, err
}
