package state

import "strings"

// signaling names the step of a Jingle session (XEP-0166, XEP-0353) or a group call (XEP-0482)
// that a stanza carries; "" if it carries none.
func (r *Record) signaling() (text string) {
	eachTag(r.XML, func(t tag) {
		if t.level != 2 || !strings.Contains(t.attributes, "urn:xmpp:jingle") && !strings.Contains(t.attributes, "urn:xmpp:call-") {
			return
		}
		step := t.name
		for key, value, rest := nextAttribute(t.attributes); key != ""; key, value, rest = nextAttribute(rest) {
			if key == "action" {
				step = value
			}
		}
		text = "[Call signaling: " + step + "]"
	})
	return text
}
