// Package text converts bytes to UTF-8, for every file or request body that Muster reads as text.
//
// Invariants: a byte order mark decides; without one, the encoding is the one that the user or the format names, or
// else UTF-8. Nothing is guessed.
package text

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// EncodingError reports bytes that are no text in the encoding in which they were read.
type EncodingError struct {
	Line     int // from 1
	Encoding string
	NUL      bool // the line has a NUL character, as UTF-16 without a byte order mark does
}

// Error implements error.
func (e *EncodingError) Error() string {
	return fmt.Sprintf("line %d is not in %s", e.Line, e.Encoding)
}

// NewReader converts a stream to UTF-8. encoding applies unless there is a byte order mark; "" is UTF-8. Invalid UTF-8
// passes unchanged, so that the caller can name its line. The only error is an unknown encoding.
func NewReader(r io.Reader, encoding string) (io.Reader, error) {
	d, err := decoder(encoding)
	if err != nil {
		return nil, err
	}
	return transform.NewReader(r, d), nil
}

// Convert is NewReader for bytes.
func Convert(raw []byte, encoding string) ([]byte, error) {
	d, err := decoder(encoding)
	if err != nil {
		return nil, err
	}
	converted, _, err := transform.Bytes(d, raw)
	return converted, err
}

// Decode is Convert for a text that must be valid. The result has "\n" as its only line end. Invalid UTF-8 and NUL
// characters, which UTF-16 without a byte order mark has, give an *EncodingError.
func Decode(raw []byte, encoding string) (string, error) {
	converted, err := Convert(raw, encoding)
	if err != nil {
		return "", err
	}

	s := strings.ReplaceAll(strings.ReplaceAll(string(converted), "\r\n", "\n"), "\r", "\n")
	number := 0
	for line := range strings.Lines(s) {
		number++
		if nul := strings.Contains(line, "\x00"); nul || !utf8.ValidString(line) {
			return "", &EncodingError{Line: number, Encoding: EncodingOf(raw, encoding), NUL: nul}
		}
	}
	return s, nil
}

// FirstLine returns the first line of a file that holds a secret.
func FirstLine(raw []byte) (string, error) {
	s, err := Decode(raw, "")
	if err != nil {
		return "", errors.New("it contains invalid UTF-8: save it as UTF-8")
	}
	line, _, _ := strings.Cut(s, "\n")
	return line, nil
}

// EncodingOf names the encoding in which Decode reads raw, for messages.
func EncodingOf(raw []byte, encoding string) string {
	return cmp.Or(marked(raw), encoding, "UTF-8")
}

// marked returns the encoding of the byte order mark at the start of raw, or "".
func marked(raw []byte) string {
	switch {
	case bytes.HasPrefix(raw, []byte("\ufeff")):
		return "UTF-8"
	case bytes.HasPrefix(raw, []byte("\xff\xfe")), bytes.HasPrefix(raw, []byte("\xfe\xff")):
		return "UTF-16"
	}
	return ""
}

// decoder accepts the names that browsers know, and IANA's for the rest, such as cp850 of the Windows console.
func decoder(name string) (transform.Transformer, error) {
	encoding, err := htmlindex.Get(cmp.Or(name, "utf-8"))
	if err != nil {
		encoding, _ = ianaindex.IANA.Encoding(name) // nil for an unknown or unsupported one
	}

	switch encoding {
	case nil:
		return nil, fmt.Errorf("unknown encoding %q: use windows-1252 (Western Europe), windows-1250 (Central Europe), "+
			"windows-1251 (Cyrillic), gb18030 or big5 (Chinese), shift_jis (Japanese), macintosh, cp850 (Windows console) or utf-16", name)
	case unicode.UTF8: // its decoder would replace invalid bytes unnoticed
		return unicode.BOMOverride(transform.Nop), nil
	}
	return unicode.BOMOverride(encoding.NewDecoder()), nil
}
