package xmppclient

import (
	"context"
	"encoding/xml"
	"errors"
	"io"

	"mellium.im/xmpp"
	"mellium.im/xmpp/jid"
	"mellium.im/xmpp/stanza"

	"muster/internal/format/xmltree"
)

// bindResource asks for a resource (RFC 6120 section 7.7), which the library's own feature cannot do.
func bindResource(resource string) xmpp.StreamFeature {
	feature := xmpp.BindResource()
	if resource == "" {
		return feature
	}

	feature.Negotiate = func(_ context.Context, s *xmpp.Session, _ any) (xmpp.SessionState, io.ReadWriter, error) {
		if _, err := io.WriteString(s.Conn(), "<iq type='set' id='bind'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>"+
			xmltree.Escape(resource)+"</resource></bind></iq>"); err != nil {
			return 0, nil, err
		}

		in := s.TokenReader()
		defer in.Close()
		var reply struct {
			JID   string        `xml:"bind>jid"`
			Error *stanza.Error `xml:"error"`
		}
		if err := xml.NewTokenDecoder(in).Decode(&reply); err != nil {
			return 0, nil, err
		}
		if reply.Error != nil {
			return 0, nil, *reply.Error
		}

		bound, err := jid.Parse(reply.JID)
		if err != nil {
			return 0, nil, err
		}
		if !s.UpdateAddr(bound) {
			return 0, nil, errors.New("the session already has a resource")
		}
		return xmpp.Ready, nil, nil
	}
	return feature
}
