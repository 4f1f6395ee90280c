package xmpp

import (
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"
)

// From RFC 8446 sections 4.1.2 and 5.1, RFC 7301 and RFC 7366.
const (
	recordHeader  = 5
	helloPrefix   = 4 + 2 + 32 // message header, version and random
	extensionALPN = 16
	extensionEtM  = 22 // encrypt_then_mac
	alpnOnlyHTTP1 = "\x00\x09\x08http/1.1"
)

// helloRecord is a connection's first TLS record. TLS reads the same bytes, and rejects an invalid header at once.
type helloRecord []byte

// add appends input and reports whether the record is complete.
func (h *helloRecord) add(input []byte) bool {
	*h = append(*h, input...)
	return len(*h) >= recordHeader && len(*h) >= recordHeader+int(binary.BigEndian.Uint16((*h)[3:]))
}

// suggestsWebSocket reports whether the record is a ClientHello whose only application protocol is HTTP/1.1.
// Tools that use OpenSSL are excepted: they offer encrypt_then_mac, which browsers do not implement.
func (h helloRecord) suggestsWebSocket() bool {
	var session, ciphers, compression, extensions cryptobyte.String
	in := cryptobyte.String(h)
	valid := in.Skip(recordHeader+helloPrefix) &&
		in.ReadUint8LengthPrefixed(&session) &&
		in.ReadUint16LengthPrefixed(&ciphers) &&
		in.ReadUint8LengthPrefixed(&compression) &&
		in.ReadUint16LengthPrefixed(&extensions)

	var onlyHTTP1 bool
	var kind uint16
	var body cryptobyte.String
	for valid && extensions.ReadUint16(&kind) && extensions.ReadUint16LengthPrefixed(&body) {
		switch kind {
		case extensionALPN:
			onlyHTTP1 = string(body) == alpnOnlyHTTP1
		case extensionEtM:
			return false
		}
	}
	return onlyHTTP1
}
