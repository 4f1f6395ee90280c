package bosh

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/router/xmltok"
)

// newest is the version of XEP-0124 that this is written for.
const newest = 11 // 1.11

// lower returns the version that both sides know.
func lower(client string) string {
	major, minor, _ := strings.Cut(client, ".")
	n, err := strconv.Atoi(minor)
	if client == "" || major != "1" || err != nil || n > newest {
		n = newest
	}
	return "1." + strconv.Itoa(n)
}

// sendAgain asks the client to send this request again, and those before it that were not answered (XEP-0124 section 17.3).
var sendAgain = []byte(`<body type='error' xmlns='` + Namespace + `'/>`)

func ok(body []byte) Answer { return Answer{http.StatusOK, body} }

// Terminate returns the answer to a request that has no session, or none any more.
func Terminate(condition string) Answer {
	return ok([]byte(`<body type='terminate' condition='` + condition + `' xmlns='` + Namespace + `'/>`))
}

// body returns an answer. mu is held.
func (c *Conn) body(q *Request, payload []byte, attrs string) []byte {
	b := make([]byte, 0, len(payload)+160)
	b = append(append(b, `<body xmlns='`+Namespace+`'`...), attrs...)
	if attrs != "" && c.condition != "" {
		b = append(append(append(b, ` condition='`...), c.condition...), '\'')
	}
	if bytes.Contains(payload, []byte("<stream:")) {
		b = append(b, ` xmlns:stream='http://etherx.jabber.org/streams'`...) // XEP-0206 section 3
	}
	if q.First {
		b = c.terms(b, q)
	} else if got := c.next - 1; got > q.RID {
		b = strconv.AppendUint(append(b, ` ack='`...), got, 10)
		b = append(b, '\'')
	}
	if len(payload) == 0 {
		return append(b, "/>"...)
	}
	return append(append(append(b, '>'), payload...), "</body>"...)
}

// terms appends what a client must know of its new session (XEP-0124 section 7.2, XEP-0206 section 4).
func (c *Conn) terms(b []byte, q *Request) []byte {
	b = append(append(append(b, ` sid='`...), c.SID...), `' from="`...)
	b = append(xmltok.AppendAttr(b, c.from), '"')
	for _, a := range []struct {
		name  string
		value uint64
	}{
		{"wait", uint64(c.wait / time.Second)}, {"hold", uint64(c.hold)}, {"requests", window}, {"inactivity", uint64(Inactivity / time.Second)},
		{"polling", uint64(Polling / time.Second)}, {"maxpause", uint64(MaxPause / time.Second)}, {"ack", q.RID},
	} {
		b = append(append(append(b, ' '), a.name...), "='"...)
		b = append(strconv.AppendUint(b, a.value, 10), '\'')
	}
	if !c.legacy {
		b = append(append(append(b, ` ver='`...), c.ver...), '\'')
	}
	return append(b, ` xmpp:version='1.0' xmpp:restartlogic='true' xmlns:xmpp='`+nsXMPP+`'`...)
}

// Write implements net.Conn: b is complete elements, which each say their namespaces.
func (c *Conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.out) > maxOut && !c.closed && !c.ended {
		c.room.Wait()
	}
	if c.closed || c.ended {
		return 0, net.ErrClosed
	}
	c.out = append(c.out, b...)
	c.written += uint64(len(b))
	c.failing = c.failing || bytes.Contains(b, []byte("<stream:error"))
	if len(b) > 0 {
		c.settle()
	}
	return len(b), nil
}

// CloseWrite ends the session: the next answer is the last.
func (c *Conn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.ended {
		return nil
	}
	if c.ended = true; c.condition == "" && bytes.Contains(c.out, []byte("<stream:error")) {
		c.condition = StreamError
	}
	c.room.Broadcast()
	if len(c.held) > 0 {
		c.finish()
	}
	return nil
}

// Close implements net.Conn. Whoever still waits hears that there is no session.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.closed = true
	c.timer.Stop()
	if c.condition == "" {
		c.condition = ConnectFailed
	}
	c.dismiss()
	c.in, c.answers = nil, nil
	return nil
}

// Read implements net.Conn; nothing is read this way.
func (*Conn) Read([]byte) (int, error) { return 0, io.EOF }

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.Remote }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.Remote }

// SetDeadline implements net.Conn; the times of a session are the client's wishes and Inactivity.
func (*Conn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.Conn.
func (*Conn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.Conn.
func (*Conn) SetWriteDeadline(time.Time) error { return nil }
