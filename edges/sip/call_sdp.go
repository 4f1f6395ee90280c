package sip

import (
	"slices"
	"strings"
)

// Media directions (RFC 3264 section 5.1).
const (
	sendReceive = "sendrecv"
	inactive    = "inactive"
)

// audioSDP is the first audio stream of a session description. Controlled calls carry no other media.
type audioSDP struct {
	session    []string // session-level attributes
	stream     []string // the m= line and its attributes, without connection and direction
	connection string   // the c= line
	direction  string
	media      []string // all m= lines, whose number and order later descriptions must keep (RFC 3264 section 8)
	index      int      // of the audio stream among them
}

// parseAudio reads a session description; nil if it is malformed or has no audio stream.
func parseAudio(body []byte) *audioSDP {
	if !strings.HasPrefix(string(body), "v=0") {
		return nil
	}
	d := &audioSDP{direction: sendReceive, index: -1}
	for line := range strings.Lines(string(body)) {
		line = strings.TrimRight(line, "\r\n")
		kind, value, _ := strings.Cut(line, "=")
		if strings.ContainsAny(line, "\r\x00") {
			return nil
		}
		if kind == "m" {
			fields := strings.Fields(value)
			if len(fields) < 4 || len(d.media) == maxMedia {
				return nil
			}
			line = "m=" + strings.Join(fields, " ")
			if d.index < 0 && fields[0] == "audio" && fields[1] != "0" {
				d.index, d.stream = len(d.media), []string{line}
			}
			d.media = append(d.media, line)
			continue
		}
		switch atSession := len(d.media) == 0; {
		case !atSession && d.index != len(d.media)-1:
		case kind == "c":
			d.connection = line
		case kind == "a" && slices.Contains([]string{sendReceive, "sendonly", "recvonly", inactive}, value):
			d.direction = value
		case atSession && kind == "a" && !strings.HasPrefix(value, "group:"):
			d.session = append(d.session, line)
		case !atSession && (kind == "a" || kind == "b"):
			d.stream = append(d.stream, line)
		}
	}
	if d.index < 0 || d.connection == "" {
		return nil
	}
	return d
}

// withPort returns an m= line with another port.
func withPort(media, port string) string {
	fields := strings.Fields(media)
	fields[1] = port
	return strings.Join(fields, " ")
}

// blackHole returns an answer to d that accepts its formats and receives nothing (RFC 3725 section 4.3).
func (d *audioSDP) blackHole() *audioSDP {
	out := &audioSDP{stream: []string{withPort(d.stream[0], "9")}, connection: "c=IN IP4 0.0.0.0", direction: inactive}
	keyed := false
	for _, line := range d.stream[1:] {
		crypto := strings.HasPrefix(line, "a=crypto:")
		if strings.HasPrefix(line, "a=rtpmap:") || strings.HasPrefix(line, "a=fmtp:") || crypto && !keyed {
			out.stream, keyed = append(out.stream, line), keyed || crypto
		}
	}
	return out
}

// directed returns d with another direction.
func (d *audioSDP) directed(direction string) *audioSDP {
	out := *d
	out.direction = direction
	return &out
}

// onHold reports whether the description's sender does not want to receive audio.
func (d *audioSDP) onHold() bool {
	return d.direction == "sendonly" || d.direction == inactive || strings.HasSuffix(d.connection, " 0.0.0.0")
}

// format returns the lines after o= for a peer whose last description was layout, which may be nil.
func (d *audioSDP) format(layout *audioSDP) string {
	media, index := d.stream[:1], 0
	if layout != nil {
		media, index = layout.media, layout.index
	}
	lines := append([]string{"s=-", d.connection, "t=0 0"}, d.session...)
	for i, m := range media {
		if i == index {
			lines = append(append(lines, d.stream...), "a="+d.direction)
		} else {
			lines = append(lines, withPort(m, "0"))
		}
	}
	return strings.Join(lines, "\r\n") + "\r\n"
}
