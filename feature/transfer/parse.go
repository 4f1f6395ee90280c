package transfer

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"

	"muster/router/stanza"
)

// parse reads the children of an account. What clients may send in one stanza does not bound them: an account has
// hundreds of elements. Each that is stored is checked as if its client had sent it.
func parse(text string) (*stanza.Element, error) {
	d := xml.NewDecoder(strings.NewReader("<user xmlns='" + nsData + "'>" + text + "</user>"))
	token, err := d.Token()
	if err != nil {
		return nil, err
	}
	el, err := element(d, token.(xml.StartElement), 1)
	if err == nil {
		if _, err = d.Token(); err == nil {
			return nil, errors.New("there is data after the closing tag")
		} else if err == io.EOF {
			err = nil
		}
	}
	return el, err
}

// maxDepth is deeper than any account is.
const maxDepth = 50

func element(d *xml.Decoder, start xml.StartElement, depth int) (*stanza.Element, error) {
	if depth > maxDepth {
		return nil, errors.New("it is nested too deeply")
	}
	el := &stanza.Element{Space: start.Name.Space, Local: start.Name.Local}
	for _, a := range start.Attr {
		switch a.Name.Space {
		case "":
			if a.Name.Local != "xmlns" {
				el.Attrs = append(el.Attrs, stanza.Attr{Local: a.Name.Local, Value: a.Value})
			}
		case "xml", stanza.NSXML:
			el.Attrs = append(el.Attrs, stanza.Attr{Space: stanza.NSXML, Local: a.Name.Local, Value: a.Value})
		}
	}
	for {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		switch t := token.(type) {
		case xml.EndElement:
			return el, nil
		case xml.CharData:
			el.Children = append(el.Children, stanza.Node{Text: string(t)})
		case xml.StartElement:
			child, err := element(d, t, depth+1)
			if err != nil {
				return nil, err
			}
			el.Children = append(el.Children, stanza.Node{Elem: child})
		}
	}
}

// stored returns an element as it is kept; false if no client could have sent it.
func stored(el *stanza.Element) ([]byte, bool) {
	again, err := stanza.ParseElement(el.Append(nil))
	if err != nil {
		return nil, false
	}
	return again.Append(nil), true
}
