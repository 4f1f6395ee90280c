package jid

import (
	"net/netip"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"
	"golang.org/x/text/secure/precis"
)

// excluded are the characters that RFC 7622 section 3.3.1 forbids in a localpart although PRECIS allows them.
const excluded = `"&'/:<>@`

// enforce applies the rules of RFC 7622 section 3 to the parts of a JID. Stored JIDs depend on its results.
func enforce(local, domain, resource string) (JID, bool) {
	local, localOK := enforceProfile(precis.UsernameCaseMapped, local)
	domain, domainOK := enforceDomain(domain)
	resource, resourceOK := enforceProfile(precis.OpaqueString, resource)
	return JID{local, domain, resource}, localOK && domainOK && resourceOK && !strings.ContainsAny(local, excluded)
}

// enforceProfile applies a PRECIS profile (RFC 8265) to a localpart or resourcepart, which may be absent.
func enforceProfile(profile *precis.Profile, part string) (string, bool) {
	if part == "" {
		return "", true
	}
	out, err := profile.Bytes([]byte(part))
	return string(out), err == nil && utf8.ValidString(part) && len(out) <= MaxPart
}

// enforceDomain leaves an IP literal unchanged and converts a domain name to U-labels.
func enforceDomain(domain string) (string, bool) {
	if isIPLiteral(domain) {
		return domain, true
	}
	name, err := idna.Display.ToUnicode(strings.TrimSuffix(domain, "."))
	return name, err == nil && utf8.ValidString(domain) && name != "" && len(name) <= MaxPart && !strings.HasSuffix(name, ".")
}

// isIPLiteral reports whether s is an IPv4 address, also in its IPv4-mapped form, or an IPv6 address in brackets.
func isIPLiteral(s string) bool {
	bracketed := strings.HasPrefix(s, "[") && strings.HasSuffix(s, "]")
	if bracketed {
		s = s[1 : len(s)-1]
	}
	ip, err := netip.ParseAddr(s)
	return err == nil && ip.Zone() == "" && ip.Unmap().Is6() == bracketed
}
