// Package soap reads and writes XML documents, SOAP 1.1 and 1.2 envelopes, and WSDL.
//
// Callers: the web services edge, and the features that answer its requests. Invariants: parsing takes time and memory
// in proportion to a bounded input; DTDs and entities are refused; written text and attributes are always escaped.
package soap

import (
	"bytes"
	"encoding/xml"
	"io"
	"strings"

	"muster/internal/fault"
	"muster/internal/pidf"
)

// Limits of a document. A subscription to 5,000 contacts has about 350 KiB.
const (
	MaxSize     = 512 << 10 // bytes
	maxDepth    = 24
	maxElements = 20_000
	maxAttrs    = 64 // of one element
)

// Element is an XML element. All methods that read accept nil, which stands for an absent element.
type Element struct {
	Space    string // namespace; when writing, "" inherits the parent's
	Name     string
	Attrs    []xml.Attr
	Text     string
	Children []*Element
	raw      []byte
}

// New returns an element with the children that are not nil.
func New(name string, children ...*Element) *Element { return (&Element{Name: name}).Add(children...) }

// Text returns an element that contains only text.
func Text(name, text string) *Element { return &Element{Name: name, Text: text} }

// Embed returns an element that contains a well-formed document, which is written as it is, without its XML declaration.
func Embed(name string, document []byte) *Element {
	if bytes.HasPrefix(document, []byte("<?xml")) {
		_, document, _ = bytes.Cut(document, []byte("?>"))
	}
	return &Element{Name: name, raw: bytes.TrimSpace(document)}
}

// Embedded returns the document that was given to Embed.
func (e *Element) Embedded() []byte { return append([]byte(xml.Header), e.raw...) }

// Add appends the children that are not nil.
func (e *Element) Add(children ...*Element) *Element {
	for _, c := range children {
		if c != nil {
			e.Children = append(e.Children, c)
		}
	}
	return e
}

// Set adds an attribute, unless its value is empty.
func (e *Element) Set(name, value string) *Element {
	if value != "" {
		e.Attrs = append(e.Attrs, xml.Attr{Name: xml.Name{Local: name}, Value: value})
	}
	return e
}

// In sets the namespace.
func (e *Element) In(space string) *Element {
	e.Space = space
	return e
}

// Child returns the first child with a local name. Clients disagree about the namespaces of children, so any matches.
func (e *Element) Child(name string) *Element {
	if e != nil {
		for _, c := range e.Children {
			if c.Name == name {
				return c
			}
		}
	}
	return nil
}

// All returns the children with a local name.
func (e *Element) All(name string) (all []*Element) {
	if e != nil {
		for _, c := range e.Children {
			if c.Name == name {
				all = append(all, c)
			}
		}
	}
	return all
}

// Value returns the text without surrounding white space.
func (e *Element) Value() string {
	if e == nil {
		return ""
	}
	return strings.TrimSpace(e.Text)
}

// Attr returns the value of an attribute without surrounding white space.
func (e *Element) Attr(name string) string {
	if e != nil {
		for _, a := range e.Attrs {
			if a.Name.Local == name {
				return strings.TrimSpace(a.Value)
			}
		}
	}
	return ""
}

// Bool reads an xsd:boolean in any letter case. The empty string is false.
func Bool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "1":
		return true, true
	case "false", "0", "":
		return false, true
	}
	return false, false
}

// Document returns the element as a UTF-8 document.
func (e *Element) Document() []byte {
	b := bytes.NewBufferString(xml.Header)
	e.write(b, "")
	return b.Bytes()
}

func (e *Element) write(b *bytes.Buffer, inherited string) {
	b.WriteString("<" + e.Name)
	if e.Space != "" && e.Space != inherited {
		inherited = e.Space
		writeAttr(b, "xmlns", e.Space)
	}
	for _, a := range e.Attrs {
		if a.Name.Space == "" {
			writeAttr(b, a.Name.Local, a.Value)
		}
	}
	if e.Text == "" && len(e.Children) == 0 && len(e.raw) == 0 {
		b.WriteString("/>")
		return
	}
	b.WriteByte('>')
	_ = xml.EscapeText(b, []byte(e.Text)) // a buffer never fails
	b.Write(e.raw)
	for _, c := range e.Children {
		c.write(b, inherited)
	}
	b.WriteString("</" + e.Name + ">")
}

func writeAttr(b *bytes.Buffer, name, value string) {
	b.WriteString(" " + name + `="`)
	_ = xml.EscapeText(b, []byte(value))
	b.WriteByte('"')
}

// ErrTooLarge is the fault for a document above MaxSize.
var ErrTooLarge error = fault.New(fault.TooLarge, "soap.parse", "", "the XML document is larger than 512 KiB")

func malformed(text string) error { return fault.New(fault.BadRequest, "soap.parse", "", text) }

// Parse reads a document in the encoding that its byte-order mark or XML declaration names. Faults: TooLarge, BadRequest.
func Parse(b []byte) (*Element, error) {
	if len(b) > MaxSize {
		return nil, ErrTooLarge
	}
	d, p := pidf.NewDecoder(b), parser{}
	for {
		token, err := d.Token()
		switch {
		case err == io.EOF && p.root != nil:
			return p.root, nil
		case err != nil:
			return nil, malformed("the body is not well-formed XML")
		}
		if err := p.token(token); err != nil {
			return nil, err
		}
	}
}

type parser struct {
	root     *Element
	open     []*Element
	text     [maxDepth][]byte // of the open elements
	elements int
}

func (p *parser) token(token xml.Token) error {
	depth := len(p.open)
	switch t := token.(type) {
	case xml.Directive:
		return malformed("a DTD is not allowed")
	case xml.StartElement:
		if p.elements++; p.elements > maxElements || depth == maxDepth || len(t.Attr) > maxAttrs {
			return fault.New(fault.TooLarge, "soap.parse", "", "the XML document has too many elements or attributes, or is nested too deeply")
		}
		e := &Element{Space: t.Name.Space, Name: t.Name.Local}
		for _, a := range t.Attr {
			if a.Name.Space != "xmlns" && a.Name.Local != "xmlns" {
				e.Attrs = append(e.Attrs, a)
			}
		}
		switch {
		case depth > 0:
			p.open[depth-1].Add(e)
		case p.root != nil:
			return malformed("the XML document has more than one root element")
		default:
			p.root = e
		}
		p.open, p.text[depth] = append(p.open, e), p.text[depth][:0]
	case xml.EndElement:
		p.open[depth-1].Text, p.open = string(p.text[depth-1]), p.open[:depth-1]
	case xml.CharData:
		if depth > 0 {
			p.text[depth-1] = append(p.text[depth-1], t...)
		} else if len(bytes.TrimSpace(t)) > 0 {
			return malformed("the body is not well-formed XML")
		}
	}
	return nil
}
