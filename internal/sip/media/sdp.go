package media

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/internal/sip/sdpparse"
)

const (
	maxDescription = 64 << 10 // bytes of SDP or Jingle XML
	minPort        = 1024     // media is never sent to a lower port
)

// direction says what the author of a description does with a stream (RFC 3264 section 5.1).
type direction struct{ sends, receives bool }

var directions = map[string]direction{"sendrecv": {true, true}, "sendonly": {true, false}, "recvonly": {false, true}, "inactive": {}}

func (d direction) String() string {
	for name, value := range directions {
		if value == d {
			return name
		}
	}
	panic("unreachable")
}

// section is a media section of SDP, with the session level's defaults applied.
type section struct {
	media, profile string
	port, rtcpPort uint16
	ids            []string          // the formats of the m= line
	rtpmap         map[string]string // by ID
	ip, rtcpIP     netip.Addr
	direction      direction
	keys           []sdesKey
}

var mediaLine = regexp.MustCompile(`^([!-~]+) +(\d+)(?:/\d+)? +([!-~]+)((?: +[!-~]+)*)$`)

// parseSDP returns the media sections of a description. Fault: BadRequest.
func parseSDP(body []byte) (sections []section, _ error) {
	if len(body) > maxDescription {
		return nil, malformed("the SDP body is too large")
	}
	_, all, err := sdpparse.Parse(body)
	if err != nil {
		return nil, err
	}

	for _, parsed := range all {
		m := mediaLine.FindStringSubmatch(strings.Join(parsed.Media, " "))
		if m == nil {
			return nil, malformed("the SDP body has a malformed m= line")
		}

		s := section{media: m[1], port: parsePort(m[2]), profile: m[3], ids: strings.Fields(m[4])}
		s.ip, s.direction = parseConnection(parsed.Connection), directions[parsed.Direction]
		for _, line := range parsed.Lines {
			if text, ok := strings.CutPrefix(line, "a="); ok {
				s.attribute(text)
			}
		}
		sections = append(sections, s)
	}
	return sections, nil
}

// DescribesAudio reports whether a body is SDP with an audio stream that is not declined.
func DescribesAudio(body []byte) bool {
	sections, _ := parseSDP(body) // none after an error
	return slices.ContainsFunc(sections, section.isAudio)
}

func (s section) isAudio() bool { return s.media == "audio" && s.port != 0 }

// parsePort returns 0 for anything but a port.
func parsePort(text string) uint16 {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(port)
}

// parseConnection reads "IN IP4 192.0.2.1". Host names yield the zero address.
func parseConnection(text string) (ip netip.Addr) {
	if fields := strings.Fields(text); len(fields) == 3 {
		ip, _ = netip.ParseAddr(fields[2])
	}
	return ip.Unmap().WithZone("")
}

func (s *section) attribute(text string) {
	name, value, _ := strings.Cut(text, ":")
	first, rest, _ := strings.Cut(value, " ")
	switch name {
	case "rtpmap":
		if s.rtpmap == nil {
			s.rtpmap = map[string]string{}
		}
		s.rtpmap[first] = strings.TrimSpace(rest)
	case "rtcp":
		s.rtcpPort, s.rtcpIP = parsePort(first), parseConnection(rest)
	case "crypto":
		if key, ok := parseSDES(value); ok {
			s.keys = append(s.keys, key)
		}
	}
}

func (s *section) formats() (f formats) {
	for _, id := range s.ids {
		name, rest, _ := strings.Cut(s.rtpmap[id], "/")
		rate, channels, _ := strings.Cut(rest, "/")
		f = f.add(id, name, rate, channels)
	}
	return f
}

// layout is the media sections of a session, which later descriptions must keep in order (RFC 3264 section 8).
type layout struct {
	sections []section
	audio    int // index of the bridged one
}

// format returns a description from its s= line on. It declines every section but the bridged one.
func (l layout) format(rtp netip.AddrPort, f formats, d direction, keys []sdesKey) string {
	var b strings.Builder
	fmt.Fprintf(&b, "s=-\r\nc=%s\r\nt=0 0\r\n", connection(rtp.Addr()))
	for i, s := range l.sections {
		if i != l.audio {
			fmt.Fprintf(&b, "m=%s 0 %s %s\r\n", s.media, s.profile, slices.Concat(s.ids, []string{"0"})[0])
			continue
		}
		fmt.Fprintf(&b, "m=audio %d %s", rtp.Port(), s.profile)
		for _, e := range f {
			fmt.Fprintf(&b, " %d", e.payloadType)
		}
		b.WriteString("\r\n")
		for _, e := range f {
			fmt.Fprintf(&b, "a=rtpmap:%d %s/%d\r\n", e.payloadType, e.codec, clockRate)
			if e.codec == event {
				fmt.Fprintf(&b, "a=fmtp:%d 0-15\r\n", e.payloadType)
			}
		}
		for _, key := range keys {
			fmt.Fprintf(&b, "a=crypto:%s\r\n", key.format())
		}
		fmt.Fprintf(&b, "a=ptime:20\r\na=%s\r\n", d)
	}
	return b.String()
}

func connection(ip netip.Addr) string {
	if ip.Is4() {
		return "IN IP4 " + ip.String()
	}
	return "IN IP6 " + ip.String()
}
