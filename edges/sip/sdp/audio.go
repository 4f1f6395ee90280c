package sdp

import "strings"

// Media directions (RFC 3264 section 5.1).
const (
	SendReceive = "sendrecv"
	Inactive    = "inactive"
)

// Audio is the first audio stream of a session description. Controlled calls carry no other media.
type Audio struct {
	session    []string // session-level attributes
	stream     []string // the m= line and its attributes, without connection and direction
	connection string   // the c= line
	Direction  string
	media      []string // all m= lines, whose number and order later descriptions must keep (RFC 3264 section 8)
	index      int      // of the audio stream among them
}

// ParseAudio reads a session description; nil if it is malformed or has no audio stream.
func ParseAudio(body []byte) *Audio {
	session, media, err := parseRelayed(body)
	if err != nil {
		return nil
	}
	d := &Audio{index: -1}
	for i, m := range media {
		if len(m.Media) < 4 {
			return nil
		}
		d.media = append(d.media, "m="+strings.Join(m.Media, " "))
		if d.index < 0 && m.Media[0] == "audio" && m.Media[1] != "0" {
			d.index, d.stream = i, []string{d.media[i]}
		}
	}
	if d.index < 0 || media[d.index].Connection == "" {
		return nil
	}

	audio := media[d.index]
	d.connection, d.Direction = "c="+audio.Connection, audio.Direction
	for _, line := range session.Lines {
		if strings.HasPrefix(line, "a=") && !strings.HasPrefix(line, "a=group:") {
			d.session = append(d.session, line)
		}
	}
	for _, line := range audio.Lines {
		if strings.HasPrefix(line, "a=") || strings.HasPrefix(line, "b=") {
			d.stream = append(d.stream, line)
		}
	}
	return d
}

// withPort returns an m= line with another port.
func withPort(media, port string) string {
	fields := strings.Fields(media)
	fields[1] = port
	return strings.Join(fields, " ")
}

// BlackHole returns an answer to d that accepts its formats and receives nothing (RFC 3725 section 4.3).
func (d *Audio) BlackHole() *Audio {
	out := &Audio{stream: []string{withPort(d.stream[0], "9")}, connection: "c=IN IP4 0.0.0.0", Direction: Inactive}
	keyed := false
	for _, line := range d.stream[1:] {
		crypto := strings.HasPrefix(line, "a=crypto:")
		if strings.HasPrefix(line, "a=rtpmap:") || strings.HasPrefix(line, "a=fmtp:") || crypto && !keyed {
			out.stream, keyed = append(out.stream, line), keyed || crypto
		}
	}
	return out
}

// Directed returns d with another direction.
func (d *Audio) Directed(direction string) *Audio {
	out := *d
	out.Direction = direction
	return &out
}

// OnHold reports whether the description's sender does not want to receive audio.
func (d *Audio) OnHold() bool {
	return d.Direction == "sendonly" || d.Direction == Inactive || strings.HasSuffix(d.connection, " 0.0.0.0")
}

// Format returns the lines after o= for a peer whose last description was layout, which may be nil.
func (d *Audio) Format(layout *Audio) string {
	media, index := d.stream[:1], 0
	if layout != nil {
		media, index = layout.media, layout.index
	}
	lines := append([]string{"s=-", d.connection, "t=0 0"}, d.session...)
	for i, m := range media {
		if i == index {
			lines = append(append(lines, d.stream...), "a="+d.Direction)
		} else {
			lines = append(lines, withPort(m, "0"))
		}
	}
	return strings.Join(lines, "\r\n") + "\r\n"
}
