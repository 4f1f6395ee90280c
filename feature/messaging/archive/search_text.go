package archive

import (
	"net/url"
	"strings"

	"muster/router/stanza"
)

const (
	nsFileSharing  = "urn:xmpp:sfs:0"           // XEP-0447
	nsFileMetadata = "urn:xmpp:file:metadata:0" // XEP-0446
)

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
