package fips

import (
	"crypto/fips140"
	"crypto/sha1"
)

// Exception is a use of algorithms that are not approved, which continues in FIPS mode. Its value names its row in
// docs/operator/fips.md.
type Exception string

// The exceptions.
const (
	Identifiers   Exception = "Protocol identifiers"
	S3Checksum    Exception = "S3 checksums"
	Components    Exception = "External components"
	BOSHKeys      Exception = "BOSH key sequence"
	Passwords     Exception = "Password hashes"
	TOTP          Exception = "TOTP"
	OldBackups    Exception = "Earlier backups"
	KeyFiles      Exception = "Encrypted key files"
	ChainAnalysis Exception = "Certificate diagnostics"
	SAML          Exception = "Encrypted SAML messages"
	WebPush       Exception = "Web Push"
	ExternalTURN  Exception = "External TURN servers"
	SNMPPrivacy   Exception = "SNMPv3 privacy"
)

// Do runs f with any algorithm allowed. Goroutines that f starts inherit this; timers do not.
func (Exception) Do(f func()) { fips140.WithoutEnforcement(f) }

// SHA1 returns the SHA-1 hash of data.
func (e Exception) SHA1(data []byte) (sum [sha1.Size]byte) {
	e.Do(func() { sum = sha1.Sum(data) })
	return sum
}

// Call is Do for a function with a result.
func Call[T any](e Exception, f func() (T, error)) (result T, err error) {
	e.Do(func() { result, err = f() })
	return result, err
}
