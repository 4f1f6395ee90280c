package softphone

import (
	"strings"

	"muster/internal/model/softphone"
	"muster/internal/sip/csta"
)

// The PBX knows a softphone by softphone.line_prefix and the digits of its line: in CUCM, a remote destination.

// lineOf returns the number in the user part of a URI, without softphone.line_prefix; "" if it is no number.
func (g *Gateway) lineOf(user string) (line string, prefixed bool) {
	number, _ := csta.ParseNumber("tel:" + user)
	digits := strings.TrimPrefix(number, g.Live.String(setLinePrefix))
	if digits == number || g.sw.HasLine(number) {
		return number, false
	}

	for _, line := range []string{digits, "+" + digits} {
		if g.sw.HasLine(line) {
			return line, true
		}
	}
	return number, false
}

// callingNumber returns the number by which the trunk is to know the user of a call.
func (g *Gateway) callingNumber(c softphone.Call) string {
	prefix := g.Live.String(setLinePrefix)
	if prefix == "" || c.Emergency || !g.Live.Bool(setCallWithPrefix) {
		return c.Line
	}
	return prefix + strings.TrimPrefix(c.Line, "+")
}

// withoutPrefix undoes callingNumber for a party whose number the PBX has left as it was, so that walls recognize it.
func (g *Gateway) withoutPrefix(party softphone.Caller) softphone.Caller {
	if !g.Live.Bool(setCallWithPrefix) {
		return party
	}

	party.Number, _ = g.lineOf(party.Number)
	for i, id := range party.Identities {
		if line, prefixed := g.lineOf(id); prefixed {
			party.Identities[i] = line
		}
	}
	return party
}
