package wire

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"
)

// LongestPause bounds a peer's Retry-After.
const LongestPause = time.Hour

// cutOutside is strings.Cut for a separator outside quoted strings and angle brackets.
func cutOutside(text string, separator byte) (before, after string, found bool) {
	var closing byte
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case closing == '"' && c == '\\':
			i++
		case closing != 0:
			if c == closing {
				closing = 0
			}
		case c == '"':
			closing = '"'
		case c == '<':
			closing = '>'
		case c == separator:
			return text[:i], text[i+1:], true
		}
	}
	return text, "", false
}

// Split returns the non-empty parts of a header value, trimmed. Quoted strings and URIs in angle brackets stay whole.
func Split(text string, separator byte) (parts []string) {
	for text != "" {
		var part string
		part, text, _ = cutOutside(text, separator)
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// Parameter returns a parameter of a header value in lower case, or "".
func Parameter(header, name string) string {
	_, params, _ := cutOutside(strings.ToLower(header), ';')
	return parseParams(params).GetOr(name, "")
}

// Tag returns the tag of a From or To value, or "".
func Tag(header string) string {
	_, params, _ := cutOutside(header, ';')
	return TagOf(parseParams(params))
}

// TagOf returns the tag among the parameters of From or To, or "".
func TagOf(params sip.HeaderParams) string { return params.GetOr("tag", "") }

// Header returns the value of a message's first header of that name, or "".
func Header(m interface{ GetHeader(string) sip.Header }, name string) string {
	if h := m.GetHeader(name); h != nil {
		return h.Value()
	}
	return ""
}

// Source returns the address from which a message came; the zero value if it is unknown.
func Source(m sip.Message) netip.AddrPort {
	source, _ := netip.ParseAddrPort(m.Source())
	return netip.AddrPortFrom(source.Addr().Unmap(), source.Port())
}

// Values returns the comma-separated values of all headers of a name.
func Values(m sip.Message, name string) (all []string) {
	for _, h := range m.GetHeaders(name) {
		all = append(all, Split(h.Value(), ',')...)
	}
	return all
}

// Requires reports whether a message requires an option tag.
func Requires(m sip.Message, tag string) bool {
	return slices.ContainsFunc(Values(m, "Require"), func(v string) bool { return strings.EqualFold(v, tag) })
}

// RetryAfter returns a response's Retry-After, or 0.
func RetryAfter(res *sip.Response) time.Duration {
	text := Header(res, "Retry-After")
	if i := strings.IndexAny(text, "; ("); i >= 0 { // parameters or a comment
		text = text[:i]
	}
	return Pause(text)
}

// Pause reads a number of seconds that a peer asks to wait, up to LongestPause; 0 if it is malformed.
func Pause(seconds string) time.Duration {
	n, _ := strconv.ParseUint(seconds, 10, 32)
	return min(time.Duration(n)*time.Second, LongestPause)
}

// Token returns a header without its parameters, in lower case: "presence" of "Presence;id=1"; "" if there is none.
func Token(m interface{ GetHeader(string) sip.Header }, name string) string {
	h := m.GetHeader(name)
	if h == nil {
		return ""
	}
	v, _, _ := strings.Cut(h.Value(), ";")
	return strings.ToLower(strings.TrimSpace(v))
}

// Lists reports whether a header names a type.
func Lists(res *sip.Response, header, name string) bool {
	for _, h := range res.GetHeaders(header) {
		if strings.Contains(strings.ToLower(h.Value()), name) {
			return true
		}
	}
	return false
}

// AcceptedType returns which of several types a watcher takes; "" for the first, which is also that of who does not say.
func AcceptedType(r *sip.Request, types string) (string, bool) {
	var all []string
	for _, h := range r.GetHeaders("Accept") {
		for t := range strings.SplitSeq(h.Value(), ",") {
			t, _, _ = strings.Cut(t, ";")
			all = append(all, strings.ToLower(strings.TrimSpace(t)))
		}
	}
	if len(all) == 0 {
		return "", true
	}
	for i, offered := range strings.Split(types, ", ") {
		for _, t := range all {
			if t == offered || t == "*/*" || t == "application/*" {
				if i == 0 {
					return "", true
				}
				return offered, true
			}
		}
	}
	return "", false
}

// PresenceTypes are the types of presence that are read; phones of the call manager's maker call it by its older name.
const PresenceTypes = "application/pidf+xml, application/cpim-pidf+xml"

// BranchMark is in the branch of all requests of this cluster, by which it knows those that come back.
func BranchMark(key []byte) string {
	sum := sha256.Sum256(append([]byte("via\x00"), key...))
	return "." + hex.EncodeToString(sum[:6])
}
