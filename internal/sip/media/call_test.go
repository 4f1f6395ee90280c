package media

import (
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/stun/v4"
	"golang.org/x/net/ipv4"
)

func (r *rig) wantFailure(want error) {
	r.t.Helper()
	synctest.Wait()
	var got error
	if len(r.failed) > 0 {
		got = <-r.failed
	}
	if stats := r.bridge.Stats(); !errors.Is(got, want) || want != nil && (stats.Calls != 0 || stats.Failures != 1) {
		r.t.Fatalf("failure %v, want %v; %+v", got, want, stats)
	}
}

func TestOnlyNegotiatedAddresses(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		stranger := newBrowser(t)
		stranger.to, stranger.ufrag, stranger.password = r.browser.to, r.browser.ufrag, "wrong"
		if stranger.check(stun.AttrICEControlling) != nil {
			t.Error("a check with a wrong password was answered")
		}
		stranger.write(r.browser.packet(0, "authentic, from another address"))
		stranger.to = r.phone.to
		stranger.send(0, "not the phone")
		replayed := r.browser.packet(0, "once")
		r.browser.write(replayed)
		r.browser.write(replayed)
		r.phone.expect(0, "once")
		r.talk(0)
		if got, want := r.bridge.Stats(), (Stats{Calls: 1, ToTrunk: 2, ToClient: 1, Foreign: 2, Invalid: 2}); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	})
}

func TestNothingIsSentToCandidates(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.reoffer(r.phone.sdp("RTP/AVP 0"))
		r.ClientContent()
		must(t, r.SetClient(r.browser.jingle(setupPassive, browserCodecs)))
		r.phone.send(0, "hello")
		time.Sleep(clientTimeout + 2*tickInterval)
		if b := r.browser.next(func([]byte) bool { return true }); b != nil {
			t.Errorf("the candidate received %q", b)
		}
		r.wantFailure(ErrClientTimeout)
	})
}

func TestRoleConflictAndRoaming(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		r.browser.conn = newParty(t).conn
		var code stun.ErrorCodeAttribute
		if must(t, code.GetFrom(r.browser.check(stun.AttrICEControlled))); code.Code != stun.CodeRoleConflict {
			t.Errorf("a controlled agent got %v", code)
		}
		var mapped stun.XORMappedAddress
		if must(t, mapped.GetFrom(r.browser.check(stun.AttrICEControlling))); mapped.Port != r.browser.port() {
			t.Errorf("mapped address %v", mapped)
		}
		r.phone.send(0, "to the new address")
		r.browser.expect(0, "to the new address")
	})
}

func TestWrongCertificate(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.dial()
		r.browser.reads(r.ClientContent())
		r.browser.certificate = newBrowser(t).certificate
		if r.browser.connect(true) == nil {
			t.Error("the handshake succeeded")
		}
		r.wantFailure(ErrHandshake)
	})
}

func TestTimeouts(t *testing.T) {
	simulate(t, Options{TrunkTimeout: time.Minute}, func(t *testing.T, r *rig) {
		time.Sleep(3 * time.Minute) // ringing
		r.establish()
		r.Hold(true)
		r.wait(2 * time.Minute)
		r.Hold(false)
		r.reoffer(r.phone.sdp("RTP/AVP 0", "a=inactive"))
		r.wait(2 * time.Minute)
		r.reoffer(r.phone.sdp("RTP/AVP 0"))
		r.wait(50 * time.Second)
		r.phone.send(13, "comfort noise")
		r.wait(50 * time.Second)
		r.wantFailure(nil)
		r.wait(15 * time.Second)
		r.wantFailure(ErrTrunkTimeout)
	})
}

func TestClientThatKeepsItsCodec(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		r.reoffer(r.phone.sdp("RTP/AVP 8 0"))
		r.reoffer(r.phone.sdp("RTP/AVP 8"))
		for range maxMismatched + 1 {
			r.browser.send(0, "ignores the update")
			time.Sleep(20 * time.Millisecond)
		}
		r.phone.expectSilence()
		r.wantFailure(ErrCodecMismatch)
	})
}

