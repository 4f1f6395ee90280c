// Package tlspolicy applies a node's TLS profile and certificate revocation lists (CRLs) to all its TLS connections.
//
// Callers: whatever listens or connects with TLS gets the node's Policy from config.Live.TLS or outside.Hub.TLS. A listener
// passes a base configuration with its certificates, and no versions, suites or groups. A client passes a Link, and never
// builds a configuration. HTTP clients use outside.Hub.Transport, which adds the proxy. internal/tidy enforces this.
//
// Invariants: each handshake, including a resumed one, uses the profile and the CRLs of that moment. A connection whose
// peer certificate is revoked later is closed. A change of the profile closes no connection that is in use.
package tlspolicy

import (
	"crypto/fips140"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"muster/internal/security/crl"
)

// Policy is the TLS policy of one node. It is safe for concurrent use. A nil Policy has the default profile and no CRLs.
type Policy struct {
	profile      func() Profile
	orTrustStore func(cas string) string

	revoked atomic.Pointer[crl.Set]
	open    connections
	limited limitedPeers
}

// New returns a policy that calls both functions for each handshake. orTrustStore replaces empty CAs with the trust
// store; it is nil if there is none.
func New(profile func() Profile, orTrustStore func(cas string) string) *Policy {
	return &Policy{profile: profile, orTrustStore: orTrustStore}
}

// Profile returns the profile in force. In Go's FIPS 140-3 mode that is never Compatible.
func (p *Policy) Profile() Profile {
	profile := Compatible
	if p != nil {
		profile = p.profile()
	}
	if profile == Compatible && fips140.Enabled() {
		return FIPS
	}
	return profile
}

// Server returns the configuration of a listener, which follows later changes of the policy. service names the listener
// in reports. base.GetConfigForClient may choose another base.
func (p *Policy) Server(service string, base *tls.Config) *tls.Config {
	outer := base.Clone()
	outer.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		chosen := base
		if base.GetConfigForClient != nil {
			if other, err := base.GetConfigForClient(hello); err != nil {
				return nil, err
			} else if other != nil {
				chosen = other
			}
		}
		// The configuration lives as long as the connection, so it must not refer to hello.
		profile, raw := p.Profile(), hello.Conn
		offer := usableOffer(hello, chosen)
		fails := slices.DeleteFunc([]Profile{Compatible, Modern, FIPS}, func(other Profile) bool { return other.admits(offer) })
		if !offersEMS(hello) {
			fails = append(fails, FIPSMode)
		}
		refusedEMS := requiresEMS() && !offersEMS(hello) // crypto/tls checks that after VerifyConnection

		c := p.derive(profile, chosen, raw, func(s tls.ConnectionState) {
			p.noteClient(raw, LimitedPeer{Service: service, Uses: describe(s), Fails: fails, Refused: refusedEMS})
		})
		if profile == FIPS && selectsChaCha(hello) {
			c.MaxVersion = tls.VersionTLS12 // where the suites can be configured
		}
		if slices.Contains(fails, profile) { // crypto/tls sends the alert
			p.noteClient(raw, LimitedPeer{Service: service, Uses: tls.VersionName(newestVersion(hello)), Fails: fails, Refused: true})
		}
		return c, nil
	}
	return outer
}

// HTTPS is Server for an http.Server, which cannot add its ALPN protocols to a configuration that is chosen per client.
func (p *Policy) HTTPS(service string, base *tls.Config) *tls.Config {
	base = base.Clone()
	base.NextProtos = []string{"h2", "http/1.1"}
	return p.Server(service, base)
}

// derive returns the configuration for one handshake. accepted is called if the peer passes all checks.
func (p *Policy) derive(profile Profile, base *tls.Config, raw net.Conn, accepted func(tls.ConnectionState)) *tls.Config {
	c := base.Clone()
	c.GetConfigForClient = nil
	profile.restrict(c)
	verify := c.VerifyConnection
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if !profile.allows(s) {
			return fmt.Errorf("the handshake selected %s, which tls.profile %s forbids; make the peer prefer AES-GCM, or run Muster in FIPS mode", tls.CipherSuiteName(s.CipherSuite), profile)
		}
		if err := watch(p, c, raw, s.PeerCertificates); err != nil { // a tls.Conn keeps its configuration alive
			return err
		}
		if verify != nil {
			if err := verify(s); err != nil {
				return err
			}
		}
		accepted(s)
		return nil
	}
	return c
}

// Failed takes the error of an outbound connection to a host and port. If the policy may have caused it, the result
// says so.
func (p *Policy) Failed(address string, err error) error {
	switch {
	case err == nil:
		return nil
	case isMissingEMS(err):
		p.noteServerWithoutEMS(address)
		return fmt.Errorf("%w (enable that extension or TLS 1.3 on the server)", err)
	case isMismatch(err):
		return p.nameProfile(err)
	}
	return err
}

func (p *Policy) nameProfile(err error) error {
	profile := p.Profile()
	return fmt.Errorf("%w (tls.profile is %s, so the server must support %s)", err, profile, profile.Requires())
}

// isMismatch reports whether the two sides found no common parameters. crypto/tls has no types for these errors, and
// some libraries pass on only their text.
func isMismatch(err error) bool {
	if _, revoked := errors.AsType[*crl.RevokedError](err); revoked {
		return false
	}
	for _, text := range []string{"protocol version not supported", "handshake failure", "insufficient security level", "server selected unsupported", "server chose an unconfigured"} {
		if strings.Contains(err.Error(), "tls: "+text) {
			return true
		}
	}
	return false
}
