package websocket

import (
	"encoding/base64"
	"net/http"
	"strings"

	"muster/internal/fault"
	"muster/internal/security/fips"
)

// keyBytes is the size of the nonce that a client sends (RFC 6455 section 4.1).
const keyBytes = 16

// secret is what RFC 6455 section 1.3 appends to a client's nonce.
const secret = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

// Check says what is wrong with a request for a WebSocket with that subprotocol; nil if nothing is. Errors are faults with
// code BadRequest, or NotSupported for what is no such request, or one of another version.
func Check(r *http.Request, protocol string) error {
	key, err := base64.StdEncoding.DecodeString(r.Header.Get("Sec-WebSocket-Key"))
	switch {
	case r.ProtoMajor != 1 || !lists(r.Header, "Connection", "upgrade") || !lists(r.Header, "Upgrade", "websocket"):
		return fault.New(fault.NotSupported, "websocket.open", "", "this address is for WebSocket clients")
	case r.Header.Get("Sec-WebSocket-Version") != "13":
		return fault.New(fault.NotSupported, "websocket.open", "", "the WebSocket version must be 13")
	case err != nil || len(key) != keyBytes:
		return fault.New(fault.BadRequest, "websocket.open", "", "the WebSocket key is not 16 bytes in base64")
	case !lists(r.Header, "Sec-WebSocket-Protocol", protocol):
		return fault.New(fault.BadRequest, "websocket.open", "", "the WebSocket subprotocol must be "+protocol)
	}
	return nil
}

// lists reports whether a header that is a list has the word.
func lists(h http.Header, name, word string) bool {
	for _, line := range h.Values(name) {
		for part := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(part), word) {
				return true
			}
		}
	}
	return false
}

// Accept returns the answer to a request that Check found right.
func Accept(r *http.Request, protocol string) []byte {
	sum := fips.Identifiers.SHA1([]byte(r.Header.Get("Sec-WebSocket-Key") + secret))
	return []byte("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: " +
		base64.StdEncoding.EncodeToString(sum[:]) + "\r\nSec-WebSocket-Protocol: " + protocol + "\r\n\r\n")
}
