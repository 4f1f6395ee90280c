// Package bosh implements the server side of BOSH (XEP-0124), presenting a client's HTTP requests as one connection.
//
// Package xmpp passes each request to the session that it names, reads the bodies in request ID order, and writes
// elements, which are sent in the response to a held request. Invariants: requests are processed and answered in order,
// once each; a response can be requested again as long as the client may have missed it; a protocol violation ends the
// session with the condition that the XEP specifies; buffers are bounded in both directions.
package bosh

import (
	"bytes"
	"strconv"
	"time"

	"muster/internal/fault"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// Namespaces of the element around what a request carries.
const (
	Namespace = "http://jabber.org/protocol/httpbind"
	nsXMPP    = "urn:xmpp:xbosh"
	nsXML     = "http://www.w3.org/XML/1998/namespace"
)

// maxRID is the largest number that a request may have: 2^53-1 (XEP-0124 section 14).
const maxRID = 1<<53 - 1

// Head is what the element around a request's payload says.
type Head struct {
	RID       uint64
	SID       string // of the session; "" asks for a new one
	To, From  string
	Lang      string
	Stream    string        // the version of XMPP streams: "1.0"
	Version   string        // of BOSH that the client knows; "" for a client from before errors were told in bodies
	Content   string        // the type that answers are to have
	Wait      time.Duration // that a request may be held
	Hold      int           // requests that may be held
	Ack       uint64        // the last answer that the client has; 0: it does not say
	Pause     time.Duration // for which the client will not ask; 0: it asks on
	Key       string        // of this request in the client's sequence of keys
	NewKey    string        // from which the next sequence counts down
	Restart   bool          // the stream begins anew (XEP-0206 section 5)
	Terminate bool          // the session ends with this request
	Empty     bool          // there is no payload
}

var headLimits = xmltok.Options{MaxBytes: 4 << 10, MaxAttrs: 32}.WithDefaults()

// ParseHead reads the beginning of a request. The error is a fault with code BadRequest that says what is wrong.
func ParseHead(b []byte) (h Head, err error) {
	d := xmltok.NewDecoder(headLimits)
	defer d.Release()
	n, item, err := d.Next(b)
	switch {
	case err != nil:
		return h, fault.New(fault.BadRequest, "bosh.head", "", "the request is not an XML element: "+fault.Public(err))
	case item.Kind != xmltok.StreamOpen || item.Local != "body" || item.Space != Namespace:
		return h, fault.New(fault.BadRequest, "bosh.head", "", "a request must be a <body/> element in "+Namespace)
	}
	rest := bytes.TrimLeft(b[n:], " \t\r\n")
	h.Empty = b[n-2] == '/' || bytes.HasPrefix(rest, []byte("</"))
	for _, a := range item.Attrs {
		if what := h.set(a); what != "" {
			return h, fault.New(fault.BadRequest, "bosh.head", "", what)
		}
	}
	if h.RID == 0 {
		return h, fault.New(fault.BadRequest, "bosh.head", "", "rid must be a number from 1 to 2^53-1")
	}
	return h, nil
}

// set takes an attribute; it returns what is wrong with it. Unknown ones say nothing.
func (h *Head) set(a xmltok.Attr) string {
	v := a.Value
	switch a.Space + " " + a.Local {
	case " rid":
		n, err := strconv.ParseUint(v, 10, 64)
		if err != nil || n == 0 || n > maxRID {
			return "rid must be a number from 1 to 2^53-1"
		}
		h.RID = n
	case " wait":
		return seconds(&h.Wait, v, "wait")
	case " pause":
		return seconds(&h.Pause, v, "pause")
	case " hold":
		n, err := strconv.ParseUint(v, 10, 31)
		if err != nil {
			return "hold must be a number"
		}
		h.Hold = int(n)
	case " ack":
		n, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			return "ack must be a request ID"
		}
		h.Ack = n
	case " type":
		if v != "terminate" && v != "error" {
			return "type must be terminate or absent"
		}
		h.Terminate = true
	case nsXMPP + " restart":
		h.Restart = stanza.IsTrue(v)
	default:
		if at := h.text(a.Space + " " + a.Local); at != nil {
			*at = v
		}
	}
	return ""
}

func (h *Head) text(name string) *string {
	switch name {
	case " sid":
		return &h.SID
	case " to":
		return &h.To
	case " from":
		return &h.From
	case " ver":
		return &h.Version
	case " content":
		return &h.Content
	case " key":
		return &h.Key
	case " newkey":
		return &h.NewKey
	case nsXML + " lang":
		return &h.Lang
	case nsXMPP + " version":
		return &h.Stream
	}
	return nil
}

func seconds(d *time.Duration, v, name string) string {
	n, err := strconv.ParseUint(v, 10, 31)
	if err != nil {
		return name + " must be a number of seconds"
	}
	*d = time.Duration(n) * time.Second
	return ""
}
