package csta

import (
	"bytes"
	"encoding/xml"
	"io"
	"strings"

	"muster/internal/fault"
	"muster/internal/pidf"
)

// Bounds of a parsed document. Real ones have a few dozen elements.
const (
	maxSize     = 32 << 10 // bytes
	maxDepth    = 12
	maxElements = 1000
)

// Element is an XML element. Names are local: a document's namespace is checked at its root only.
type Element struct {
	Name     string
	Text     string
	Children []*Element

	attributes []xml.Attr // of a parsed element
}

// Leaf returns an element with text.
func Leaf(name, text string) *Element { return &Element{Name: name, Text: text} }

// Group returns an element with children.
func Group(name string, children ...*Element) *Element { return Leaf(name, "").With(children...) }

// With appends the children that are not nil, and returns e.
func (e *Element) With(children ...*Element) *Element {
	for _, c := range children {
		if c != nil {
			e.Children = append(e.Children, c)
		}
	}
	return e
}

// Find returns the first descendant with that path; nil if there is none.
func (e *Element) Find(path ...string) *Element {
	if e == nil || len(path) == 0 {
		return e
	}
	for _, c := range e.Children {
		if c.Name == path[0] {
			return c.Find(path[1:]...)
		}
	}
	return nil
}

// Value returns the text of a descendant; "" if there is none.
func (e *Element) Value(path ...string) string {
	if found := e.Find(path...); found != nil {
		return found.Text
	}
	return ""
}

func (e *Element) attribute(name string) string {
	if e != nil {
		for _, a := range e.attributes {
			if a.Name == (xml.Name{Local: name}) {
				return a.Value
			}
		}
	}
	return ""
}

// Document serializes e as the root of a document.
func (e *Element) Document(namespace string) []byte {
	b := bytes.NewBufferString(`<?xml version="1.0" encoding="UTF-8"?>`)
	e.write(b, ` xmlns="`+namespace+`"`)
	return b.Bytes()
}

func (e *Element) write(b *bytes.Buffer, attributes string) {
	b.WriteString("<" + e.Name + attributes)
	if e.Text == "" && len(e.Children) == 0 {
		b.WriteString("/>")
		return
	}
	b.WriteByte('>')
	_ = xml.EscapeText(b, []byte(e.Text)) // a buffer does not fail
	for _, c := range e.Children {
		c.write(b, "")
	}
	b.WriteString("</" + e.Name + ">")
}

func malformed(text string) error { return fault.New(fault.BadRequest, "csta.parse", "", text) }

// parse reads a document. Faults: TooLarge, BadRequest.
func parse(b []byte) (root *Element, namespace string, err error) {
	if len(b) > maxSize {
		return nil, "", fault.New(fault.TooLarge, "csta.parse", "", "the XML document is too large")
	}
	var open []*Element
	var text []byte
	for d, count := pidf.NewDecoder(b), 0; ; {
		token, err := d.Token()
		if err == io.EOF && root != nil {
			return root, namespace, nil
		}
		if err != nil {
			return nil, "", malformed("the body is not well-formed XML")
		}
		switch t := token.(type) {
		case xml.Directive:
			return nil, "", malformed("the XML document must not have a DTD")
		case xml.StartElement:
			e := &Element{Name: t.Name.Local, attributes: t.Attr}
			switch count++; {
			case count > maxElements || len(open) == maxDepth:
				return nil, "", malformed("the XML document has too many elements or levels")
			case len(open) > 0:
				open[len(open)-1].With(e)
			case root != nil:
				return nil, "", malformed("the XML document has more than one root")
			default:
				root, namespace = e, t.Name.Space
			}
			open, text = append(open, e), text[:0]
		case xml.CharData:
			text = append(text, t...)
		case xml.EndElement:
			open[len(open)-1].Text = strings.TrimSpace(string(text))
			open, text = open[:len(open)-1], text[:0]
		}
	}
}
