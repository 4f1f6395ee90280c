package s2s

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// Name spaces between servers.
const (
	nsServer   = "jabber:server"
	nsDialback = "jabber:server:dialback"
	nsOffer    = "urn:xmpp:features:dialback"

	nsBidi      = "urn:xmpp:bidi" // XEP-0288
	nsBidiOffer = "urn:xmpp:features:bidi"
)

// Sizes and times of a stream.
const (
	maxStanza   = 512 << 10        // bytes of one stanza of another server: more than clients may send here
	readSize    = 16 << 10         // bytes read at once
	loginTime   = 30 * time.Second // for a stream to begin
	writeTime   = 30 * time.Second // for the other side to take what is written
	patience    = 5 * time.Minute  // without a sign of life
	partingTime = 2 * time.Second  // for the other side to end its stream, too
)

func options(content string) *xmltok.Options {
	return xmltok.Options{MaxBytes: maxStanza, Content: content}.WithDefaults()
}

// stream is one connection with another server, as both directions need it.
type stream struct {
	revoked  atomic.Pointer[streamEnd] // why the peer is no longer authorized; nil: it is
	released bool                      // guarded by grants.mu

	socket net.Conn // as accepted or dialed; closing it ends a blocked write
	conn   net.Conn // TLS after the start
	dec    *xmltok.Decoder
	buf    []byte
	rest   []byte        // read and not parsed
	wait   time.Duration // for the next byte
	id     string        // that the other server gave to a stream to it

	out   sync.Mutex
	ended bool // the last word is said; guarded by out
}

func newStream(conn net.Conn) *stream { return newStreamOf(conn, nsServer) }

// newStreamOf is a stream with another content name space than that of servers.
func newStreamOf(conn net.Conn, content string) *stream {
	return &stream{socket: conn, conn: conn, dec: xmltok.NewDecoder(options(content)), buf: make([]byte, readSize), wait: loginTime}
}

// limit bounds what one stanza may have, in bytes.
func (st *stream) limit(bytes int) {
	st.dec.SetOptions(xmltok.Options{MaxBytes: bytes, Content: nsServer}.WithDefaults())
}

// next returns the next item; white space is skipped. What it refers to is valid until the next call.
func (st *stream) next() (xmltok.Item, error) {
	for {
		n, item, err := st.dec.Next(st.rest)
		st.rest = st.rest[n:]
		if err != nil {
			return item, err
		}
		if item.Kind != xmltok.None && item.Kind != xmltok.Whitespace {
			return item, nil
		}
		if item.Kind == xmltok.Whitespace {
			continue
		}
		_ = st.conn.SetReadDeadline(time.Now().Add(st.wait))
		size, err := st.conn.Read(st.buf)
		if st.rest = st.buf[:size]; size == 0 && err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF // who ends a stream says so; the line is cut
			}
			return item, err
		}
	}
}

// element is next for something that has to be an element.
func (st *stream) element() (xmltok.Item, error) {
	item, err := st.next()
	switch why := st.revoked.Load(); {
	case why != nil:
		return item, why
	case err != nil:
		return item, err
	case item.Kind == xmltok.StreamClose:
		return item, io.EOF
	case item.Kind != xmltok.Element:
		return item, fault.New(fault.BadRequest, "server.stream", "", "the remote server sent something other than an XML element; ask its administrator to check its log")
	case item.Space == stanza.NSStream && item.Local == "error":
		return item, streamError(&item)
	}
	return item, nil
}

// endings say in words why other servers end streams (RFC 6120 section 4.9.3).
var endings = map[string]string{
	"host-unknown":             "it does not serve this domain",
	"host-gone":                "it does not serve this domain any more",
	"policy-violation":         "its policy denies this server",
	"not-authorized":           "it rejected this server's authentication",
	"remote-connection-failed": "it cannot connect back to this server: check the local DNS records and s2s port",
	"resource-constraint":      "it has reached its stream limit",
	"system-shutdown":          "it is being shut down",
	"internal-server-error":    "it reported an internal error",
}

// streamError is what the other side says of the end of its stream.
func streamError(item *xmltok.Item) error {
	e, err := stanza.ElementOf(item)
	if err != nil {
		return err
	}
	what, text, tooBig := "undefined-condition", "", false
	for _, child := range e.Elements() {
		switch {
		case child.Space != stanza.NSStreams: // application-specific (RFC 6120 section 4.9.4)
			tooBig = tooBig || child.Local == "stanza-too-big"
		case child.Local == "text":
			text = ": " + child.Text()
		default:
			what = child.Local
		}
	}
	condition, code := peerError{what, tooBig}, fault.Unavailable
	if what == "host-unknown" || what == "host-gone" {
		code = fault.NotFound
	}
	if tooBig {
		what = "a stanza exceeds its size limit (" + what + ")"
	} else if meant := endings[what]; meant != "" {
		what = meant + " (" + what + ")"
	}
	return &fault.Error{Code: code, Op: "server.stream", Text: "the remote server closed the stream: " + what + text, Err: condition}
}

// restart begins the stream anew over conn: after TLS, after login.
func (st *stream) restart(conn net.Conn) {
	st.out.Lock()
	st.conn = conn
	st.out.Unlock()
	st.rest = nil
	st.dec.Reset()
}

func (st *stream) write(b []byte) error {
	st.out.Lock()
	defer st.out.Unlock()
	if st.ended {
		return net.ErrClosed
	}
	_ = st.conn.SetWriteDeadline(time.Now().Add(writeTime))
	_, err := st.conn.Write(b)
	return err
}

const closeTag = "</stream:stream>"

// end says the last word; the reader still hears the other side's.
func (st *stream) end(cond stanza.StreamCondition, text string) {
	b := []byte(closeTag)
	if cond != "" {
		b = append(stanza.StreamError(cond, text, nil), b...)
	}
	_ = st.write(b)
	st.out.Lock()
	defer st.out.Unlock()
	st.ended = true
	_ = st.conn.SetReadDeadline(time.Now().Add(partingTime))
}

// header returns the head of a stream of this server.
func header(from, to, id string) []byte { return headerOf(nsServer, from, to, id) }

func headerOf(content, from, to, id string) []byte {
	b := []byte(`<?xml version='1.0'?><stream:stream xmlns='` + content + `' xmlns:stream='` + stanza.NSStream + `' xmlns:db='` + nsDialback + `'`)
	for _, a := range [][2]string{{"from", from}, {"to", to}, {"id", id}} {
		if a[1] != "" {
			b = append(xmltok.AppendAttr(append(append(append(b, ' '), a[0]...), `="`...), a[1]), '"')
		}
	}
	return append(b, ` version='1.0' xml:lang='en'>`...)
}

func newID() string {
	id := make([]byte, 18)
	_, _ = rand.Read(id) // never fails
	return base64.RawURLEncoding.EncodeToString(id)
}
