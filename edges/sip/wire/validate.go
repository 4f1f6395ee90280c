package wire

import (
	"slices"
	"strings"

	"github.com/emiago/sipgo/sip"
)

// Limits of a request, within MaxFrame.
const (
	MaxHeaders = 256     // Microsoft clients send one header per option tag, and each proxy adds several
	MaxHeader  = 8 << 10 // bytes of a value; a Kerberos ticket or a signed route set has several thousand
	MaxName    = 256     // bytes of a Call-ID, a tag, a user name
)

// Statuses that the library has no name for.
const (
	statusConditionFailed   = 412 // RFC 3903
	statusUnsupportedScheme = 416
	StatusBadEvent          = 489 // RFC 6665
	StatusRequestPending    = 491
)

// Check holds a request to RFC 3261 section 8.2 before anything else looks at it. nil: it may go on.
// The caller itself handles or refuses the option tags in deferred.
func Check(r *sip.Request, deferred ...string) *sip.Response {
	bad := func(why string) *sip.Response { return Respond(r, sip.StatusBadRequest, why) }
	seen := map[string]int{}
	headers := r.Headers()
	if len(headers) > MaxHeaders {
		return bad("Too Many Headers")
	}
	for _, h := range headers {
		if len(h.Value()) > MaxHeader && !strings.EqualFold(h.Name(), "ms-text-format") { // that one carries a whole message
			return bad("Header Too Long")
		}
		if strings.ContainsAny(h.Value(), "\r\n\x00") { // many of them are sent back in other messages
			return bad("Line Break In Header")
		}
		seen[strings.ToLower(h.Name())]++
	}
	for _, name := range []string{"from", "to", "call-id", "cseq", "content-length", "content-type", "expires", "event", "max-forwards"} {
		if seen[name] > 1 {
			return bad("Repeated " + name)
		}
	}
	from, to, id, cseq, via := r.From(), r.To(), r.CallID(), r.CSeq(), r.Via()
	if from == nil || to == nil || id == nil || cseq == nil || via == nil {
		return bad("Missing Header")
	}
	tag, _ := from.Params.Get("tag")
	own, _ := to.Params.Get("tag")
	scheme := strings.ToLower(r.Recipient.Scheme)
	length := r.ContentLength()
	switch {
	case r.SipVersion != "SIP/2.0":
		return Respond(r, sip.StatusVersionNotSupported, "Version Not Supported")
	case scheme != "sip" && scheme != "sips" && scheme != "pres" && scheme != "im":
		return Respond(r, statusUnsupportedScheme, "Unsupported URI Scheme")
	case cseq.MethodName != r.Method:
		return bad("CSeq Method Mismatch")
	case tag == "":
		return bad("No Tag In From")
	case len(*id) == 0 || len(*id) > MaxName || len(tag) > MaxName || len(own) > MaxName || len(r.Recipient.User) > MaxName || len(from.Address.User) > MaxName:
		return bad("Name Too Long")
	case length != nil && int(*length) > len(r.Body()):
		return bad("Body Cut Off")
	case unknownExtensions(r, deferred) != "":
		return With(Respond(r, sip.StatusBadExtension, "Bad Extension"), "Unsupported", unknownExtensions(r, deferred))
	}
	return nil
}

// extensions are the option tags that a request may require.
var extensions = map[sip.RequestMethod][]string{sip.SUBSCRIBE: {ListExtension, ContainedListExtension}, sip.REGISTER: {PathExtension}, sip.INVITE: {TimerExtension}, sip.UPDATE: {TimerExtension}}

// unknownExtensions returns what a request insists on and nobody here knows, separated by commas.
func unknownExtensions(r *sip.Request, deferred []string) string {
	var all []string
	for _, name := range Values(r, "Require") {
		if tag := strings.ToLower(name); !slices.Contains(extensions[r.Method], tag) && !slices.Contains(deferred, tag) {
			all = append(all, name)
		}
	}
	return strings.Join(all, ", ")
}

// shortNames are the headers that the library does not know by their short names (RFC 3261 section 7.3.3).
var shortNames = map[string]string{"e": "Content-Encoding", "k": "Supported", "o": "Event", "s": "Subject", "u": "Allow-Events"}

// Expand gives a request's headers their long names as well.
func Expand(r *sip.Request) {
	for _, h := range r.Headers() {
		if long := shortNames[strings.ToLower(h.Name())]; long != "" {
			r.AppendHeader(sip.NewHeader(long, h.Value()))
		}
	}
}

// The option tags that requests may require.
const (
	ListExtension          = "eventlist"                // RFC 4662
	ContainedListExtension = "recipient-list-subscribe" // RFC 5367
	PathExtension          = "path"                     // RFC 3327
	TimerExtension         = "timer"                    // RFC 4028
	ReliableExtension      = "100rel"                   // RFC 3262
)
