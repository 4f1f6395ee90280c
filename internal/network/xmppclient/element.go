package xmppclient

import "encoding/xml"

// Element is a received XML element. The zero value stands for a missing one.
type Element struct {
	XMLName  xml.Name
	Attrs    []xml.Attr `xml:",any,attr"`
	Text     string     `xml:",chardata"`
	Children Elements   `xml:",any"`
}

// Exists reports whether the element was found.
func (e Element) Exists() bool { return e.XMLName.Local != "" }

// Attr returns the value of an attribute; "" if it is missing.
func (e Element) Attr(name string) string {
	for _, a := range e.Attrs {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

// Elements are the children of an element.
type Elements []Element

// Find returns the first element with a namespace and name, or the zero Element.
func (all Elements) Find(space, name string) Element {
	for _, e := range all {
		if e.XMLName == (xml.Name{Space: space, Local: name}) {
			return e
		}
	}
	return Element{}
}
