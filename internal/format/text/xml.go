package text

import (
	"bufio"
	"encoding/xml"
	"io"
	"strings"
)

// NewXMLDecoder reads an XML document in the encoding that its byte order mark or else its XML declaration names.
func NewXMLDecoder(r io.Reader) *xml.Decoder {
	buffered := bufio.NewReader(r)
	start, _ := buffered.Peek(len("\ufeff")) // the decoder meets a read error again
	converted := marked(start) != ""

	r = buffered
	if converted {
		r, _ = NewReader(buffered, "") // UTF-8 is always known
	}

	d := xml.NewDecoder(r)
	d.CharsetReader = func(encoding string, rest io.Reader) (io.Reader, error) {
		// A second conversion could double the size. A declaration that was legible without one is not in UTF-16.
		if converted || strings.HasPrefix(strings.ToLower(encoding), "utf-16") {
			return rest, nil
		}
		converted = true
		return NewReader(rest, encoding)
	}
	return d
}
