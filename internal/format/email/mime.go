package email

import (
	"bytes"
	"encoding/base64"
	"mime"
	"net/mail"
	"strings"

	"golang.org/x/net/idna"
)

// boundary cannot occur in base64.
const boundary = "=_muster_"

// Header writes a header field whose value is already encoded; nothing if it is empty.
func Header(w *bytes.Buffer, name, value string) {
	if value != "" {
		w.WriteString(name + ": " + value + "\r\n")
	}
}

// TextHeader writes a header field with any text (RFC 2047).
func TextHeader(w *bytes.Buffer, name, value string) {
	Header(w, name, fold(mime.BEncoding.Encode("utf-8", value)))
}

func fold(encoded string) string { return strings.ReplaceAll(encoded, "?= =?", "?=\r\n =?") }

// BeginParts writes the last header fields of a multipart message.
func BeginParts(w *bytes.Buffer) {
	Header(w, "MIME-Version", "1.0")
	Header(w, "Content-Type", `multipart/mixed; boundary="`+boundary+`"`)
}

// BeginAlternatives is BeginParts for versions of one text, of which the last is preferred.
func BeginAlternatives(w *bytes.Buffer) {
	Header(w, "MIME-Version", "1.0")
	Header(w, "Content-Type", `multipart/alternative; boundary="`+boundary+`"`)
}

// Part writes a part in base64. headers are lines without the last line break.
func Part(w *bytes.Buffer, headers string, content []byte) {
	const lineBytes = 57 // 76 characters
	w.WriteString("\r\n--" + boundary + "\r\n" + headers + "\r\nContent-Transfer-Encoding: base64\r\n\r\n")
	for ; len(content) > 0; content = content[min(len(content), lineBytes):] {
		w.Write(append(base64.StdEncoding.AppendEncode(w.AvailableBuffer(), content[:min(len(content), lineBytes)]), '\r', '\n'))
	}
}

// EndParts ends a multipart message.
func EndParts(w *bytes.Buffer) { w.WriteString("\r\n--" + boundary + "--\r\n") }

// Mailbox renders a bare JID as an email address. A domain JID gets the local part "service".
func Mailbox(bare, name string) string {
	if bare == "" {
		return ""
	}
	local, domain, ok := strings.Cut(bare, "@")
	if !ok {
		local, domain = "service", bare
	}
	if ascii, err := idna.ToASCII(domain); err == nil {
		domain = ascii
	}
	return fold((&mail.Address{Name: name, Address: local + "@" + domain}).String())
}
