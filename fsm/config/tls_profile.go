package config

import "muster/internal/security/tlspolicy"

var tlsProfile = Enum("tls.profile", string(tlspolicy.Compatible), []string{string(tlspolicy.Compatible), string(tlspolicy.Modern), string(tlspolicy.FIPS)}, Cluster,
	"TLS versions and cipher suites of all listeners and outbound connections. compatible: TLS 1.2 or later with AES-GCM or ChaCha20. modern: TLS 1.3 only. "+
		"fips: TLS 1.2 or later with AES-GCM and NIST curves. Applies to new connections; `muster status tls` lists the peers that a profile would lock out.")

// TLS returns the node's TLS policy, which follows the stored value of tls.profile.
func (l *Live) TLS() *tlspolicy.Policy { return l.tls }

func (l *Live) tlsProfile() tlspolicy.Profile { return tlspolicy.Profile(l.String(tlsProfile)) }
