package tlspolicy

import (
	"crypto/fips140"
	"crypto/tls"
	"os"
	"slices"
	"strings"
)

// FIPSMode is in LimitedPeer.Fails for a TLS 1.2 peer without Extended Master Secret (EMS, RFC 7627). It is no value
// of tls.profile: crypto/tls refuses such a peer in FIPS mode, and the profile FIPS alone does not.
const FIPSMode Profile = "fips-mode"

const extensionEMS = 23

func requiresEMS() bool {
	return fips140.Enabled() && !strings.Contains(os.Getenv("GODEBUG"), "fips140ems=0")
}

// offersEMS reports whether a client offers the extension, or TLS 1.3, which has its effect built in.
func offersEMS(hello *tls.ClientHelloInfo) bool {
	return newestVersion(hello) == tls.VersionTLS13 || slices.Contains(hello.Extensions, extensionEMS)
}

// usedEMS is offersEMS for a completed handshake. crypto/tls reveals it only by refusing to export keys.
func usedEMS(s tls.ConnectionState) bool {
	if s.Version == tls.VersionTLS13 || requiresEMS() {
		return true
	}
	_, err := s.ExportKeyingMaterial("EXPERIMENTAL muster", nil, 1)
	return err == nil
}

// isMissingEMS compares the text for the same reason as isMismatch.
func isMissingEMS(err error) bool {
	return strings.Contains(err.Error(), "requires the use of Extended Master Secret")
}

// noteServerWithoutEMS records a server that FIPS mode has refused.
func (p *Policy) noteServerWithoutEMS(address string) {
	if p == nil {
		return
	}
	p.limited.put(peerKey{address: address}, LimitedPeer{
		Address: address,
		Uses:    tls.VersionName(tls.VersionTLS12),
		Fails:   []Profile{Modern, FIPSMode},
		Refused: true,
	})
}
