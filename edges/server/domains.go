package server

import (
	"strings"

	"golang.org/x/net/idna"

	"muster/internal/jid"
)

// normalDomain returns a domain as JIDs have it, with U-labels (RFC 7622 section 3.2). Peers and settings may use either form.
func normalDomain(domain string) string {
	if j, err := jid.New("", domain, ""); err == nil {
		return j.Domain
	}
	return strings.ToLower(domain)
}

// asciiDomain returns a domain with A-labels, as DNS, SNI and certificates have it (RFC 6125 section 6.4.2).
func asciiDomain(domain string) string {
	if ascii, err := idna.Lookup.ToASCII(domain); err == nil {
		return ascii
	}
	return domain
}
