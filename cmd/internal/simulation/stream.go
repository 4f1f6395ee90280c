package simulation

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/format/xmltree"
	"muster/internal/testutil/xmpptest"
)

// clientTimeout is how long a client waits for a silent server.
const clientTimeout = 10 * time.Second

var errRefused = errors.New("the credentials were refused")

type element = xmltree.Element

type credentials struct{ name, password string }

// stream is an XMPP connection with direct TLS.
type stream struct {
	closing bool // the client has sent its closing tag
	w       *world
	label   string
	cluster *cluster
	tcp     net.Conn
	xml     xmpptest.Stream
}

// connect opens a connection, which has a deadline of clientTimeout.
func (w *world) connect(m *machine, name, resource string) (*stream, error) {
	w.serial++
	ip := fmt.Sprintf("198.18.%d.%d", w.serial/250%250, 1+w.serial%250) // its own, so that no login limit applies
	tcp, err := w.Net.Host(ip).Dial(context.Background(), m.Address+nodetest.ClientPort)
	if err != nil {
		return nil, err
	}

	_ = tcp.SetDeadline(time.Now().Add(clientTimeout))
	s := &stream{w: w, cluster: m.cluster, label: fmt.Sprintf("%s/%s at %s", name, resource, m.Name), tcp: tcp}
	s.xml.Conn = tls.Client(tcp, w.trust)
	return s, nil
}

// dial is connect followed by authentication.
func (w *world) dial(m *machine, c credentials, resource string) (*stream, error) {
	s, err := w.connect(m, c.name, resource)
	if err != nil {
		return nil, err
	}
	if err := s.authenticate(c); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *stream) authenticate(c credentials) error {
	header := xmpptest.Header("client", "to='"+imDomain+"'")
	if _, err := s.negotiate(header, "features"); err != nil {
		return err
	}
	reply, err := s.negotiate(xmpptest.Plain(c.name, c.password), "success")
	if reply != nil && reply.Name == "failure" && reply.Child("temporary-auth-failure") == nil {
		return errRefused
	}
	if err == nil {
		_, err = s.negotiate(header, "features")
	}
	return err
}

// negotiate sends text and returns the next element, with an error if that is not the expected one.
func (s *stream) negotiate(text, expected string) (*element, error) {
	s.write(text)
	e, err := s.read()
	if err == nil && (e.Name != expected || e.Attr("type") == "error") {
		err = fmt.Errorf("expected %s, received %s", expected, e.AppendXML(nil))
	}
	return e, err
}

// write leaves errors to the reader.
func (s *stream) write(text string) {
	s.w.notef("%s > %s", s.label, text)
	_, _ = io.WriteString(s.xml.Conn, text)
}

// read returns the next child of the stream element.
func (s *stream) read() (*element, error) {
	e, err := s.xml.Next()
	if err != nil {
		return nil, err
	}
	if e.Name == "stream" {
		return s.read()
	}

	s.w.notef("%s < %s", s.label, e.AppendXML(nil))
	return e, nil
}

// close drops the connection without ending the XML stream. s may be nil.
func (s *stream) close() {
	switch {
	case s == nil:
	case s.closing: // RFC 6120 section 4.4; a reset could discard the tag
		time.AfterFunc(localLag, func() { _ = s.tcp.Close() })
	default:
		_ = s.tcp.Close()
	}
}
