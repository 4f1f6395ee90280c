package state

import (
	"html"
	"slices"
	"strings"
	"unicode"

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

// SearchText returns the folded text of all elements and attributes of the stanza, or the name of the transferred file.
// Text with invisible characters, such as a soft hyphen, is repeated without them, and so is the dot that İ keeps when it is folded.
func (r *Record) SearchText() string {
	text := Fold(r.searched())
	if visible := strings.ReplaceAll(strings.Map(dropInvisible, text), "i\u0307", "i"); len(visible) < len(text) {
		return text + "\n" + visible
	}
	return text
}

func (r *Record) searched() string {
	if r.Transfer != nil {
		return r.Transfer.Name
	}
	return strings.Join(r.lines(isSearched), "\n")
}

func isSearched(_, attribute string) bool { return !technical[attribute] }

func dropInvisible(r rune) rune {
	if r >= 0x80 && unicode.Is(unicode.Cf, r) {
		return -1
	}
	return r
}

func set(names string) map[string]bool {
	all := map[string]bool{}
	for name := range strings.FieldsSeq(names) {
		all[name] = true
	}
	return all
}

var (
	// technical attributes hold identifiers and keywords. All others are searched.
	technical = set("xmlns id sid type from to by jid var code stamp lang affiliation role password namespace for start end style class")
	// readable attributes hold text that clients display.
	readable = set("reason alt title label desc")
	// inline elements of XHTML can begin or end within a word.
	inline = set("a abbr b big cite code del em font i ins mark q s small span strong sub sup tt u")
)

// lines returns the text of the stanza's descendants, a line for each element and for each attribute that is wanted.
func (r *Record) lines(wanted func(element, attribute string) bool) (lines []string) {
	var attributes []string
	r.eachText(wanted, func(line string) { lines = append(lines, line) }, func(value string) { attributes = append(attributes, value) })
	for _, value := range attributes {
		if !slices.Contains(lines[:min(len(lines), maxCompared)], value) {
			lines = append(lines, value)
		}
	}
	return lines
}

// eachText calls line with the text of each of the stanza's descendants, and attribute with each wanted attribute's value.
func (r *Record) eachText(wanted func(element, attribute string) bool, line, attribute func(string)) {
	pieces := make([]string, 0, 4)
	flush := func() {
		if text := strings.Join(pieces, ""); strings.TrimSpace(text) != "" {
			line(text)
		}
		pieces = pieces[:0]
	}

	eachTag(r.XML, func(t tag) {
		name := localName(t.name)
		if len(pieces) > 0 && !inline[name] {
			flush()
		}
		if t.text != "" {
			pieces = append(pieces, html.UnescapeString(t.text))
		}

		for rest := t.attributes; t.level > 1; {
			var key, value string
			if key, value, rest = nextAttribute(rest); key == "" {
				break
			}
			if strings.TrimSpace(value) != "" && !strings.HasPrefix(key, "xmlns:") && wanted(name, localName(key)) {
				attribute(html.UnescapeString(value))
			}
		}
	})
	flush()
}

// maxCompared bounds the search for repeated lines.
const maxCompared = 32

func localName(name string) string { return name[strings.IndexByte(name, ':')+1:] }

// nextAttribute returns the first attribute in a part of a tag; key is empty if there is none.
func nextAttribute(s string) (key, value, rest string) {
	key, rest, _ = strings.Cut(s, "=")
	if rest == "" {
		return "", "", ""
	}
	value, rest, _ = strings.Cut(rest[1:], rest[:1])
	return strings.TrimSpace(key), value, rest
}

// Body returns the message's bodies, a line each: a message may have one for each language.
func (r *Record) Body() string { return r.childText("body") }

// Subject returns the message's subject.
func (r *Record) Subject() string { return r.childText("subject") }

// Thread returns the message's thread ID.
func (r *Record) Thread() string { return r.childText("thread") }

// Text returns what a reader can be shown: subject and body, followed by the text of other elements that says something
// else. Of a file transfer it returns the file's name, and of call signaling without text the step.
func (r *Record) Text() string {
	if r.Transfer != nil {
		return r.Transfer.Name
	}
	lines := r.lines(func(element, attribute string) bool {
		return readable[attribute] || element == "file" && attribute == "name"
	})
	if len(lines) == 0 {
		return r.signaling()
	}
	body := r.Body()
	if body == "" {
		return strings.Join(lines, "\n")
	}
	text, thread := strings.TrimPrefix(r.Subject()+"\n"+body, "\n"), r.Thread()
	all := []string{text}
	for i, line := range lines {
		if line != thread && (i >= maxCompared || !strings.Contains(text, strings.TrimSpace(line))) {
			all = append(all, line)
		}
	}
	return strings.Join(all, "\n")
}

func (r *Record) childText(name string) string {
	var lines []string
	eachTag(r.XML, func(t tag) {
		if t.opens && t.level == 2 && t.name == name && strings.TrimSpace(t.text) != "" {
			lines = append(lines, html.UnescapeString(t.text))
		}
	})
	return strings.Join(lines, "\n")
}

// tag is a start, end or empty-element tag, and the escaped character data behind it.
type tag struct {
	name, attributes, text string
	level                  int  // of its element; the stanza's own is 1
	opens                  bool // text is within its element
}

// eachTag calls fn for each tag of a canonical stanza, which has no comments or CDATA sections.
func eachTag(stanza []byte, fn func(tag)) {
	for xml, depth := string(stanza), 0; len(xml) > 1 && xml[0] == '<'; {
		end := tagEnd(xml)
		if end < 0 {
			return
		}
		t := tag{level: depth + 1}
		switch {
		case xml[1] == '/':
			t.level, depth = depth, depth-1
		case xml[end-1] != '/':
			t.opens, depth = true, depth+1
		}
		t.name, t.attributes, _ = strings.Cut(strings.Trim(xml[1:end], "/"), " ")
		xml = xml[end+1:]
		size := max(strings.IndexByte(xml, '<'), 0)
		t.text, xml = xml[:size], xml[size:]
		fn(t)
	}
}

// tagEnd returns the offset of the '>' that ends the tag at the start of xml, or -1.
func tagEnd(xml string) int {
	var quote byte
	for i := range len(xml) {
		switch c := xml[i]; {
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
