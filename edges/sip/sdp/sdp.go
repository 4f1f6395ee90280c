// Package sdp reads and writes session descriptions (RFC 4566, RFC 3264) for IM sessions and controlled calls.
//
// Callers: edges/sip and its sub-packages. Guarantee: an answer has the media sections of its offer, in order.
package sdp

import (
	"bytes"

	"muster/internal/fault"
	"muster/internal/sip/sdpparse"
)

// parseRelayed reads a description whose lines may be copied into another one. Fault: BadRequest.
func parseRelayed(body []byte) (session sdpparse.Section, media []sdpparse.Section, err error) {
	for line := range bytes.Lines(body) {
		if bytes.ContainsAny(bytes.TrimRight(line, "\r\n"), "\r\x00") {
			return session, nil, fault.New(fault.BadRequest, "sip.sdp", "", "the SDP body contains a control character")
		}
	}
	return sdpparse.Parse(body)
}
