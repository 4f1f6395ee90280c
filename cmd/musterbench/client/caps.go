package client

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"slices"
	"strings"

	"muster/cmd/musterbench/wire"
)

// Caps are the features of a client (XEP-0115). The zero value announces none.
type Caps struct {
	Element   string // for its presence
	DiscoInfo string // the payload that answers a query for them
}

// NewCaps describes a client of a kind such as "pc". name may be empty.
func NewCaps(node, kind, name string, features ...string) Caps {
	features = slices.Sorted(slices.Values(features))
	sum := sha1.Sum([]byte("client/" + kind + "//" + name + "<" + strings.Join(features, "<") + "<"))
	hash := base64.StdEncoding.EncodeToString(sum[:])
	if name != "" {
		name = ` name='` + name + `'`
	}

	return Caps{
		Element: `<c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='` + node + `' ver='` + hash + `'/>`,
		DiscoInfo: `<query xmlns='http://jabber.org/protocol/disco#info' node='` + node + `#` + hash + `'>` +
			`<identity category='client' type='` + kind + `'` + name + `/>` +
			`<feature var='` + strings.Join(features, `'/><feature var='`) + `'/></query>`,
	}
}

// Reply returns the answer to a request of the server, such as a ping (XEP-0199) or a query for the features. It
// returns nil for any other frame.
func (c Caps) Reply(frame []byte) []byte {
	if !wire.Named(frame, "iq") {
		return nil
	}
	if kind := string(wire.Attr(frame, "type")); kind != "get" && kind != "set" {
		return nil
	}

	payload := ""
	if bytes.Contains(frame, []byte("disco#info")) {
		payload = c.DiscoInfo
	}
	return IQ("result", string(wire.Attr(frame, "id")), string(wire.Attr(frame, "from")), payload)
}

// Reply answers a frame if it is a request of the server, and reports whether it was one.
func (c *Conn) Reply(frame []byte, caps Caps) bool {
	answer := caps.Reply(frame)
	if answer != nil {
		_ = c.Send(answer) // the reader notices a broken connection
	}
	return answer != nil
}
