package dialplan

import (
	"errors"
	"strings"
)

var (
	errMalformed = errors.New("the destination must be a phone number: digits, * and #, with an optional leading +")
	errAmbiguous = errors.New("the extension exists in several CUCM partitions; dial the full number, or ask an administrator to set sip.dial_rules")
	errExtension = errors.New("no dial rule covers this number with an extension; dial the extension alone, or ask an administrator to set sip.dial_rules")
)

// Dial returns the number to send to the trunk for a call from a line to a number or URI. An extension means the one at
// the caller's site. A number that neither a line nor a rule has is dialed unchanged. Errors are worded for the caller.
func (p Plan) Dial(from Line, destination string) (string, error) {
	number, ok := p.parse(destination)
	if !ok {
		return "", errMalformed
	}
	if full, ok := p.fullAt(from.site, number); ok && !from.local {
		return full, nil
	}
	if m := p.find(number); m.found() {
		if trunk := p.trunkOf(m); trunk != "" {
			return trunk, nil
		}
		if _, r, ok := p.shorten(number); !ok || !r.dialable() {
			return "", errAmbiguous
		}
	}
	if !strings.Contains(number, extParameter) {
		return number, nil
	}
	return p.dialExtension(number)
}

// dialExtension is Dial for a main number with an extension that no user has, such as a lobby phone.
func (p Plan) dialExtension(number string) (string, error) {
	extension, r, ok := p.shorten(number)
	if !ok {
		return "", errExtension
	}
	if full, ok := p.fullAt(r.site, extension); ok && r.scoped {
		return full, nil
	}
	if p.find(extension).found() { // at another site
		return "", errAmbiguous
	}
	return extension, nil
}
