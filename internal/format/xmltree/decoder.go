package xmltree

import (
	"bytes"
	"encoding/xml"

	"muster/internal/format/text"
)

// NewDecoder returns a decoder for an XML document, in the character encoding that its byte-order mark or
// XML declaration names.
func NewDecoder(b []byte) *xml.Decoder { return text.NewXMLDecoder(bytes.NewReader(b)) }
