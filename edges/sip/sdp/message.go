package sdp

import (
	"bytes"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/im"
	"muster/edges/sip/wire"
	"muster/internal/sip/sdpparse"
)

// MessageOffer is what a phone's session description says of a session for messages (RFC 4566, RFC 3264).
type MessageOffer struct {
	media       []sdpparse.Section // the answer has one for each
	AcceptTypes []string           // the types that the phone reads; none: it does not say
}

// MessageIndex is which of the media is for messages within the dialog; those of RFC 4975 go by a connection of their own.
func (o MessageOffer) MessageIndex() int {
	for i, m := range o.media {
		f := m.Media
		if len(f) >= 3 && f[0] == "message" && f[1] != "0" && !strings.Contains(strings.ToUpper(f[2]), "MSRP") {
			return i
		}
	}
	return -1
}

// ParseMessageOffer reads a description. Fault: BadRequest.
func ParseMessageOffer(body []byte) (o MessageOffer, err error) {
	if _, o.media, err = parseRelayed(body); err != nil || o.MessageIndex() < 0 {
		return o, err
	}
	for _, line := range o.media[o.MessageIndex()].Lines {
		if types, ok := strings.CutPrefix(line, "a=accept-types:"); ok {
			o.AcceptTypes = strings.Fields(strings.ToLower(types))
		}
	}
	return o, nil
}

// Describe writes this server's description: the answer to an offer, or with an empty one an offer.
func (o MessageOffer) Describe(host string, port int) []byte {
	family := "IP4"
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() {
		family = "IP6"
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "v=0\r\no=- 0 0 IN %s %s\r\ns=-\r\nc=IN %s %s\r\nt=0 0\r\n", family, host, family, host)
	media, mine := o.media, o.MessageIndex()
	if len(media) == 0 {
		media, mine = []sdpparse.Section{{Media: []string{"message", strconv.Itoa(port), "sip", "null"}}}, 0
	}
	for i, m := range media {
		f := m.Media
		switch {
		case i == mine:
			fmt.Fprintf(&b, "m=message %d %s\r\na=accept-types:%s\r\n", port, strings.Join(f[2:], " "), strings.ReplaceAll(im.Types, ",", ""))
		case len(f) >= 3:
			fmt.Fprintf(&b, "m=%s 0 %s\r\n", f[0], strings.Join(f[2:], " "))
		default:
			b.WriteString("m=message 0 sip null\r\n")
		}
	}
	return b.Bytes()
}

// MessageOfferOf reads what a phone wants; res refuses calls, which go past this server.
func MessageOfferOf(r *sip.Request) (o MessageOffer, res *sip.Response) {
	if len(r.Body()) == 0 {
		return o, nil // it wants to hear an offer
	}
	if wire.Token(r, "Content-Type") != "application/sdp" {
		return o, wire.With(wire.Respond(r, sip.StatusUnsupportedMediaType, "Unsupported Media Type"), "Accept", "application/sdp")
	}
	o, err := ParseMessageOffer(r.Body())
	if err != nil {
		return o, wire.Respond(r, sip.StatusBadRequest, "Bad Session Description")
	}
	if o.MessageIndex() < 0 {
		return o, wire.With(wire.Respond(r, sip.StatusNotAcceptableHere, "Not Acceptable Here"), "Warning", `304 muster "only IM sessions (m=message PORT sip null) are supported, not calls"`)
	}
	return o, nil
}
