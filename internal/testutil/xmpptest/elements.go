package xmpptest

import (
	"encoding/xml"
	"io"
	"slices"

	"muster/internal/format/xmltree"
)

// Next returns the next stream header, which is named "stream", or the next child of the stream. It sets no deadline.
// The error is io.EOF at the closing tag.
func (s *Stream) Next() (*xmltree.Element, error) {
	if s.decoder == nil {
		s.decoder = xml.NewDecoder(input{s})
	}

	var open []*xmltree.Element
	for {
		token, err := s.decoder.Token()
		if err != nil {
			return nil, err
		}

		last := len(open) - 1
		switch t := token.(type) {
		case xml.StartElement:
			attrs := slices.DeleteFunc(t.Attr, func(a xml.Attr) bool { return a.Name.Local == "xmlns" })
			e := &xmltree.Element{Space: t.Name.Space, Name: t.Name.Local, Attrs: attrs}
			if last < 0 && e.Name == "stream" {
				return e, nil
			}
			open = append(open, e)
		case xml.CharData:
			if last >= 0 {
				open[last].Text += string(t)
			}
		case xml.EndElement:
			if last < 0 {
				return nil, io.EOF
			}
			if last == 0 {
				return open[0], nil
			}
			open[last-1].Add(open[last])
			open = open[:last]
		}
	}
}

// input is an io.ByteReader, so that the decoder reads nothing beyond an element.
type input struct{ *Stream }

func (in input) ReadByte() (byte, error) {
	for len(in.unread) == 0 {
		if err := in.fill(); err != nil {
			return 0, err
		}
	}
	b := in.unread[0]
	in.unread = in.unread[1:]
	return b, nil
}
