package jid

import "golang.org/x/net/idna"

// ASCIIDomain returns a domain with A-labels, as DNS, SNI and certificates have it (RFC 6125 section 6.4.2).
// A domain that cannot be converted is returned unchanged.
func ASCIIDomain(domain string) string {
	if ascii, err := idna.Lookup.ToASCII(domain); err == nil {
		return ascii
	}
	return domain
}
