package archive

import (
	"bytes"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"muster/router/stanza"
)

const (
	nsFileSharing  = "urn:xmpp:sfs:0"           // XEP-0447
	nsFileMetadata = "urn:xmpp:file:metadata:0" // XEP-0446
)

// TextMatcher returns the normalized words of a full-text search, and the test of whether a message has them all.
func TextMatcher(search string) (words []string, has func(*stanza.Packet) bool) {
	words = strings.Fields(plain(search))
	return words, func(p *stanza.Packet) bool {
		text := plain(searchText(p))
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) })
	}
}

// plain returns a text without case, accents and invisible characters. The search index must preserve each of its
// steps (gramindex.Query.Contains).
func plain(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
		text = cases.Fold().String(strings.Map(dropIgnored, norm.NFKD.String(text)))
	}
	return strings.ToLower(text) // also after folding, which swaps the cases of Cherokee
}

func dropIgnored(r rune) rune {
	if unicode.In(r, unicode.M, unicode.Cf) {
		return -1
	}
	return r
}

// searchText returns the text that a full-text search covers: a message's body, and the URL and name of its file.
func searchText(p *stanza.Packet) string {
	var parts []string
	if body, ok := p.Child(stanza.NSClient, "body"); ok {
		parts = appendWithDecodedURL(parts, p.Element(body).Text())
	}
	if attachment, ok := p.Child(stanza.NSOOB, "x"); ok {
		parts = appendWithDecodedURL(parts, p.Element(attachment).Find(stanza.NSOOB, "url").Text())
	}
	if sharing, ok := p.Child(nsFileSharing, "file-sharing"); ok {
		parts = append(parts, p.Element(sharing).Find(nsFileMetadata, "file").Find(nsFileMetadata, "name").Text())
	}
	return strings.Join(parts, "\n")
}

// DerivedText returns the text that a search covers in a canonical stanza, if that may be more than the stanza's
// character data: a decoded URL, or text that is joined around a child element. Otherwise it returns "" without parsing.
func DerivedText(xml []byte) string {
	if bytes.IndexByte(xml, '%') < 0 && !hasTextBeforeElement(xml) {
		return ""
	}

	p, err := stanza.ParsePacket(xml)
	if err != nil {
		return ""
	}
	return searchText(p)
}

func hasTextBeforeElement(xml []byte) bool {
	for {
		i := bytes.IndexByte(xml, '<')
		if i < 0 || i == len(xml)-1 {
			return false
		}
		if i > 0 && xml[i-1] != '>' && xml[i+1] != '/' {
			return true
		}
		xml = xml[i+1:]
	}
}

// appendWithDecodedURL appends a text and, if it is a URL, its path without percent-encoding. Many clients name a file
// only there.
func appendWithDecodedURL(parts []string, text string) []string {
	parts = append(parts, text)
	if !strings.Contains(text, "%") {
		return parts
	}

	if link, err := url.Parse(strings.TrimSpace(text)); err == nil && link.Host != "" {
		return append(parts, link.Path)
	}
	return parts
}
