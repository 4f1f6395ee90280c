package media

import (
	"slices"
	"strconv"
	"strings"
)

// codec is an RTP encoding name.
type codec string

const (
	g722  codec = "G722"
	pcmu  codec = "PCMU"
	pcma  codec = "PCMA"
	event codec = "telephone-event" // DTMF (RFC 4733)
)

// clockRate is the RTP clock of every supported codec, in Hz. That includes G.722 (RFC 3551 section 4.5.2).
const clockRate = 8000

// format is a codec under a payload type.
type format struct {
	codec       codec
	payloadType uint8
}

// formats are in order of preference.
type formats []format

var supported = formats{{g722, 9}, {pcmu, 0}, {pcma, 8}, {event, 101}}

// add appends a format of a description, if it is supported and new. Only a static payload type may lack a name.
func (f formats) add(id, name, rate, channels string) formats {
	number, err := strconv.ParseUint(id, 10, 7)
	payloadType := uint8(number)
	if err != nil || isRTCPType(payloadType) || f.codecOf(payloadType) != "" || channels != "" && channels != "1" {
		return f
	}
	for _, s := range supported {
		static := s.codec != event && s.payloadType == payloadType
		named := strings.EqualFold(name, string(s.codec))
		if static && (name == "" || named) || named && (rate == "" || rate == strconv.Itoa(clockRate)) {
			return append(f, format{s.codec, payloadType})
		}
	}
	return f
}

// isRTCPType reports whether a payload type is reserved because RTCP packets look the same (RFC 5761 section 4).
func isRTCPType(payloadType uint8) bool { return payloadType >= 64 && payloadType < 96 }

func (f formats) find(c codec) (format, bool) {
	if i := slices.IndexFunc(f, func(e format) bool { return e.codec == c }); i >= 0 {
		return f[i], true
	}
	return format{}, false
}

func (f formats) has(c codec) bool {
	_, ok := f.find(c)
	return ok
}

func (f formats) codecOf(payloadType uint8) codec {
	for _, e := range f {
		if e.payloadType == payloadType {
			return e.codec
		}
	}
	return ""
}

// audio returns the codecs other than DTMF.
func (f formats) audio() (all []codec) {
	for _, e := range f {
		if e.codec != event && !slices.Contains(all, e.codec) {
			all = append(all, e.codec)
		}
	}
	return all
}

// only returns the formats of some codecs, in their order.
func (f formats) only(codecs ...codec) (out formats) {
	for _, c := range codecs {
		if e, ok := f.find(c); ok {
			out = append(out, e)
		}
	}
	return out
}

// completed adds the missing supported formats. It does not reassign a payload type (RFC 3264 section 8.3.2).
func (f formats) completed() formats {
	out := slices.Clone(f)
	for _, s := range supported {
		for free := uint8(96); out.codecOf(s.payloadType) != "" && free < 128; free++ {
			s.payloadType = free
		}
		if !out.has(s.codec) {
			out = append(out, s)
		}
	}
	return out
}
