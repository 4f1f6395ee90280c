package siem

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"muster/fsm/audit"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/security/tlspolicy"
)

// Syslog has no acknowledgement, but a receiver closes a connection once it has read the sender's close_notify, and
// thus everything before it (RFC 5425 section 4.4). A receiver that shuts down also closes, without reading. To tell
// the two apart, an idle second connection must stay open from before the first byte until settleTime after that close.

const (
	settleTime     = 2 * time.Second // for the receiver to store what it has read
	connectTimeout = 10 * time.Second
	closeTimeout   = 15 * time.Second // for the receiver to close an idle connection
	roundTimeout   = 2 * time.Minute  // for the receiver to read up to maxRoundBytes
)

// receiver is a syslog server.
type receiver struct {
	address  string
	link     tlspolicy.Link
	policy   *tlspolicy.Policy
	fallback *tlspolicy.Fallback
}

func (f *Feature) receiver(live *config.Live, server string) receiver {
	address := audit.Address(server)
	host, _, _ := net.SplitHostPort(address) // an invalid address fails in connect
	link := tlspolicy.Link{Host: host, CAs: live.String(setAuthorities), Identity: f.certs}
	return receiver{address, link, live.TLS(), &f.fallback}
}

// deliver returns nil only if the receiver has read all frames and was still running settleTime later.
// It calls frames whenever the receiver is connected. Without frames, it only tests the connection.
func (r receiver) deliver(ctx context.Context, frames func() []byte) error {
	exhausted, err := r.fallback.Try(ctx, r.address, r.link, func(link tlspolicy.Link) error {
		r.link = link
		return r.attempt(ctx, frames)
	})
	if exhausted {
		return failure(textNoClientAuth.Text(fault.Public(err)), err)
	}
	return err
}

func (r receiver) attempt(ctx context.Context, frames func() []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connections
	idle, err := r.connect(ctx)
	if err != nil {
		return err
	}
	if frames != nil {
		c, err := r.connect(ctx)
		if err != nil {
			return err
		}
		if err := r.finish(c, frames(), roundTimeout); err != nil {
			return err
		}
	}
	_ = idle.SetDeadline(time.Now().Add(settleTime)) // fails only on a closed connection, as the read then does
	if err := awaitClose(idle); !errors.Is(err, os.ErrDeadlineExceeded) {
		return r.closedEarly(err)
	}
	return r.finish(idle, nil, closeTimeout)
}

// connect returns a connection that is closed when ctx ends.
func (r receiver) connect(ctx context.Context) (*tls.Conn, error) {
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	raw, err := sockets.Dial(limited, "tcp", r.address)
	if err != nil {
		return nil, failure(textNoConnection.Text(r.address, err.Error()), err)
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	c, err := r.policy.Connect(limited, raw, r.link)
	if err != nil {
		return nil, failure(textNoHandshake.Text(r.address, err.Error()), err)
	}
	return c, nil
}

// finish writes the frames and close_notify, and waits for the receiver to close.
func (r receiver) finish(c *tls.Conn, frames []byte, timeout time.Duration) error {
	_ = c.SetDeadline(time.Now().Add(timeout)) // as in deliver
	_, err := c.Write(frames)
	if err == nil {
		err = c.CloseWrite()
	}
	if err == nil {
		if tcp, ok := c.NetConn().(interface{ CloseWrite() error }); ok {
			_ = tcp.CloseWrite() // for receivers that ignore close_notify; the others may have closed already
		}
		err = awaitClose(c)
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return failure(textStalled.Text(r.address), err)
	case !errors.Is(err, io.EOF):
		return r.closedEarly(err)
	}
	return nil
}

// awaitClose reads until an error, which is io.EOF if the receiver has closed the connection.
func awaitClose(c *tls.Conn) error {
	if _, err := io.Copy(io.Discard, c); err != nil {
		return err
	}
	return io.EOF
}

func (r receiver) closedEarly(err error) error {
	return failure(textClosed.Text(r.address, err.Error()), err)
}

func failure(text string, cause error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "siem.send", Text: text, Err: cause}
}
