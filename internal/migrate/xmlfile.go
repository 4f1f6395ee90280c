package migrate

import (
	"bufio"
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"strconv"
	"strings"

	"muster/internal/format/text"
	"muster/internal/format/xmltree"
)

// maxNested is the deepest nesting of an XML file that is read at all.
const maxNested = 10_000

// xmlFile reads XML in bounded memory.
type xmlFile struct {
	d      *xml.Decoder
	in     io.Reader
	budget int // bytes that the current token may still read
	depth  int
}

func newXMLFile(r io.Reader) *xmlFile {
	f := &xmlFile{in: r, budget: maxRecord}
	f.d = text.NewXMLDecoder(bufio.NewReaderSize(f, 64<<10))
	return f
}

// Read implements io.Reader for the decoder.
func (f *xmlFile) Read(b []byte) (int, error) {
	if f.budget <= 0 {
		return 0, errors.New("it has a tag or a text that is larger than 16 MiB")
	}
	n, err := f.in.Read(b)
	f.budget -= n
	return n, err
}

func (f *xmlFile) token() (xml.Token, error) {
	f.budget = maxRecord
	token, err := f.d.Token()
	switch token.(type) {
	case xml.StartElement:
		if f.depth++; f.depth > maxNested {
			return nil, errTooDeep
		}
	case xml.EndElement:
		f.depth--
	}
	return token, err
}

// child returns the next child of the current element; nil at its end, or at the end of the file.
func (f *xmlFile) child() (*xml.StartElement, error) {
	for {
		token, err := f.token()
		if err == io.EOF {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		switch t := token.(type) {
		case xml.StartElement:
			return &t, nil
		case xml.EndElement:
			return nil, nil
		}
	}
}

// each calls visit for the children of the current element, and skips what visit leaves unread of each.
func (f *xmlFile) each(visit func(*xml.StartElement) error) error {
	for level := f.depth; ; {
		el, err := f.child()
		if el == nil {
			return err
		}
		for err = visit(el); err == nil && f.depth > level; {
			_, err = f.token()
		}
		if err != nil {
			return err
		}
	}
}

// text returns the character data of the current element, cut off behind maxElement.
func (f *xmlFile) text() (string, error) {
	var b strings.Builder
	for level := f.depth; f.depth >= level; {
		token, err := f.token()
		if err != nil {
			return "", err
		}
		if t, ok := token.(xml.CharData); ok && b.Len() <= maxElement {
			b.Write(t)
		}
	}
	return b.String(), nil
}

// copy returns the current element with its namespace. refusal is set if it exceeds a limit; err if the file cannot be read on.
func (f *xmlFile) copy(start *xml.StartElement) (element string, refusal, err error) {
	var b strings.Builder
	scopes := []string{"?"}
	for token := xml.Token(*start); ; {
		switch t := token.(type) {
		case xml.StartElement:
			writeStart(&b, t, scopes[len(scopes)-1])
			scopes = append(scopes, t.Name.Space)
		case xml.CharData:
			_ = xml.EscapeText(&b, t) // a Builder takes all
		case xml.EndElement:
			b.WriteString("</" + t.Name.Local + ">")
			if scopes = scopes[:len(scopes)-1]; len(scopes) == 1 {
				return b.String(), nil, nil
			}
		}
		if b.Len() > maxElement {
			return "", errTooLarge, nil
		} else if len(scopes) > maxElementDepth {
			return "", errTooDeep, nil
		}
		if token, err = f.token(); err != nil {
			return "", nil, err
		}
	}
}

// Restrict rewrites one element as restricted XML (RFC 6120 section 11.1), within the limits of an imported element.
func Restrict(text string) (string, error) {
	f := newXMLFile(strings.NewReader(text))
	var out string
	err := f.each(func(el *xml.StartElement) error {
		if out != "" {
			return errors.New("there is data after the closing tag")
		}
		element, refusal, err := f.copy(el)
		out = element
		return cmp.Or(err, refusal)
	})
	return out, err
}

func writeStart(b *strings.Builder, t xml.StartElement, scope string) {
	b.WriteString("<" + t.Name.Local)
	if t.Name.Space != scope {
		b.WriteString(" xmlns='" + xmltree.Escape(strings.Replace(t.Name.Space, nsPIEOld, nsPIE, 1)) + "'")
	}
	seen := map[xml.Name]bool{}
	for i, a := range t.Attr {
		name := a.Name.Local
		switch {
		case seen[a.Name], a.Name.Space == "xmlns", a.Name == xml.Name{Local: "xmlns"}:
			continue
		case a.Name.Space == "xml", a.Name.Space == "http://www.w3.org/XML/1998/namespace":
			name = "xml:" + name
		case a.Name.Space != "":
			prefix := "p" + strconv.Itoa(i)
			b.WriteString(" xmlns:" + prefix + "='" + xmltree.Escape(a.Name.Space) + "'")
			name = prefix + ":" + name
		}
		seen[a.Name] = true
		b.WriteString(" " + name + "='" + xmltree.Escape(a.Value) + "'")
	}
	b.WriteString(">")
}

func attr(start *xml.StartElement, name string) string {
	for _, a := range start.Attr {
		if a.Name.Local == name && a.Name.Space == "" {
			return a.Value
		}
	}
	return ""
}
