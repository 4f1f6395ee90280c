package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"strings"

	"muster/cmd/musterbench/target"
	"muster/internal/fault"
)

// oneTimeMechanism presents the one-time password of the EPAS SOAP service.
const oneTimeMechanism = "CISCO-VTG-TOKEN"

// maxSOAPResponse bounds a response, in bytes.
const maxSOAPResponse = 4 << 20

// JabberLogin follows Cisco Jabber's sequence: SOAP login, configuration and one-time password on a new HTTPS
// connection to the given address, then an XMPP login with that password.
func JabberLogin(ctx context.Context, o Options, https string, user target.User) (*Conn, error) {
	password, err := oneTimePassword(ctx, o, https, user)
	if err != nil {
		return nil, err
	}
	o.Mechanism, o.Flow, user.Password = oneTimeMechanism, Classic, target.Secret(password)
	return Login(ctx, o, user)
}

func oneTimePassword(ctx context.Context, o Options, https string, user target.User) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	o.Address, o.Transport, o.TLS = https, Direct, o.TLS.Clone()
	o.TLS.NextProtos = []string{"http/1.1"}
	c, err := Dial(ctx, o, user.Domain)
	if err != nil {
		return "", err
	}
	defer c.Close()
	s := soapConn{c, bufio.NewReader(c.Conn), "https://" + https + "/EPASSoap/service/v80"}
	var login bytes.Buffer
	login.WriteString(`<login client-type="CUPC" client-version="14.2.0" force="true"><username>`)
	_ = xml.EscapeText(&login, []byte(user.JID()))
	login.WriteString(`</username><password>`)
	_ = xml.EscapeText(&login, []byte(user.Password))
	key, err := s.call("", login.String()+`</password></login>`, "<session-key>")
	if err != nil {
		return "", err
	}
	const config = `<get-all-config><system-config/><user-config/><federated-domains auth-policy="all"/><non-presence-aware-contacts/><contact-info/></get-all-config>`
	if _, err := s.call(key, config, `"Presence.Domain">`); err != nil {
		return "", err
	}
	return s.call(key, "<get-onetime-password/>", "<password>")
}

type soapConn struct {
	conn   *Conn
	reader *bufio.Reader
	url    string
}

// call sends a request and returns the text that follows a marker in the response.
func (s soapConn) call(key, body, marker string) (string, error) {
	req, err := http.NewRequest(http.MethodPost, s.url, strings.NewReader(`<e:Envelope xmlns:e="http://www.w3.org/2003/05/soap-envelope" xmlns="urn:cisco:epas:soap">`+
		`<e:Header><session-key>`+key+`</session-key></e:Header><e:Body>`+body+`</e:Body></e:Envelope>`))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/soap+xml")
	if err := req.Write(s.conn.Conn); err != nil {
		return "", fault.Wrap(err, fault.Unavailable, "client.soap", s.url)
	}
	res, err := http.ReadResponse(s.reader, req)
	if err != nil {
		return "", fault.Wrap(err, fault.Unavailable, "client.soap", s.url)
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(res.Body, maxSOAPResponse))
	if err != nil {
		return "", fault.Wrap(err, fault.Unavailable, "client.soap", s.url)
	}
	_, rest, found := bytes.Cut(answer, []byte(marker))
	if !found {
		return "", refused("client.soap", answer)
	}
	text, _, _ := bytes.Cut(rest, []byte("<"))
	return string(text), nil
}
