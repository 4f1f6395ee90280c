package media

import (
	"crypto/tls"
	"encoding/binary"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/stun/v4"
)

// capture is a socket that stores what is written.
type capture struct{ written [][]byte }

func (*capture) Read([]byte) (int, netip.AddrPort, error) { panic("not read") }
func (c *capture) Write(b []byte, _ netip.AddrPort)       { c.written = append(c.written, slices.Clone(b)) }

// offline returns a call without sockets and goroutines.
func offline(o Options) (*Call, *capture) {
	c, out := &Call{bridge: &Bridge{}, options: o, cname: "test"}, &capture{}
	for i := range c.sockets {
		c.sockets[i] = socket{Socket: out, address: netip.AddrPortFrom(localhost, uint16(20000+i))}
	}
	c.initClient(tls.Certificate{Certificate: [][]byte{nil}})
	c.initTrunk()
	return c, out
}

const fuzzOffer = "v=0\r\nc=IN IP4 127.0.0.1\r\nm=audio 5000 RTP/AVP 0 97 101\r\na=rtpmap:97 G722/8000\r\na=rtpmap:101 telephone-event/8000\r\na=rtcp:5003\r\n"

// FuzzSDP: the answer has the offer's sections, and another bridge accepts it and the next offer.
func FuzzSDP(f *testing.F) {
	f.Add([]byte(fuzzOffer), false)
	f.Add([]byte(fuzzOffer+"a=crypto:"+newSDESKeys()[2].format()+"|2^20 WSH=64\na=sendonly\nm=video 0 RTP/AVP\n"), true)
	f.Fuzz(func(t *testing.T, offer []byte, secure bool) {
		c, _ := offline(Options{SRTP: secure})
		answer, err := c.AnswerTrunk(offer)
		if err != nil {
			return
		}
		offered, _ := parseSDP(offer)
		for _, sdp := range [][]byte{answer, c.OfferTrunk()} {
			peer, _ := offline(Options{SRTP: secure})
			if _, err := peer.AnswerTrunk(sdp); len(sdp) <= maxDescription && (err != nil || peer.codec != c.codec || len(peer.trunk.layout.sections) != len(offered)) {
				t.Fatalf("%v, codec %s instead of %s:\n%s", err, peer.codec, c.codec, sdp)
			}
		}
	})
}

// FuzzJingle: the answer is well-formed, names the offer's content and has one of its codecs.
func FuzzJingle(f *testing.F) {
	f.Add([]byte(`<jingle><content name='a&lt;'><description xmlns='` + nsRTP + `' media='audio'><payload-type id='8'/><rtcp-mux/></description><transport xmlns='` + nsICE +
		`'><fingerprint hash='sha-256'>00112233445566778899aabbccddeeff:00112233445566778899aabbccddeeff</fingerprint></transport></content></jingle>`))
	f.Fuzz(func(t *testing.T, jingle []byte) {
		c, _ := offline(Options{})
		if c.SetClient(jingle) != nil || len(jingle) > maxDescription/16 {
			return
		}
		answer, err := parseJingle(slices.Concat([]byte("<jingle>"), c.ClientContent(), []byte("</jingle>")))
		if offer := c.client.remote; err != nil || answer.name != offer.name || !slices.Contains(offer.formats, answer.formats[0]) {
			t.Fatalf("%v: %+v answers %+v", err, answer, offer)
		}
	})
}

// FuzzPacket: without the client's keys, a datagram can only be forwarded to the client, and only from the trunk.
func FuzzPacket(f *testing.F) {
	f.Add([]byte("\x80\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00\x01audio"))
	f.Add([]byte("\x80\xc8\x00\x06\x00\x00\x00\x01ntp timertp pktsocts"))
	f.Add(stun.MustBuild(stun.BindingRequest, stun.NewUsername("a:b"), stun.NewShortTermIntegrity("c")).Raw)
	f.Fuzz(func(t *testing.T, packet []byte) {
		if len(packet) == 0 {
			return
		}
		c, out := offline(Options{})
		_, err := c.AnswerTrunk([]byte(fuzzOffer))
		must(t, err)
		l, from := &c.client, netip.AddrPortFrom(localhost, 6000)
		l.decrypt, _ = newSDESKeys()[0].cipher()
		l.verified, l.send, l.receive, l.ready, l.listens = []netip.AddrPort{from}, supported, supported, true, true
		l.sendTo(from)
		c.fromClient(slices.Clone(packet), from, time.Now())
		c.fromTrunkRTCP(slices.Clone(packet), c.trunk.rtcp.to, time.Now())
		if len(out.written) > 0 {
			t.Fatalf("sent %q", out.written)
		}
		c.fromTrunkRTP(slices.Clone(packet), c.trunk.rtp.to, time.Now())
		var in rtp.Packet
		if len(out.written) > 0 && (in.Unmarshal(packet) != nil || string(out.written[0][rtpHeaderSize:]) != string(in.Payload)) {
			t.Fatalf("sent %q", out.written)
		}
	})
}

// FuzzSender: no SRTP index is used twice, whatever the sources do.
func FuzzSender(f *testing.F) {
	f.Add([]byte{0, 0, 5, 0, 0, 7, 0, 0, 6, 0, 0, 6, 1, 0, 6, 1, 0, 5, 3, 0, 4, 3, 0, 9, 1, 200, 0})
	f.Fuzz(func(t *testing.T, steps []byte) {
		s, used := newSender(), map[int]bool{}
		index := int(s.sequence)
		for ; len(steps) >= 3; steps = steps[3:] {
			h := rtp.Header{SSRC: uint32(steps[0] & 1), SequenceNumber: binary.BigEndian.Uint16(steps[1:])}
			if s.skipped = s.skipped || steps[0]&2 != 0; !s.renumber(&h, 0, time.Now()) {
				continue
			}
			if index += int(int16(h.SequenceNumber - uint16(index))); used[index] {
				t.Fatalf("index %d is used twice", index)
			}
			used[index] = true
		}
	})
}
