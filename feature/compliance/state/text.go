package state

import (
	"bytes"
	"html"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Fold returns text in the form in which it is searched: case-folded and in NFKC, so that full-width letters match.
func Fold(s string) string {
	for i := range len(s) {
		if s[i] >= 0x80 {
			return cases.Fold().String(norm.NFKC.String(s))
		}
	}
	return strings.ToLower(s)
}

// SearchText returns the folded text of all elements of the stanza, a line each, or the name of the transferred file.
func (r *Record) SearchText() string {
	if r.Transfer != nil {
		return Fold(r.Transfer.Name)
	}
	return Fold(r.allText())
}

// allText returns the text of all elements and the reason of a direct invitation, a line each.
func (r *Record) allText() string {
	var lines []string
	eachText(r.XML, func(_ []byte, _ int, text string) { lines = append(lines, text) })
	if reason := invitationReason(r.XML); reason != "" && !slices.Contains(lines, reason) {
		lines = append(lines, reason)
	}
	return strings.Join(lines, "\n")
}

var reasonAttribute = regexp.MustCompile(`<x xmlns=["']jabber:x:conference["'](?: [^ =]+=(?:"[^"]*"|'[^']*'))*? reason=("[^"]*"|'[^']*')`)

// invitationReason returns the reason of a direct invitation (XEP-0249), which is an attribute.
func invitationReason(xml []byte) string {
	if !bytes.Contains(xml, []byte("jabber:x:conference")) {
		return ""
	}
	match := reasonAttribute.FindSubmatch(xml)
	if match == nil {
		return ""
	}
	return html.UnescapeString(string(match[1][1 : len(match[1])-1]))
}

// Body returns the message's bodies, a line each: a message may have one for each language.
func (r *Record) Body() string { return r.childText("body") }

// Subject returns the message's subject.
func (r *Record) Subject() string { return r.childText("subject") }

// Thread returns the message's thread ID.
func (r *Record) Thread() string { return r.childText("thread") }

// Text returns what a reader is shown: the body, or else the text of all elements, or the name of the transferred file.
func (r *Record) Text() string {
	if r.Transfer != nil {
		return r.Transfer.Name
	}
	if body := r.Body(); body != "" {
		return strings.TrimPrefix(r.Subject()+"\n"+body, "\n")
	}
	return r.allText()
}

func (r *Record) childText(name string) string {
	var lines []string
	eachText(r.XML, func(element []byte, depth int, text string) {
		if depth == 2 && string(element) == name {
			lines = append(lines, text)
		}
	})
	return strings.Join(lines, "\n")
}

// eachText calls fn for each run of character data in a canonical stanza, which has no comments or CDATA sections.
// element is the name of the start tag before it, nil after an end tag. The stanza's own element has depth 1.
func eachText(xml []byte, fn func(element []byte, depth int, text string)) {
	depth := 0
	for len(xml) > 1 && xml[0] == '<' {
		end := tagEnd(xml)
		if end < 0 {
			return
		}
		var element []byte
		switch {
		case xml[1] == '/':
			depth--
		case xml[end-1] != '/':
			depth++
			element = xml[1:bytes.IndexAny(xml, " >")]
		}
		xml = xml[end+1:]
		size := bytes.IndexByte(xml, '<')
		if size < 0 {
			return
		}
		if len(bytes.TrimSpace(xml[:size])) > 0 {
			fn(element, depth, html.UnescapeString(string(xml[:size])))
		}
		xml = xml[size:]
	}
}

// tagEnd returns the offset of the '>' that ends the tag at the start of xml, or -1.
func tagEnd(xml []byte) int {
	var quote byte
	for i, c := range xml {
		switch {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
		case c == '>':
			return i
		}
	}
	return -1
}
