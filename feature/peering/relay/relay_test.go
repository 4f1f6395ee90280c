package relay

import (
	"bytes"
	"net"
	"testing"

	"muster/feature/peering"
	"muster/router"
	"muster/router/stanza"
	"muster/router/wire"
)

var emea = peering.Peer{Name: "emea", Domains: []string{"example.com"}}

func toAlias(domain string) string {
	if domain != "conference.example.com" {
		return ""
	}
	return Alias(domain, emea.Name)
}

func fromAlias(domain string) string { return Unalias(domain, emea) }

func TestMapDomains(t *testing.T) {
	// OWN is mapped, FIXED is not.
	for name, xml := range map[string]string{
		"addresses":  `<message from="r@OWN/nick" to="bob@example.com" xml:lang="en"><body>r@FIXED</body></message>`,
		"invitation": `<message><body>hi</body><x xmlns="jabber:x:conference" jid="r@OWN" reason="r@FIXED"/><thread>t</thread></message>`,
		"stanza ID":  `<message><stanza-id xmlns="urn:xmpp:sid:0" by="r@OWN" id="1"/><delay xmlns="urn:xmpp:delay" from="OWN"/></message>`,
		"archive":    `<message><result xmlns="urn:xmpp:mam:2"><message xmlns="jabber:client" from="r@OWN/FIXED"><body>r@FIXED</body></message></result></message>`,
		"URI":        `<message><reference xmlns="urn:xmpp:reference:0" uri="xmpp:r@OWN?join"/><a xmlns="x" uri="https://FIXED/"/></message>`,
		"paging":     `<iq><set xmlns="http://jabber.org/protocol/rsm"><last>r@OWN</last></set></iq>`,
		"form":       `<iq><x xmlns="jabber:x:data"><field type="jid-single"><value>r@OWN</value></field><field><value>r@FIXED</value></field></x></iq>`,
		"error":      `<presence><error by="r@OWN"><gone xmlns="urn:ietf:params:xml:ns:xmpp-stanzas">xmpp:s@OWN</gone></error></presence>`,
		"others":     `<message><x xmlns="x" jid="r@FIXED.net" to="r@sub.FIXED" from="bob@example.com/FIXED"/></message>`,
	} {
		fill := func(own string) []byte {
			return bytes.ReplaceAll(bytes.ReplaceAll([]byte(xml), []byte("OWN"), []byte(own)), []byte("FIXED"), []byte("conference.example.com"))
		}
		p, err := stanza.ParsePacket(fill("conference.example.com"))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		out := mapDomains(p, emea.Domains, toAlias)
		if got := out.AppendTo(nil); !bytes.Equal(got, fill("conference-emea.example.com")) {
			t.Errorf("%s: %s", name, got)
		}
		if got := mapDomains(out, emea.Domains, fromAlias).AppendTo(nil); !bytes.Equal(got, fill("conference.example.com")) || !bytes.Equal(got, p.AppendTo(nil)) {
			t.Errorf("%s, mapped back: %s", name, got)
		}
	}
}

func TestUnalias(t *testing.T) {
	for alias, want := range map[string]string{
		"conference-emea.example.com": "conference.example.com", "my-rooms-emea.example.com": "my-rooms.example.com",
		"conference-apac.example.com": "", "conference-emea.example.net": "", "conferenceemea.example.com": "", "-emea.example.com": "", "emea.example.com": "",
	} {
		if got := fromAlias(alias); got != want {
			t.Errorf("%s: %q", alias, got)
		}
	}
}

func FuzzMapDomains(f *testing.F) {
	f.Add([]byte(`<message from="r@conference.example.com">x<x xmlns="x" jid="r@conference.example.com/a" uri="xmpp:conference.example.com?x"/></message>`))
	f.Fuzz(func(t *testing.T, xml []byte) {
		if p, err := stanza.ParsePacket(xml); err == nil {
			if _, err := stanza.ParsePacket(mapDomains(p, emea.Domains, toAlias).AppendTo(nil)); err != nil {
				t.Error(err)
			}
		}
	})
}

func FuzzFrames(f *testing.F) {
	want := header{seq: 300, deferrals: 2, id: router.Transfer{Time: 1, ID: 2}, queued: true}
	if got, rest, ok := parseHeader(want.appendTo(nil)); got != want || len(rest) > 0 || !ok {
		f.Fatalf("header: %+v", got)
	}
	f.Add(wire.AppendText([]byte{frameStanza}, want.appendTo(nil)))
	f.Add([]byte{frameView, 0xff, 0xff, 0xff, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, input []byte) {
		near, far := net.Pipe()
		defer near.Close()
		go func() {
			_, _ = far.Write(input) // the reader may give up first
			_ = far.Close()
		}()
		s := newStream(near)
		for _, body, err := s.read(); err == nil; _, body, err = s.read() {
			if len(body) > len(input) {
				t.Fatalf("a body of %d bytes", len(body))
			}
			parseHeader(body)
			_, _ = parseAccounts(body)
			readPair(&wire.Reader{B: body})
		}
	})
}
