//go:build compat

package compattest

import (
	"crypto/sha1"
	"crypto/tls"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

type stream struct {
	net.Conn
	decoder *xml.Decoder
}

type element struct {
	XMLName xml.Name
	ID      string `xml:"id,attr"`
	Type    string `xml:"type,attr"`
	From    string `xml:"from,attr"`
	To      string `xml:"to,attr"`
	Content string `xml:",innerxml"`
}

// ask sends text and returns the next element with the wanted name or ID. Of a stream header, it returns only the ID.
func (s *stream) ask(text, wanted string) (element, error) {
	_, err := io.WriteString(s, text)
	for err == nil {
		var token xml.Token
		var e element
		token, err = s.decoder.Token()
		start, ok := token.(xml.StartElement)
		if !ok {
			continue
		}
		for _, a := range start.Attr {
			if a.Name.Local == "id" {
				e.ID = a.Value
			}
		}
		if start.Name.Local != "stream" {
			err = s.decoder.DecodeElement(&e, &start)
		}
		if e.Type == "error" || start.Name.Local == "failure" || start.Name.Local == "error" {
			return e, fmt.Errorf("XMPP error: %s", e.Content)
		} else if start.Name.Local == wanted || e.ID == wanted {
			return e, err
		}
	}
	return element{}, err
}

// xmppClients sends stanzas for users of example.com on node1. A user stays logged in after the first request.
type xmppClients struct {
	config  *tls.Config
	mu      sync.Mutex
	streams map[string]*stream
}

func (x *xmppClients) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var e element
	s, err := x.login(r.PathValue("user"))
	if err == nil {
		s.SetDeadline(time.Now().Add(pollTimeout))
		e, err = s.ask(r.FormValue("send"), r.FormValue("until"))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	fmt.Fprint(w, e.Content)
}

func (x *xmppClients) login(user string) (*stream, error) {
	if s := x.streams[user]; s != nil {
		return s, nil
	}
	c, err := tls.Dial("tcp", "node1.example.com:5223", x.config)
	if err != nil {
		return nil, err
	}
	s := &stream{c, xml.NewDecoder(c)}
	const header = `<stream:stream to='example.com' version='1.0' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>`
	credentials := base64.StdEncoding.EncodeToString([]byte("\x00" + user + "\x00correct-horse-7"))
	for _, exchange := range [][2]string{
		{header, "features"},
		{`<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>` + credentials + `</auth>`, "success"},
		{header, "features"},
		{`<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>desk</resource></bind></iq>`, "b"},
		{`<presence/>`, "presence"},
	} {
		if _, err := s.ask(exchange[0], exchange[1]); err != nil {
			c.Close()
			return nil, err
		}
	}
	x.streams[user] = s
	return s, nil
}

// connectComponent connects an external component (XEP-0114) that answers every IQ with an empty result.
func connectComponent(w http.ResponseWriter, r *http.Request) {
	c, err := net.Dial("tcp", "node1.example.com:5347")
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	s := &stream{c, xml.NewDecoder(c)}
	header, err := s.ask(`<stream:stream to='`+r.FormValue("domain")+`' xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams'>`, "stream")
	if err == nil {
		_, err = s.ask(fmt.Sprintf("<handshake>%x</handshake>", sha1.Sum([]byte(header.ID+r.FormValue("secret")))), "handshake")
	}
	if err != nil {
		c.Close()
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	go func() {
		defer c.Close()
		for iq, err := s.ask("", "iq"); err == nil; {
			iq, err = s.ask(fmt.Sprintf("<iq type='result' id='%s' from='%s' to='%s'/>", iq.ID, iq.To, iq.From), "iq")
		}
	}()
}
