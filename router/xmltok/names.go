package xmltok

import (
	"encoding/xml"
	"strings"
	"unicode/utf8"
)

const (
	nsClient = "jabber:client"
	nsStream = "http://etherx.jabber.org/streams"
	nsXML    = "http://www.w3.org/XML/1998/namespace"
	nsXMLNS  = "http://www.w3.org/2000/xmlns/"
)

// known holds the most common XML names and namespaces, so that parsing them allocates no strings.
var known = func() map[string]string {
	m := map[string]string{}
	for s := range strings.FieldsSeq(`jabber:client jabber:server http://etherx.jabber.org/streams
		http://www.w3.org/XML/1998/namespace jabber:component:accept
		urn:ietf:params:xml:ns:xmpp-streams urn:ietf:params:xml:ns:xmpp-stanzas urn:ietf:params:xml:ns:xmpp-tls
		urn:ietf:params:xml:ns:xmpp-sasl urn:ietf:params:xml:ns:xmpp-bind urn:ietf:params:xml:ns:xmpp-session
		urn:ietf:params:xml:ns:xmpp-framing jabber:iq:roster urn:xmpp:features:rosterver
		http://jabber.org/protocol/disco#info http://jabber.org/protocol/disco#items http://jabber.org/protocol/caps
		urn:xmpp:carbons:2 urn:xmpp:forward:0 urn:xmpp:delay jabber:x:delay urn:xmpp:blocking urn:xmpp:sm:3
		urn:xmpp:csi:0 urn:xmpp:ping jabber:iq:version urn:xmpp:time jabber:iq:last jabber:iq:private vcard-temp
		vcard-temp:x:update http://jabber.org/protocol/commands jabber:x:data jabber:x:oob jabber:iq:register
		urn:xmpp:hints urn:xmpp:receipts http://jabber.org/protocol/chatstates urn:xmpp:chat-markers:0
		urn:xmpp:message-correct:0 urn:xmpp:attention:0 http://jabber.org/protocol/nick urn:xmpp:sid:0
		urn:xmpp:occupant-id:0 urn:xmpp:mam:2 http://jabber.org/protocol/rsm http://jabber.org/protocol/muc
		http://jabber.org/protocol/muc#user http://jabber.org/protocol/pubsub http://jabber.org/protocol/pubsub#event
		urn:xmpp:idle:1 http://jabber.org/protocol/address urn:xmpp:http:upload:0 urn:xmpp:reply:0
		urn:xmpp:fallback:0 urn:xmpp:reactions:0 urn:xmpp:eme:0 eu.siacs.conversations.axolotl
		http://jabber.org/protocol/xhtml-im http://www.w3.org/1999/xhtml
		stream:stream stream message presence iq body subject thread active composing paused inactive gone
		request received displayed markable origin-id stanza-id x c query item items show status priority ping
		r a enable enabled resume auth response starttls bind resource session error text delay sent forwarded
		private enable disable store no-store no-copy no-permanent-store vCard photo replace fallback reply
		html data block unblock blocklist idle nick pubsub publish command encryption encrypted event
		type id from to lang version xmlns by stamp node ver hash ext jid name xml db`) {
		m[s] = s
	}
	return m
}()

const numSlots = 1 << 10 // size of the string cache; several times the number of common strings, so that few collide

// slots is a hash table of the common XML names and namespaces that is faster than a Go map. Each index holds one
// string. If several strings hash to the same index, only one of them is stored.
var slots = func() (t [numSlots]string) {
	for s := range known {
		if i := slot([]byte(s)); t[i] == "" || s < t[i] { // on a hash collision, the string that sorts first wins, so that the table is the same on every run
			t[i] = s
		}
	}
	return t
}()

func slot(b []byte) int {
	n := len(b)
	return (n*37 + int(b[0])*3 + int(b[n/2])*61 + int(b[n-1])*131) & (numSlots - 1)
}

// intern returns b as a string, without allocating for common XML names and namespaces.
func intern(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	if s := slots[slot(b)]; s == string(b) {
		return s
	}
	if s, ok := known[string(b)]; ok {
		return s
	}
	return string(b)
}

// Classes of the bytes in XML element and attribute names.
const (
	nameRest  = 1 << iota // a digit, '-' or '.', which may not start a name
	nameStart             // a letter or '_', which may start a name
	nameColon
	nameWide // a byte of a multi-byte UTF-8 character
)

var nameClass = func() (t [256]uint8) {
	for c := range t {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', c == '_':
			t[c] = nameStart
		case '0' <= c && c <= '9', c == '-', c == '.':
			t[c] = nameRest
		case c == ':':
			t[c] = nameColon
		case c >= utf8.RuneSelf:
			t[c] = nameWide
		}
	}
	return t
}()

// qname reads the qualified name at b[i:]. colon is the offset of its colon within the name, or -1.
func qname(b []byte, i, maxLen int) (end, colon int, err error) {
	start, seen := i, uint8(0)
	colon = -1
	for i < len(b) && nameClass[b[i]]&(nameStart|nameRest) != 0 {
		i++
	}
	if i < len(b) && nameClass[b[i]] == 0 && i > start && i-start <= maxLen && nameClass[b[start]] == nameStart {
		return i, -1, nil // fast path: an ASCII name without a prefix
	}
	for i = start; i < len(b); i++ {
		k := nameClass[b[i]]
		if k == 0 || i-start > maxLen {
			break
		}
		if k == nameColon {
			if colon >= 0 {
				return 0, 0, ErrNotWellFormed.because("a name with two colons")
			}
			colon = i - start
		}
		seen |= k
	}
	if i-start > maxLen {
		return 0, 0, ErrTooLarge.because("name too long")
	}
	if i == len(b) {
		return 0, 0, errMore
	}
	if !validName(b[start:i], colon, seen) {
		return 0, 0, ErrNotWellFormed.because("malformed name")
	}
	return i, colon, nil
}

// validName checks a name of the form "local" or "prefix:local". The caller has checked only that each byte may occur
// in a name. validName also checks that each part starts with an allowed character, and validates non-ASCII names.
func validName(name []byte, colon int, seen uint8) bool {
	if len(name) == 0 || colon == 0 || colon == len(name)-1 {
		return false
	}
	const starts = nameStart | nameWide
	if nameClass[name[0]]&starts == 0 || colon > 0 && nameClass[name[colon+1]]&starts == 0 {
		return false
	}
	return seen&nameWide == 0 || wideName(string(name[:max(colon, 0)])) && wideName(string(name[colon+1:]))
}

// wideName reports whether a name with non-ASCII characters is a valid XML name. Such names are rare, so the check is
// left to encoding/xml. That package follows the stricter rules of XML 1.0 fourth edition, so a name that passes is
// valid for every parser.
func wideName(s string) bool {
	if s == "" {
		return true
	}
	tok, err := xml.NewDecoder(strings.NewReader("<" + s + "/>")).RawToken()
	start, ok := tok.(xml.StartElement)
	return err == nil && ok && start.Name.Local == s && start.Name.Space == ""
}

// Intern returns b as a string, without allocating for the names and namespaces that most traffic consists of.
func Intern(b []byte) string { return intern(b) }
