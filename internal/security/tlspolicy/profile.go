package tlspolicy

import (
	"crypto/fips140"
	"crypto/rsa"
	"crypto/tls"
	"slices"
	"strings"
)

// Profile is a set of TLS versions, cipher suites and key exchange groups.
type Profile string

// The values of the setting tls.profile.
const (
	Compatible Profile = "compatible" // TLS 1.2 or later with AES-GCM or ChaCha20
	Modern     Profile = "modern"     // TLS 1.3
	FIPS       Profile = "fips"       // TLS 1.2 or later with AES-GCM and approved groups
)

// Strict lists the profiles that refuse more peers than Compatible. Neither includes the other.
var Strict = []Profile{Modern, FIPS}

var (
	fipsSuites = []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	}
	compatibleSuites = slices.Concat(fipsSuites, []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	})
	fipsSuites13 = []uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384}
	// The hybrid groups are approved through ML-KEM, as in Go's FIPS 140-3 mode.
	fipsGroups = []tls.CurveID{tls.X25519MLKEM768, tls.SecP256r1MLKEM768, tls.SecP384r1MLKEM1024, tls.CurveP256, tls.CurveP384, tls.CurveP521}
)

// Requires says what a peer must support.
func (p Profile) Requires() string {
	switch p {
	case Modern:
		return "TLS 1.3"
	case FIPS:
		return "ECDHE with a NIST curve and AES-GCM"
	}
	return "TLS 1.3, or TLS 1.2 with ECDHE and AES-GCM or ChaCha20"
}

// restrict applies the profile to c.
func (p Profile) restrict(c *tls.Config) {
	c.MinVersion, c.CipherSuites = tls.VersionTLS12, compatibleSuites
	switch p {
	case Modern:
		c.MinVersion = tls.VersionTLS13
	case FIPS:
		c.CipherSuites, c.CurvePreferences = fipsSuites, fipsGroups
	}
}

// allows reports whether the profile permits a negotiated version and cipher suite.
func (p Profile) allows(s tls.ConnectionState) bool {
	switch p {
	case Modern:
		return s.Version >= tls.VersionTLS13
	case FIPS:
		return slices.Contains(fipsSuites, s.CipherSuite) || slices.Contains(fipsSuites13, s.CipherSuite)
	}
	return true
}

// admits reports whether a listener with the profile would agree on parameters with a client.
func (p Profile) admits(h *tls.ClientHelloInfo) bool {
	tls13 := slices.Contains(h.SupportedVersions, tls.VersionTLS13)
	switch p {
	case Modern:
		return tls13
	case FIPS:
		return overlap(h.SupportedCurves, fipsGroups) && (tls13 && !selectsChaCha(h) && overlap(h.CipherSuites, fipsSuites13) ||
			slices.Contains(h.SupportedVersions, tls.VersionTLS12) && overlap(h.CipherSuites, fipsSuites))
	}
	return tls13 || slices.Contains(h.SupportedVersions, tls.VersionTLS12) && overlap(h.CipherSuites, compatibleSuites)
}

// usableOffer returns a TLS 1.2 client's hello without the suites that need another type of certificate than c has.
func usableOffer(h *tls.ClientHelloInfo, c *tls.Config) *tls.ClientHelloInfo {
	if slices.Contains(h.SupportedVersions, tls.VersionTLS13) {
		return h
	}

	var cert *tls.Certificate
	if c.GetCertificate != nil {
		cert, _ = c.GetCertificate(h) // the handshake reports the error
	} else if len(c.Certificates) == 1 {
		cert = &c.Certificates[0]
	}
	if cert == nil {
		return h
	}

	_, isRSA := cert.PrivateKey.(*rsa.PrivateKey)
	usable := *h
	usable.CipherSuites = slices.DeleteFunc(slices.Clone(h.CipherSuites), func(id uint16) bool {
		return strings.Contains(knownSuites[id], "_RSA_") != isRSA
	})
	return &usable
}

// selectsChaCha reports whether crypto/tls would select ChaCha20 for a client in TLS 1.3, whose suites it does not let us
// configure. Outside FIPS mode it does so unless the first suite that it knows in the client's list is AES-GCM.
func selectsChaCha(h *tls.ClientHelloInfo) bool {
	if fips140.Enabled() || !slices.Contains(h.CipherSuites, tls.TLS_CHACHA20_POLY1305_SHA256) {
		return false
	}
	for _, id := range h.CipherSuites {
		if _, known := knownSuites[id]; known {
			return !strings.Contains(knownSuites[id], "_GCM_") || strings.HasPrefix(knownSuites[id], "TLS_RSA_")
		}
	}
	return false
}

var knownSuites = func() map[uint16]string {
	names := map[uint16]string{}
	for _, s := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		names[s.ID] = s.Name
	}
	return names
}()

func overlap[T comparable](offered, allowed []T) bool {
	return slices.ContainsFunc(offered, func(v T) bool { return slices.Contains(allowed, v) })
}

// Cluster completes the configuration of a connection between Muster nodes, and returns it. Its parameters meet every
// profile and never change, so that no setting can partition a cluster.
func Cluster(c *tls.Config) *tls.Config {
	c.MinVersion, c.CurvePreferences = tls.VersionTLS13, fipsGroups
	return c
}
