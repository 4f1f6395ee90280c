// Package fips reports whether the process runs in Go's FIPS 140-3 mode, and owns the exceptions to it.
//
// Callers: code that uses an algorithm which Go's cryptographic module does not approve. It either returns Refuse in
// FIPS mode, or runs under an Exception. Invariant: GODEBUG=fips140=on and fips140=only behave alike, so a test with
// the latter, in which any other use fails, shows that the list of exceptions is complete for what it ran.
package fips

import (
	"crypto/fips140"

	"muster/internal/fault"
)

// MinHMACKey is the shortest approved HMAC key, in bytes (NIST SP 800-131A).
const MinHMACKey = 14

// MinSalt is the shortest approved PBKDF2 salt, in bytes (NIST SP 800-132).
const MinSalt = 16

// Enabled reports whether FIPS mode is on. It does not change while the process runs.
func Enabled() bool { return fips140.Enabled() }

// Module returns the version of Go's cryptographic module in FIPS mode, and otherwise "".
// It is "latest" unless the program was built with GOFIPS140.
func Module() string {
	if !Enabled() {
		return ""
	}
	return fips140.Version()
}

const releaseSuffix = "+fips"

// Release marks a release name in FIPS mode. A change of mode is thus a rolling upgrade, and visible to all nodes.
func Release(name string) string {
	if Enabled() {
		return name + releaseSuffix
	}
	return name
}

// Refuse returns nil outside FIPS mode. Otherwise it returns a Forbidden fault that names the function, the algorithm
// that is not approved, and the remedy.
func Refuse(function, algorithm, remedy string) error {
	if !Enabled() {
		return nil
	}
	return fault.New(fault.Forbidden, "fips", "", function+" is not available in FIPS mode, because it uses "+algorithm+"; "+remedy)
}
