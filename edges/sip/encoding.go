package sip

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"io"
	"maps"
	"strings"

	"github.com/emiago/sipgo/sip"
)

const (
	encodings = "deflate, gzip, identity"
	maxBody   = 64 << 10 // bytes after decompression: the library's limit for an uncompressed request
)

// decompress removes the Content-Encoding of a request's body (RFC 3261 section 20.12), or returns the refusal.
func decompress(r *sip.Request) *sip.Response {
	codings := r.GetHeaders("Content-Encoding")
	if len(codings) == 0 || len(r.Body()) == 0 {
		return nil
	}
	var plain io.Reader
	var err error
	switch coding := value(r, "Content-Encoding"); {
	case len(codings) == 1 && coding == "identity":
		return nil
	case len(codings) == 1 && coding == "gzip":
		plain, err = gzip.NewReader(bytes.NewReader(r.Body()))
	case len(codings) == 1 && coding == "deflate":
		if plain, err = zlib.NewReader(bytes.NewReader(r.Body())); err != nil { // some senders omit the zlib header
			plain, err = flate.NewReader(bytes.NewReader(r.Body())), nil
		}
	default:
		return with(respond(r, sip.StatusUnsupportedMediaType, "Unsupported Encoding"), "Accept-Encoding", encodings)
	}
	var body []byte
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(plain, maxBody+1))
	}
	switch {
	case err != nil:
		return respond(r, sip.StatusBadRequest, "Bad Compressed Body")
	case len(body) > maxBody:
		return respond(r, sip.StatusRequestEntityTooLarge, "Body Too Large")
	}
	r.SetBody(body)
	return nil
}

// newParser returns the library's parser, corrected to accept any linear white space in CSeq (RFC 3261 section 25.1).
// A handler cannot do this, because transactions are matched by the CSeq method.
func newParser() *sip.Parser {
	headers := maps.Clone(sip.DefaultHeadersParser())
	strict := headers["cseq"]
	headers["cseq"] = func(name []byte, value string) (sip.Header, error) {
		return strict(name, strings.Join(strings.Fields(value), " "))
	}
	return sip.NewParser(sip.WithHeadersParsers(headers))
}
