package simulation

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/format/xmltree"
)

// clientTimeout is how long a client waits for a silent server.
const clientTimeout = 10 * time.Second

var errRefused = errors.New("the credentials were refused")

type element = xmltree.Element

type credentials struct{ name, password string }

// stream is an XMPP connection with direct TLS. It does not use the server's XML parser.
type stream struct {
	closing bool // the client has sent its closing tag
	w       *world
	label   string
	cluster *cluster
	tcp     net.Conn
	conn    *tls.Conn
	decoder *xml.Decoder
}

// dial connects to a node and authenticates. The stream has a deadline of clientTimeout.
func (w *world) dial(m *machine, c credentials, resource string) (*stream, error) {
	w.serial++
	ip := fmt.Sprintf("198.18.%d.%d", w.serial/250%250, 1+w.serial%250) // its own, so that no login limit applies
	tcp, err := w.Net.Host(ip).Dial(context.Background(), m.Address+nodetest.ClientPort)
	if err != nil {
		return nil, err
	}
	s := &stream{w: w, cluster: m.cluster, label: fmt.Sprintf("%s/%s at %s", c.name, resource, m.Name), tcp: tcp, conn: tls.Client(tcp, w.trust)}
	s.decoder = xml.NewDecoder(s.conn)
	_ = tcp.SetDeadline(time.Now().Add(clientTimeout))
	if err := s.authenticate(c); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *stream) authenticate(c credentials) error {
	const header = "<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' version='1.0' to='" + imDomain + "'>"
	if _, err := s.negotiate(header, "features"); err != nil {
		return err
	}
	plain := base64.StdEncoding.EncodeToString([]byte("\x00" + c.name + "\x00" + c.password))
	reply, err := s.negotiate("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>"+plain+"</auth>", "success")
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
	_, _ = io.WriteString(s.conn, text)
}

// read returns the next child of the stream element.
func (s *stream) read() (*element, error) {
	var open []*element
	for {
		token, err := s.decoder.Token()
		if err != nil {
			return nil, err
		}
		last := len(open) - 1
		switch t := token.(type) {
		case xml.StartElement:
			if last >= 0 || t.Name.Local != "stream" {
				attrs := filter(t.Attr, func(a xml.Attr) bool { return a.Name.Local != "xmlns" })
				open = append(open, &element{Space: t.Name.Space, Name: t.Name.Local, Attrs: attrs})
			}
		case xml.CharData:
			if last >= 0 {
				open[last].Text += string(t)
			}
		case xml.EndElement:
			if last < 0 {
				return nil, io.EOF
			}
			if last == 0 {
				s.w.notef("%s < %s", s.label, open[0].AppendXML(nil))
				return open[0], nil
			}
			open[last-1].Add(open[last])
			open = open[:last]
		}
	}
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
