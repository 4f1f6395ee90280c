package styling

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	webURL = regexp.MustCompile(`(?i)^https?://.`)
	// Clients find the end of such a URL without help: it has no brackets, and does not end in punctuation.
	plainURL = regexp.MustCompile(`^[^/]+//[^()\[\]{}]+[^()\[\]{}.,;:!?'*_~]$`)
)

// Punctuation that clients do not take for a part of an adjacent URL.
const (
	opening = `([{"'*_~`
	closing = `)]}"'*_~.,;:!?`
)

// fullWidthPunctuation ends a URL, because Chinese and Japanese are written without spaces.
const fullWidthPunctuation = "，。、！？；：（）「」『』【】《》〈〉［］｛｝“”‘’…"

// link returns a label followed by its URL in parentheses.
func link(label []piece, address string) []piece {
	address = strings.TrimSpace(address)
	target := piece{Text, address}
	if webURL.MatchString(address) {
		target = piece{Link, escapeURL(address)}
	}
	var text strings.Builder
	for _, p := range label {
		text.WriteString(p.text)
	}
	switch {
	case address == "":
		return label
	case text.Len() == 0 || text.String() == address:
		return []piece{target}
	}
	return slices.Concat(label, []piece{{Text, " ("}, target, {Text, ")"}})
}

// escapeURL percent-encodes the characters at which a link would end.
func escapeURL(address string) string {
	var out strings.Builder
	for _, r := range address {
		if unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || strings.ContainsRune("<>\"`"+fullWidthPunctuation, r) {
			out.WriteString(url.PathEscape(string(r)))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// delimitLinks joins pieces. A URL whose start or end would be ambiguous gets angle brackets (RFC 3986 appendix C).
func delimitLinks(pieces []piece) string {
	var out strings.Builder
	for i, p := range pieces {
		if p.kind == Link && !(plainURL.MatchString(p.text) && startsWord(pieces[:i]) && endsWord(pieces[i+1:])) {
			p.text = "<" + p.text + ">"
		}
		out.WriteString(p.text)
	}
	return out.String()
}

func startsWord(before []piece) bool {
	for _, p := range slices.Backward(before) {
		if rest := strings.TrimRight(p.text, opening); rest != "" {
			return strings.ContainsAny(rest[len(rest)-1:], " \t\n")
		}
	}
	return true
}

func endsWord(after []piece) bool {
	for _, p := range after {
		if rest := strings.TrimLeft(p.text, closing); rest != "" {
			return strings.ContainsAny(rest[:1], " \t\n")
		}
	}
	return true
}
