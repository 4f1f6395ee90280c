// Package im converts SIP instant messages (plain text, CPIM and typing notifications) to and from stanzas.
//
// Callers: edges/sip and its federation. Guarantee: the text that it returns is valid in XML.
package im

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"mime"
	"slices"
	"strings"
	"time"

	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/format/text"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
)

// The types of what people at phones send.
const (
	TextType   = "text/plain"
	TypingType = "application/im-iscomposing+xml" // RFC 3994
	CPIMType   = "message/cpim"                   // RFC 3862
	Types      = TextType + ", " + CPIMType + ", " + TypingType
)

// Content is what a message holds: a text, or whether its sender is writing one.
type Content struct {
	Text    string
	Subject string
	Typing  string        // active or idle; "" for a text
	Refresh time.Duration // for how long "active" holds; 0: not said
	Wrapped bool          // it came in an envelope (RFC 3862)
}

// The words of RFC 3994.
const (
	TypingActive = "active"
	TypingIdle   = "idle"
)

const (
	MaxTypingNote = 4 << 10         // bytes; one has some hundred
	maxRefresh    = 5 * time.Minute // for which somebody is said to write who does not say so again
)

// Unreadable returns the BadRequest fault for a malformed body.
func Unreadable(text string) error {
	return fault.New(fault.BadRequest, "sip.message", "", text)
}

// UnknownType returns the NotAcceptable fault for an unsupported content type.
func UnknownType(name string) error {
	return fault.New(fault.NotAcceptable, "sip.message", "", "messages of the type "+name+" are not supported")
}

// Read reads the body of a message. Faults: NotAcceptable for a type that is not understood, BadRequest.
func Read(contentType string, body []byte) (c Content, err error) {
	name, params, err := mime.ParseMediaType(contentType)
	if err != nil {
		return c, UnknownType("that it has")
	}
	switch name {
	case TextType:
		c.Text, err = readText(params["charset"], body)
	case TypingType:
		err = c.readTyping(body)
	case CPIMType:
		return unwrap(body)
	default:
		err = UnknownType(name)
	}
	return c, err
}

// readText returns a text in UTF-8.
func readText(charset string, body []byte) (string, error) {
	switch strings.ToLower(charset) {
	case "", "utf-8", "utf8", "us-ascii":
		return Clean(string(body)), nil
	case "iso-8859-1", "latin1":
		converted, err := text.Convert(body, charset)
		return Clean(string(converted)), err
	}
	return "", UnknownType(TextType + " in " + charset)
}

func (c *Content) readTyping(body []byte) error {
	var note struct {
		XMLName xml.Name `xml:"urn:ietf:params:xml:ns:im-iscomposing isComposing"`
		State   string   `xml:"state"`
		Refresh int      `xml:"refresh"` // seconds
	}
	if len(body) > MaxTypingNote || xmltree.NewDecoder(body).Decode(&note) != nil {
		return Unreadable("the isComposing document cannot be parsed")
	}
	if c.Typing = TypingIdle; strings.TrimSpace(note.State) == TypingActive { // other states count as idle
		c.Typing = TypingActive
	}
	c.Refresh = min(time.Duration(max(note.Refresh, 0))*time.Second, maxRefresh)
	return nil
}

// understood are the headers of an envelope that somebody may insist on (RFC 3862 section 4).
var understood = []string{"From", "To", "cc", "DateTime", "Subject", "NS", "Require"}

// unwrap reads a message in an envelope. Who sent it, and to whom, the request says: the envelope may claim anything.
func unwrap(body []byte) (c Content, err error) {
	outer, rest, ok := cutHeaders(body)
	if !ok {
		return c, Unreadable("the CPIM headers are not terminated")
	}
	inner, text, ok := cutHeaders(rest)
	if !ok {
		return c, Unreadable("the CPIM message is empty")
	}
	for _, h := range outer {
		if h.name == "Require" {
			for name := range strings.SplitSeq(h.value, ",") {
				if !slices.Contains(understood, strings.TrimSpace(name)) {
					return c, UnknownType(CPIMType + " with " + strings.TrimSpace(name))
				}
			}
		}
	}
	contentType := TextType
	for _, h := range inner {
		switch strings.ToLower(h.name) {
		case "content-type":
			contentType = h.value
		case "content-transfer-encoding":
			if e := strings.ToLower(h.value); e != "7bit" && e != "8bit" && e != "binary" {
				return c, UnknownType(CPIMType + " in " + e)
			}
		}
	}
	if strings.HasPrefix(strings.ToLower(contentType), CPIMType) {
		return c, UnknownType("nested CPIM is not supported")
	}
	c, err = Read(contentType, text)
	c.Wrapped = true
	for _, h := range outer {
		if h.name == "Subject" && c.Typing == "" {
			c.Subject = Clean(h.value)
		}
	}
	return c, err
}

type field struct{ name, value string }

// cutHeaders reads lines of headers up to an empty one.
func cutHeaders(b []byte) (all []field, rest []byte, ok bool) {
	for {
		line, after, found := bytes.Cut(b, []byte("\n"))
		if !found {
			return all, nil, false
		}
		b, line = after, bytes.TrimSuffix(line, []byte("\r"))
		if len(line) == 0 {
			return all, b, true
		}
		name, value, _ := strings.Cut(string(line), ":")
		if len(all) < wire.MaxHeaders {
			all = append(all, field{strings.TrimSpace(name), strings.TrimSpace(value)})
		}
	}
}

// Write renders a message from one user to another, in an envelope if it is wrapped.
func (c Content) Write(from, to jid.JID, now time.Time) (contentType string, body []byte) {
	if contentType, body = TextType+";charset=UTF-8", []byte(c.Text); c.Typing != "" {
		contentType = TypingType
		body = []byte(`<?xml version="1.0" encoding="UTF-8"?>` + "\n" + `<isComposing xmlns="urn:ietf:params:xml:ns:im-iscomposing"><state>` + c.Typing +
			`</state><contenttype>text/plain</contenttype></isComposing>`)
	}
	if !c.Wrapped {
		return contentType, body
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, "From: <im:%s>\r\nTo: <im:%s>\r\nDateTime: %s\r\n\r\nContent-Type: %s\r\n\r\n", wire.AddressOf(from), wire.AddressOf(to), now.UTC().Format(time.RFC3339), contentType)
	b.Write(body)
	return CPIMType, b.Bytes()
}

// Clean drops what XML cannot hold.
func Clean(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' && r != '\n' && r != '\t' && r != '\r' || r == 0xfffe || r == 0xffff {
			return -1
		}
		return r
	}, strings.ToValidUTF8(text, "\uFFFD"))
}

// DefaultRefresh is for how long somebody types who does not say so again (RFC 3994 section 3.2).
const DefaultRefresh = 2 * time.Minute
