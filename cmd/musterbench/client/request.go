package client

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"net/http"
	"time"

	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

// RosterQuery is the payload of a roster request.
const RosterQuery = `<query xmlns='jabber:iq:roster'/>`

// IQ returns an IQ stanza; to is empty for the user's own account.
func IQ(kind, id, to, payload string) []byte {
	if to != "" {
		to = ` to='` + to + `'`
	}
	return fmt.Appendf(nil, `<iq type='%s' id='%s'%s>%s</iq>`, kind, id, to, payload)
}

// Ask sends an IQ and returns its result. An error stanza is an error. The frames before the answer go to other, which
// may be nil. Ask replaces any deadline of the connection, and leaves none.
func (c *Conn) Ask(timeout time.Duration, kind, to, payload string, other func(frame []byte)) ([]byte, error) {
	const id = "request"
	_ = c.SetDeadline(time.Now().Add(timeout))
	defer func() { _ = c.SetDeadline(time.Time{}) }()
	if err := c.Send(IQ(kind, id, to, payload)); err != nil {
		return nil, err
	}

	for {
		frame, err := c.next()
		isAnswer := wire.Named(frame, "iq") && string(wire.Attr(frame, "id")) == id
		switch {
		case err != nil:
			return nil, err
		case isAnswer && string(wire.Attr(frame, "type")) == "result":
			return frame, nil
		case isAnswer || endsStream(frame):
			return nil, refused("client.ask", frame)
		case other != nil:
			other(frame)
		}
	}
}

// Archive reads all pages of a message archive (XEP-0313), and passes each result to each. owner is a room's JID, or
// empty for the user's own archive. form is the filter, and limit the RSM element of the page size; both may be empty.
func (c *Conn) Archive(timeout time.Duration, owner, form, limit string, each func(frame []byte)) error {
	for after := ""; ; {
		query := `<query xmlns='urn:xmpp:mam:2'>` + form + `<set xmlns='http://jabber.org/protocol/rsm'>` + limit + after + `</set></query>`
		fin, err := c.Ask(timeout, "set", owner, query, each)
		if err != nil {
			return err
		}

		last := wire.Text(fin, "last")
		if len(last) == 0 || string(wire.Attr(wire.Tag(fin, "fin"), "complete")) == "true" {
			return nil
		}
		after = "<after>" + string(last) + "</after>"
	}
}

// Upload requests a slot from service (XEP-0363), and stores a file there through the server at the address https.
// It returns the URL for downloads.
func (c *Conn) Upload(timeout time.Duration, web *http.Client, service, https, name string, content []byte) (string, error) {
	answer, err := c.Ask(timeout, "get", service, fmt.Sprintf(`<request xmlns='urn:xmpp:http:upload:0' filename='%s' size='%d'/>`, name, len(content)), nil)
	if err != nil {
		return "", err
	}

	type link struct {
		URL     string `xml:"url,attr"`
		Headers []struct {
			Name  string `xml:"name,attr"`
			Value string `xml:",chardata"`
		} `xml:"header"`
	}
	var slot struct {
		Put link `xml:"slot>put"`
		Get link `xml:"slot>get"`
	}
	if err := xml.Unmarshal(answer, &slot); err != nil || slot.Put.URL == "" {
		return "", refused("client.upload", answer)
	}

	request, err := http.NewRequest(http.MethodPut, slot.Put.URL, bytes.NewReader(content))
	if err != nil {
		return "", err
	}
	request.URL.Host, request.Host = https, https
	for _, h := range slot.Put.Headers {
		request.Header.Set(h.Name, h.Value)
	}

	response, err := web.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		return "", fault.New(fault.Unavailable, "client.upload", https, "the upload was refused: "+response.Status)
	}
	return slot.Get.URL, nil
}