func TestSourceChangeKeepsOneStream(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		var last rtp.Header
		for i, h := range []rtp.Header{{SSRC: 1, SequenceNumber: 65534}, {SSRC: 1, SequenceNumber: 65535, Timestamp: frameSamples},
			{SSRC: 2, SequenceNumber: 7, Timestamp: 1 << 31}, {SSRC: 2, SequenceNumber: 40000, Timestamp: 5}} {
			h.Version, h.CSRC = 2, []uint32{9}
			must(t, h.SetExtension(1, []byte{1}))
			r.phone.header = h
			r.phone.send(0, fmt.Sprint("frame ", i))
			got := r.browser.expect(0, fmt.Sprint("frame ", i))
			if i > 0 && (got.SSRC != last.SSRC || got.SequenceNumber != last.SequenceNumber+1 || got.Timestamp != last.Timestamp+frameSamples || got.Marker != (i > 1)) {
				t.Errorf("%v follows %v", got, last)
			}
			last = got
		}
		first, second := r.phone.packet(0, "first"), r.phone.packet(0, "second")
		for _, b := range [][]byte{second, first, first, second} {
			r.phone.write(b)
		}
		if r.browser.expect(0, "second").SequenceNumber != r.browser.expect(0, "first").SequenceNumber+1 {
			t.Error("reordered packets lost their order")
		}
		r.browser.expectSilence()
	})
}

func TestRateLimit(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		for range maxPacketRate + 10 {
			r.browser.send(0, "flood")
			synctest.Wait()
		}
		time.Sleep(2 * tickInterval)
		r.browser.send(0, "later")
		synctest.Wait()
		if s := r.bridge.Stats(); s.ToTrunk != maxPacketRate+1 || s.Invalid != 10 {
			t.Errorf("%+v", s)
		}
	})
}

func TestRTCP(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		control := newParty(t)
		r.reoffer(r.phone.sdp("RTP/AVP 0", fmt.Sprint("a=rtcp:", control.port())))
		r.talk(0)
		r.phone.packet(0, "lost")
		r.talk(0)
		control.to = localPort("20001")
		own, _ := (&rtcp.SenderReport{SSRC: r.phone.header.SSRC, NTPTime: 0x1234 << 16}).Marshal()
		control.write(own)
		time.Sleep(reportTicks * tickInterval)

		toClient, err := r.browser.decrypt.DecryptRTCP(nil, r.browser.next(isRTCP), nil)
		must(t, err)
		for i, b := range [][]byte{toClient, control.next(isRTCP)} {
			var compound rtcp.CompoundPacket
			must(t, compound.Unmarshal(b))
			report := compound[0].(*rtcp.SenderReport)
			if got := report.Reports[0]; report.PacketCount != 2 || got.TotalLost != uint32(i) || got.LastSenderReport != uint32(i*0x1234) {
				t.Errorf("report %d: %v", i, report)
			}
		}
		if s := r.bridge.Stats(); s.Lost != 1 || s.Foreign != 0 {
			t.Errorf("%+v", s)
		}
	})
}

func TestPorts(t *testing.T) {
	for text, calls := range map[string]int{"20000-20003": 1, "20001-20008": 1, " 1024 - 65535": 16128, "20000-20002": 0, "80-2000": 0, "3000-2000": 0, "20000": 0} {
		if p, err := ParsePorts(text); p.Calls() != calls || (err == nil) != (calls > 0) {
			t.Errorf("%q: %d calls, %v", text, p.Calls(), err)
		}
	}
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		second, err := r.bridge.Open(r.options)
		must(t, err)
		defer second.Close()
		for _, k := range []block{r.sockets, second.sockets} {
			for i, s := range k {
				if r.options.Ports.ForClients(s.address.Port()) != (i == clientPort) {
					t.Errorf("ForClients is wrong about %v", s.address)
				}
			}
		}
		if _, err := r.bridge.Open(r.options); !errors.Is(err, ErrNoPorts) {
			t.Errorf("a third call: %v", err)
		}
		r.Close()
		must(t, Probe(r.options))
		r.wantFailure(nil)
	})
}

func TestVoiceMarking(t *testing.T) {
	conn := newParty(t).conn
	markAsVoice(conn, localhost)
	if tos, err := ipv4.NewConn(conn.(net.Conn)).TOS(); err != nil || tos>>2 != 46 {
		t.Errorf("type of service %#x, %v", tos, err)
	}
}
