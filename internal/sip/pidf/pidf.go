// Package pidf parses and writes SIP presence documents: PIDF (RFC 3863) with the person element of RFC 4479 and the
// activities of RFC 4480, including the draft namespaces that Unified CM uses.
//
// Callers: the SIP edge, and features that compose presence. Invariants: no input causes a panic or exceeds the
// parser's limits; Parse accepts every document that Write produces.
package pidf

import (
	"encoding/xml"
	"io"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
)

// Namespace is the XML namespace of PIDF (RFC 3863).
const Namespace = "urn:ietf:params:xml:ns:pidf"

// ContentType is the media type of a document.
const ContentType = "application/pidf+xml"

// Limits of a document. That of a phone with ten lines has about 8 KiB.
const (
	MaxSize       = 64 << 10
	maxDepth      = 12
	maxTuples     = 64
	maxActivities = 16 // of one person or tuple
	maxText       = 256
	maxNote       = 1024 // bytes of a written note: an XMPP status can be longer than a datagram
)

// The namespaces.
const (
	nsModel  = "urn:ietf:params:xml:ns:pidf:data-model"
	nsRPID   = "urn:ietf:params:xml:ns:pidf:rpid"
	nsDraft  = "urn:ietf:params:xml:ns:pidf:status:rpid"        // the draft of RFC 4480 that the call manager speaks
	nsStatus = "urn:ietf:params:xml:ns:pidf:status:rpid-status" // an earlier draft, used by Microsoft: activities are text
	nsXMPP   = "jabber:client"
	nsCisco  = "urn:cisco:params:xml:ns:pidf:rpid" // its own activities: alerting, available, dnd
)

// Document is what is known of somebody's presence.
type Document struct {
	Entity     string // a URI: "sip:alice@example.com"
	Activities []string
	Until      time.Time `json:",omitzero"` // when the activities end (RFC 4480 section 3.1); zero: not known. Parse ignores it
	Note       string
	Tuples     []Tuple

	DialogInfo bool     // it was read from a dialog-info document
	Dialogs    []string // the IDs of the dialogs in that document

	Publisher string // who published it, as its receiver tells publishers apart; "": not known. It stands in no document
	Grant     string // the credential that authorized the publication; likewise not part of the XML
}

// Tuple is one way to reach somebody, or a phone's line.
type Tuple struct {
	ID         string
	Open       bool
	Activities []string // names of RFC 4480 ("on-the-phone"), "dnd", "alerting" …
	Note       string
	Show       string // XMPP's <show/> within the status (RFC 8048 section 6)
	Contact    string
	Since      time.Time // zero: not said

	TextActivity string // written into the status in Microsoft's form; Parse adds it to Activities
}

// Parse reads a document. Faults: TooLarge, BadRequest.
func Parse(b []byte) (*Document, error) {
	if len(b) > MaxSize {
		return nil, fault.New(fault.TooLarge, "pidf.parse", "", "the presence document is too large")
	}
	d := xmltree.NewDecoder(b)
	p := &parser{doc: &Document{}}
	for {
		token, err := d.Token()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = p.token(token)
		}
		if err != nil {
			return nil, &fault.Error{Code: fault.BadRequest, Op: "pidf.parse", Text: "the body is not a PIDF presence document", Err: err}
		}
	}
	if !p.rooted || len(p.stack) > 0 {
		return nil, malformed("the body is not a PIDF presence document")
	}
	return p.doc, nil
}

func malformed(text string) error { return fault.New(fault.BadRequest, "pidf.parse", "", text) }

// parser follows the document; stack has the names of the open elements.
type parser struct {
	doc    *Document
	stack  []xml.Name
	tuple  *Tuple // the open one
	text   strings.Builder
	rooted bool
}

func (p *parser) token(t xml.Token) error {
	switch t := t.(type) {
	case xml.Directive:
		return malformed("a presence document must not have a DTD")
	case xml.StartElement:
		return p.open(t)
	case xml.EndElement:
		p.close()
	case xml.CharData:
		if p.text.Len() < maxText {
			p.text.Write(t[:min(len(t), maxText)])
		}
	}
	return nil
}

func (p *parser) open(e xml.StartElement) error {
	p.text.Reset()
	switch {
	case len(p.stack) == 0 && (p.rooted || e.Name != xml.Name{Space: Namespace, Local: "presence"}):
		return malformed("the root is not <presence/>")
	case len(p.stack) == 0:
		p.rooted = true
		p.doc.Entity = attribute(e, "entity")
	case len(p.stack) == maxDepth:
		return malformed("the presence document is nested too deeply")
	case len(p.stack) == 1 && e.Name == xml.Name{Space: Namespace, Local: "tuple"}:
		if len(p.doc.Tuples) == maxTuples {
			return malformed("the presence document has too many tuples")
		}
		p.doc.Tuples = append(p.doc.Tuples, Tuple{ID: attribute(e, "id")})
		p.tuple = &p.doc.Tuples[len(p.doc.Tuples)-1]
	case p.inside("activities") && e.Name.Local != "note":
		p.activity(e.Name.Local)
	}
	p.stack = append(p.stack, e.Name)
	return nil
}

func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Space == "" && a.Name.Local == name {
			return cut(a.Value)
		}
	}
	return ""
}

func cut(s string) string { return truncated(strings.TrimSpace(s), maxText) }

func truncated(s string, limit int) string {
	if len(s) > limit {
		s = strings.ToValidUTF8(s[:limit], "")
	}
	return s
}

// inside reports whether the innermost open element has that name, in a namespace of activities.
func (p *parser) inside(local string) bool {
	in := p.stack[len(p.stack)-1]
	return in.Local == local && (in.Space == nsRPID || in.Space == nsDraft || in.Space == nsCisco)
}

func (p *parser) activity(name string) {
	to := &p.doc.Activities
	if p.tuple != nil {
		to = &p.tuple.Activities
	}
	if len(*to) < maxActivities && len(name) <= maxText && !slices.Contains(*to, name) {
		*to = append(*to, name)
	}
}

func (p *parser) close() {
	name, text := p.stack[len(p.stack)-1], cut(p.text.String())
	p.stack = p.stack[:len(p.stack)-1]
	p.text.Reset()
	switch {
	case p.tuple != nil && len(p.stack) == 1:
		p.tuple = nil
	case name == xml.Name{Space: nsStatus, Local: "activity"} && text != "":
		p.activity(strings.ToLower(text))
	case name.Local == "note" && p.tuple != nil:
		p.tuple.Note = text
	case name.Local == "note":
		p.doc.Note = text
	case p.tuple != nil && name == xml.Name{Space: nsXMPP, Local: "show"}:
		p.tuple.Show = text
	case p.tuple == nil || name.Space != Namespace:
	case name.Local == "basic":
		p.tuple.Open = text == "open"
	case name.Local == "contact":
		p.tuple.Contact = text
	case name.Local == "timestamp":
		p.tuple.Since, _ = time.Parse(time.RFC3339, text) // a bad one says nothing
	}
}
