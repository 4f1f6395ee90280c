// Package sdpparse reads the structure of a session description (RFC 4566).
//
// Callers: edges/sip/sdp, which passes descriptions on, and internal/sip/media, which terminates their streams.
// Guarantee: sections and lines keep their order.
package sdpparse

import (
	"bytes"
	"strings"

	"muster/internal/fault"
)

// maxMedia bounds the media sections of a description; a real one has a few.
const maxMedia = 16

// Section is the session level of a description, or a media section with the session level's defaults.
type Section struct {
	Media      []string // the fields of the m= line, which may be too few
	Connection string   // the value of the c= line; empty if there is none
	Direction  string   // sendrecv, sendonly, recvonly or inactive
	Lines      []string // the section's other lines, without surrounding white space
}

// Parse splits a description into its sections. Fault: BadRequest.
func Parse(body []byte) (session Section, media []Section, err error) {
	if !bytes.HasPrefix(body, []byte("v=0")) {
		return Section{}, nil, fault.New(fault.BadRequest, "sip.sdp", "", "the SDP body does not start with v=0")
	}

	session.Direction = "sendrecv"
	current := &session
	for line := range strings.Lines(string(body)) {
		line = strings.TrimSpace(line)
		fields, isMedia := strings.CutPrefix(line, "m=")
		if !isMedia {
			current.add(line)
			continue
		}
		if len(media) == maxMedia {
			return Section{}, nil, fault.New(fault.BadRequest, "sip.sdp", "", "the SDP body has too many m= lines")
		}

		media = append(media, Section{Media: strings.Fields(fields), Connection: session.Connection, Direction: session.Direction})
		current = &media[len(media)-1]
	}
	return session, media, nil
}

func (s *Section) add(line string) {
	switch kind, value, _ := strings.Cut(line, "="); {
	case kind == "c":
		s.Connection = value
	case line == "a=sendrecv", line == "a=sendonly", line == "a=recvonly", line == "a=inactive":
		s.Direction = value
	default:
		s.Lines = append(s.Lines, line)
	}
}
