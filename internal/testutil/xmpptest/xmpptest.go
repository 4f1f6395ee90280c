// Package xmpptest is the scripted end of an XMPP stream: it sends any text, and waits for a pattern or an element.
// It uses none of the server's XML code.
//
// Callers: tests that act as a client, a component or a remote server, and the simulation.
package xmpptest

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"
)

// Timeout bounds each wait.
const Timeout = time.Minute

// readSize is the most bytes that one read takes.
const readSize = 4096

// Stream is one end of a connection. To start TLS, replace Conn.
type Stream struct {
	net.Conn
	TB testing.TB // may be nil if only Try and Next are used

	unread  []byte
	decoder *xml.Decoder
}

// New returns a stream that is closed when the test ends.
func New(tb testing.TB, conn net.Conn) *Stream {
	tb.Cleanup(func() { _ = conn.Close() })
	return &Stream{Conn: conn, TB: tb}
}

// Send sends text.
func (s *Stream) Send(text string) {
	s.TB.Helper()
	_ = s.SetWriteDeadline(time.Now().Add(Timeout))
	if _, err := io.WriteString(s.Conn, text); err != nil {
		s.TB.Fatalf("sending %.500s: %v", text, err)
	}
}

// Try sends text, and reads up to a match of a regular expression in which a dot matches everything. It returns the last
// group, or the match if there is none. ok is false if the connection ends first.
func (s *Stream) Try(text, pattern string) (group string, ok bool) {
	group, err := s.exchange(text, pattern)
	return group, err == nil
}

// Exchange is Try that fails the test if there is no match.
func (s *Stream) Exchange(text, pattern string) string {
	s.TB.Helper()
	group, err := s.exchange(text, pattern)
	if err != nil {
		s.TB.Fatalf("sent %q, expected %s; got %q and %v", text, pattern, s.unread, err)
	}
	return group
}

// Expect is Exchange without sending.
func (s *Stream) Expect(pattern string) string {
	s.TB.Helper()
	return s.Exchange("", pattern)
}

func (s *Stream) exchange(text, pattern string) (string, error) {
	_ = s.SetDeadline(time.Now().Add(Timeout))
	defer s.SetDeadline(time.Time{})
	if text != "" { // over WebSocket, even nothing is a message
		_, _ = io.WriteString(s.Conn, text) // a failure shows when reading
	}

	re := regexp.MustCompile("(?s)" + pattern)
	for {
		if m := re.FindSubmatchIndex(s.unread); m != nil {
			last := m[len(m)-2:]
			return s.take(m[1])[last[0]:last[1]], nil
		}
		if err := s.fill(); err != nil {
			return "", err
		}
	}
}

// Until returns what arrives up to the end of text. Unlike Expect, it takes linear time.
func (s *Stream) Until(text string) string {
	s.TB.Helper()
	for searched := 0; ; {
		if i := bytes.Index(s.unread[searched:], []byte(text)); i >= 0 {
			return s.take(searched + i + len(text))
		}

		searched = max(len(s.unread)-len(text), 0)
		_ = s.SetReadDeadline(time.Now().Add(Timeout))
		if err := s.fill(); err != nil {
			s.TB.Fatalf("expected %s; got %q and %v", text, s.unread[max(len(s.unread)-readSize, 0):], err)
		}
	}
}

// Closed reads until the other end closes the connection, and returns the rest.
func (s *Stream) Closed() string {
	s.TB.Helper()
	_ = s.SetReadDeadline(time.Now().Add(Timeout))
	rest, err := io.ReadAll(s.Conn)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		s.TB.Fatalf("the connection stays open; got %q %q", s.unread, rest)
	}
	return string(s.unread) + string(rest)
}

// Unread makes text the next input.
func (s *Stream) Unread(text string) { s.unread = append([]byte(text), s.unread...) }

func (s *Stream) fill() error {
	s.unread = slices.Grow(s.unread, readSize)
	size := len(s.unread)
	n, err := s.Conn.Read(s.unread[size : size+readSize])
	s.unread = s.unread[:size+n]
	if n > 0 {
		return nil // the next read repeats an error
	}
	return err
}

func (s *Stream) take(n int) string {
	text := string(s.unread[:n])
	s.unread = s.unread[n:]
	return text
}
