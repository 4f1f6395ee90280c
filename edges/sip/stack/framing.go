package stack

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/wire"
)

// Reader reads the messages of a connection, and refuses the requests that are oversized or malformed.
type Reader struct {
	frames  *wire.FrameReader
	from    netip.AddrPort
	respond func(response []byte, status string, reason error) error
}

// NewReader returns the reader of a connection. respond writes a refusal.
func NewReader(c net.Conn, respond func(response []byte, status string, reason error) error) *Reader {
	return &Reader{wire.NewFrameReader(c), RemoteOf(c), respond}
}

// Next returns the next message; nil if it was refused or is a keep-alive ping. After an error, the stream is unusable.
func (r *Reader) Next() (frame []byte, ping bool, err error) {
	frame, err = r.frames.Next()
	switch {
	case errors.Is(err, wire.ErrOversized):
		return nil, false, r.refuse(frame, wire.TooLarge, err)
	case errors.Is(err, wire.ErrUnframed):
		return nil, false, errors.Join(err, r.Malformed(frame, err))
	case err != nil:
		return nil, false, err
	}
	return frame, len(frame) == 0, nil
}

// Malformed refuses a message that cannot be parsed.
func (r *Reader) Malformed(frame []byte, reason error) error {
	return r.refuse(frame, wire.Malformed, reason)
}

func (r *Reader) refuse(frame []byte, status string, reason error) error {
	response, _ := wire.Refusal(frame, r.from, status)
	if response == nil {
		return nil
	}
	return r.respond(response, status, reason)
}

// Framed shields sipgo from oversized and malformed messages, on which it would close a connection that all users of
// a trunk share. refused is called for each request that gets an error response instead.
func Framed(ln net.Listener, refused func(from netip.AddrPort, status string, reason error)) net.Listener {
	return &framedListener{ln, wire.NewParser(), refused}
}

type framedListener struct {
	net.Listener
	parser  *sip.Parser
	refused func(from netip.AddrPort, status string, reason error)
}

// Accept implements net.Listener.
func (l *framedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	respond := func(response []byte, status string, reason error) error {
		l.refused(RemoteOf(c), status, reason)
		_ = c.SetWriteDeadline(time.Now().Add(writeTimeout)) // fails only if Write does
		_, err := c.Write(response)
		return err
	}
	return &framedConn{Conn: c, parser: l.parser, in: NewReader(c, respond)}, nil
}

type framedConn struct {
	net.Conn
	parser *sip.Parser
	in     *Reader
	unread []byte
}

// Read implements net.Conn. It returns only pings and messages that sipgo can parse.
func (c *framedConn) Read(b []byte) (n int, err error) {
	for len(c.unread) == 0 {
		if c.unread, err = c.next(); err != nil {
			return 0, err
		}
	}
	n = copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// next returns nil for a message that it has refused.
func (c *framedConn) next() ([]byte, error) {
	frame, ping, err := c.in.Next()
	switch {
	case ping:
		return []byte("\r\n\r\n"), nil
	case frame == nil:
		return nil, err
	}
	if _, n, err := c.parser.Parse(frame, true); err != nil || n != len(frame) {
		return nil, c.in.Malformed(frame, err)
	}
	return frame, nil
}
