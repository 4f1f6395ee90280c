package media

import (
	"cmp"
	"crypto"
	_ "crypto/sha512" // for fingerprints
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/internal/format/xmltree"
)

const (
	nsJingle   = "urn:xmpp:jingle:1"
	nsRTP      = "urn:xmpp:jingle:apps:rtp:1"
	nsSources  = "urn:xmpp:jingle:apps:rtp:ssma:0"
	nsGrouping = "urn:xmpp:jingle:apps:grouping:0"
	nsICE      = "urn:xmpp:jingle:transports:ice-udp:1"
	nsDTLS     = "urn:xmpp:jingle:apps:dtls:0"
)

// DTLS roles (RFC 5763 section 5).
const (
	setupActive  = "active"
	setupPassive = "passive"
	setupEither  = "actpass"
)

var (
	jingleLimits = xmltree.Options{MaxDepth: 16, MaxElements: 2000, MaxAttrs: 32}
	hashes       = map[string]crypto.Hash{"sha-256": crypto.SHA256, "sha-384": crypto.SHA384, "sha-512": crypto.SHA512}
)

// content is the audio content of a Jingle session, as one party describes it.
type content struct {
	name        string
	bundled     bool
	formats     formats
	hash        string
	fingerprint []byte
	setup       string

	// Written only: a lite agent needs nothing of its peer's transport.
	ufrag, password string
	candidates      []netip.AddrPort
	ssrc            uint32
	cname           string
}

// parseJingle reads the first audio content of a jingle element. Faults: BadRequest, TooLarge, NotAcceptable.
func parseJingle(element []byte) (*content, error) {
	if len(element) > maxDescription {
		return nil, malformed("the Jingle element is too large")
	}
	root, err := xmltree.Parse(element, jingleLimits)
	if err != nil {
		return nil, err
	}
	for _, e := range root.All("content") {
		if d := e.Child("description"); d != nil && d.Space == nsRTP && d.Attr("media") == "audio" {
			return parseContent(e, root.Child("group"))
		}
	}
	return nil, incompatible("the client describes no audio")
}

func parseContent(e, group *xmltree.Element) (*content, error) {
	description, transport := e.Child("description"), e.Child("transport")
	fingerprint := transport.Child("fingerprint")
	c := &content{name: e.Attr("name"), hash: strings.ToLower(fingerprint.Attr("hash")), setup: cmp.Or(fingerprint.Attr("setup"), setupEither)}
	c.bundled = slices.ContainsFunc(group.All("content"), func(member *xmltree.Element) bool { return member.Attr("name") == c.name })
	for _, p := range description.All("payload-type") {
		c.formats = c.formats.add(p.Attr("id"), p.Attr("name"), p.Attr("clockrate"), p.Attr("channels"))
	}
	var err error
	c.fingerprint, err = hex.DecodeString(strings.ReplaceAll(fingerprint.Value(), ":", ""))
	switch hash := hashes[c.hash]; {
	case transport == nil || transport.Space != nsICE || description.Child("rtcp-mux") == nil:
		return nil, incompatible("the client must support ICE-UDP and rtcp-mux")
	case hash == 0:
		return nil, incompatible("the client must support DTLS-SRTP with a SHA-2 fingerprint")
	case err != nil || len(c.fingerprint) != hash.Size():
		return nil, malformed("the DTLS fingerprint is malformed")
	case c.name == "" || !slices.Contains([]string{setupActive, setupPassive, setupEither}, c.setup):
		return nil, malformed("the content has no name or an unknown DTLS role")
	case len(c.formats.audio()) == 0:
		return nil, incompatible("the client supports neither G.711 nor G.722")
	}
	return c, nil
}

// format returns the children of a jingle element.
func (c *content) format() []byte {
	description := xmltree.New("description").In(nsRTP).Set("media", "audio")
	for _, f := range c.formats {
		description.Add(xmltree.New("payload-type").Set("id", fmt.Sprint(f.payloadType)).Set("name", string(f.codec)).Set("clockrate", strconv.Itoa(clockRate)))
	}
	description.Add(xmltree.New("rtcp-mux"), xmltree.New("source",
		xmltree.New("parameter").Set("name", "cname").Set("value", c.cname),
		xmltree.New("parameter").Set("name", "msid").Set("value", c.cname+" audio"),
	).In(nsSources).Set("ssrc", fmt.Sprint(c.ssrc)))

	digest := strings.ReplaceAll(fmt.Sprintf("% X", c.fingerprint), " ", ":")
	transport := xmltree.New("transport", xmltree.Text("fingerprint", digest).In(nsDTLS).Set("hash", c.hash).Set("setup", c.setup)).
		In(nsICE).Set("ufrag", c.ufrag).Set("pwd", c.password)
	for i, address := range c.candidates {
		priority := 126<<24 | (65535-i)<<8 | 255 // of a host candidate (RFC 8445 section 5.1.2.1)
		transport.Add(xmltree.New("candidate").Set("component", "1").Set("foundation", strconv.Itoa(i+1)).Set("generation", "0").
			Set("id", fmt.Sprint("c", c.ufrag, i)).Set("ip", address.Addr().String()).Set("network", "0").Set("port", fmt.Sprint(address.Port())).
			Set("priority", strconv.Itoa(priority)).Set("protocol", "udp").Set("type", "host"))
	}

	out := xmltree.New("content", description, transport).In(nsJingle).Set("creator", "initiator").Set("name", c.name).Set("senders", "both").AppendXML(nil)
	if c.bundled {
		out = xmltree.New("group", xmltree.New("content").Set("name", c.name)).In(nsGrouping).Set("semantics", "BUNDLE").AppendXML(out)
	}
	return out
}
