package media

import (
	"bytes"
	"encoding/base64"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/pion/srtp/v3"

	"muster/internal/fault"
)

func TestOutgoingCallWithEarlyMedia(t *testing.T) {
	simulate(t, Options{Public: netip.MustParseAddr("192.0.2.1")}, func(t *testing.T, r *rig) {
		wantText(t, r.dial(), "m=audio 20000 RTP/AVP 9 0 8 101\r\n", "a=sendrecv")
		announcer := newParty(t)
		announcer.to = r.phone.to
		must(t, r.SetTrunkAnswer(announcer.sdp("RTP/AVP 8", "a=sendonly"), false))
		accept := r.browser.reads(r.ClientContent())
		wantPayloadTypes(t, accept, 8, browserEvent)
		wantText(t, accept, "name='voice'", "setup='passive'", "ip='127.0.0.1'", "ip='192.0.2.1'", "BUNDLE")
		r.connect(true)
		announcer.send(8, "please wait")
		r.browser.expect(8, "please wait")
		if r.HeldByTrunk() || r.DTMF() || r.ClientUpdate() != nil {
			t.Error("an announcement is no hold, has no DTMF and changes no codec")
		}

		must(t, r.SetTrunkAnswer(r.phone.sdp("RTP/AVP 9 0 96", "a=rtpmap:96 TELEPHONE-EVENT/8000"), true))
		wantPayloadTypes(t, r.ClientUpdate(), 9, browserEvent)
		announcer.send(9, "late")
		r.talk(9)
		r.browser.send(browserEvent, "5")
		r.phone.expect(96, "5")
		for _, payloadType := range []uint8{101, 96} { // the offer's number is correct, the answer's is common
			r.phone.send(payloadType, "#")
			r.browser.expect(browserEvent, "#")
		}
		if !r.DTMF() || r.Codec() != "G722" || r.ClientUpdate() != nil {
			t.Errorf("DTMF %v, codec %s", r.DTMF(), r.Codec())
		}
	})
}

func TestFinalResponseWithoutSDP(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.dial()
		if err := r.SetTrunkAnswer(nil, true); !fault.Is(err, fault.BadRequest) {
			t.Errorf("without any answer: %v", err)
		}
		must(t, r.SetTrunkAnswer(r.phone.sdp("RTP/AVP 0"), false))
		must(t, r.SetTrunkAnswer(nil, true))
		r.browser.reads(r.ClientContent())
		r.connect(true)
		r.talk(0)
	})
}

func TestIncomingCall(t *testing.T) {
	for _, setup := range []string{setupActive, setupPassive} {
		t.Run(setup, func(t *testing.T) {
			simulate(t, Options{}, func(t *testing.T, r *rig) {
				offer := r.phone.sdp("RTP/AVP 18 97 0 100", "a=rtpmap:97 PCMA/8000/1", "a=rtpmap:100 telephone-event/8000", "m=application 5000 UDP/BFCP *")
				answer := r.reoffer(bytes.Replace(offer, []byte("m=audio"), []byte("m=video 5002 RTP/AVP 31\r\nm=audio"), 1))
				sections := []string{"m=video 0 RTP/AVP 31\r\nm=audio 20000 RTP/AVP 97 ", "a=sendrecv\r\nm=application 0 UDP/BFCP *\r\n"}
				wantText(t, answer, append(sections, "97 100\r\n")...)
				initiate := r.browser.reads(r.ClientContent())
				wantPayloadTypes(t, initiate, 8, 101)
				wantText(t, initiate, "setup='actpass'")
				must(t, r.SetClient(r.browser.jingle(setup, "8=PCMA/8000 101=telephone-event/8000")))
				r.connect(setup == setupActive)
				r.browser.send(8, "hello")
				r.phone.expect(97, "hello")
				r.phone.send(97, "hi")
				r.browser.expect(8, "hi")
				wantText(t, r.OfferTrunk(), append(sections, "97 9 0 100\r\n")...)
			})
		})
	}
}

func TestDelayedOffer(t *testing.T) {
	for name, c := range map[string]struct {
		fixed  bool
		offer  string
		update []int
		codec  uint8
	}{"web chat": {false, "0 9 101", []int{9}, 9}, "client with a fixed codec": {true, "0 101", nil, 0}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, Options{}, func(t *testing.T, r *rig) {
				if c.fixed {
					r.FixCodec()
				}
				wantPayloadTypes(t, r.browser.reads(r.ClientContent()), 9, 0, 8, 101)
				must(t, r.SetClient(r.browser.jingle(setupActive, "0=PCMU/8000 9=G722/8000 101=telephone-event/8000")))
				wantText(t, r.phone.reads(r.OfferTrunk()), "RTP/AVP "+c.offer+"\r\n")
				must(t, r.SetTrunkAnswer(r.phone.sdp("RTP/AVP 9 0"), true))
				wantPayloadTypes(t, r.ClientUpdate(), c.update...)
				r.connect(true)
				r.talk(c.codec)
			})
		})
	}
}

func TestDTMFFollowsTheTrunk(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		r.reoffer(r.phone.sdp("RTP/AVP 0", "a=sendonly"))
		wantPayloadTypes(t, r.ClientUpdate())
		r.reoffer(r.phone.sdp("RTP/AVP 0"))
		wantPayloadTypes(t, r.ClientUpdate(), 0)

		r.reoffer(r.phone.sdp("RTP/AVP 0 96", "a=rtpmap:96 telephone-event/8000"))
		wantPayloadTypes(t, r.ClientUpdate(), 0, browserEvent)
		r.browser.send(browserEvent, "5")
		r.phone.expect(96, "5")
	})
}

func TestSuspendedTrunk(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		r.SuspendTrunk()
		r.browser.send(0, "private")
		r.phone.expectSilence()
		r.phone.send(0, "stale")
		r.browser.expectSilence()
		if !r.HeldByTrunk() {
			t.Error("the call is not on hold")
		}

		r.reoffer(r.phone.sdp("RTP/AVP 0"))
		r.talk(0)
	})
}

func TestMuteOutlastsNegotiation(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		r.Mute(true)
		r.Hold(false)
		wantText(t, r.reoffer(r.phone.sdp("RTP/AVP 0")), "a=sendrecv")
		r.browser.send(0, "private")
		r.phone.expectSilence()
		r.phone.send(0, "private")
		r.browser.expectSilence()

		r.Mute(false)
		r.talk(0)
	})
}

func TestReinvite(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		answer := r.reoffer(r.phone.sdp("RTP/AVP 9 0"))
		wantText(t, answer, "RTP/AVP 0\r\n")
		wantPayloadTypes(t, r.ClientUpdate(), 0) // without DTMF
		if again := r.reoffer(r.phone.sdp("RTP/AVP 9 0")); !bytes.Equal(again, answer) || r.ClientUpdate() != nil {
			t.Errorf("a session refresh changed the description:\n%s", again)
		}

		previous := r.phone
		r.phone = newParty(t)
		moved := r.reoffer(r.phone.sdp("RTP/AVP 8"))
		if version := `o=- \d+ (\d+)`; find(t, answer, version) != "2" || find(t, moved, version) != "3" {
			t.Errorf("wrong versions in\n%s%s", answer, moved)
		}
		wantPayloadTypes(t, r.ClientUpdate(), 8)
		previous.send(8, "from the previous address")
		r.browser.send(0, "in the previous codec")
		r.talk(8)
		previous.expectSilence()
	})
}

func TestRefusedOfferChangesNothing(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.FixCodec()
		r.establish()
		other := newParty(t)
		for name, offer := range map[string][]byte{
			"unknown codec": other.sdp("RTP/AVP 18"),
			"another codec": other.sdp("RTP/AVP 8"),
			"stereo":        other.sdp("RTP/AVP 97", "a=rtpmap:97 PCMU/8000/2"),
			"SRTP":          other.sdp("RTP/SAVP 0"),
			"multicast":     other.sdp("RTP/AVP 0", "c=IN IP4 239.1.1.1"),
			"host name":     other.sdp("RTP/AVP 0", "c=IN IP4 pbx.example.test"),
			"IPv6":          other.sdp("RTP/AVP 0", "c=IN IP6 2001:db8::1"),
			"no audio":      []byte("v=0\r\nm=image 5000 udptl t38\r\n"),
		} {
			if _, err := r.AnswerTrunk(offer); !errors.Is(err, ErrIncompatible) {
				t.Errorf("%s: %v", name, err)
			}
			r.talk(0)
		}
	})
}

// TestDestination opens no socket.
func TestDestination(t *testing.T) {
	var l trunkLeg
	l.rtp.socket.address = netip.MustParseAddrPort("192.0.2.1:20000")
	for address, want := range map[string]bool{"10.1.2.3:16384": true, "10.1.2.3:9": false, "127.0.0.1:16384": false, "169.254.1.1:16384": false,
		"255.255.255.255:16384": false, "0.0.0.0:16384": false} {
		a := netip.MustParseAddrPort(address)
		if got := l.destination(a.Addr(), a.Port()).IsValid(); got != want {
			t.Errorf("%s: %v", address, got)
		}
	}
}

func TestHold(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		r.browser.send(0, "before")
		before := r.phone.expect(0, "before")
		r.Hold(true)
		r.browser.send(0, "private")
		r.phone.send(0, "unheard")
		r.phone.expectSilence()
		r.browser.expectSilence()
		wantText(t, r.OfferTrunk(), "a=sendonly")
		must(t, r.SetTrunkAnswer(r.phone.sdp("RTP/AVP 0", "a=inactive"), true))
		if r.HeldByTrunk() {
			t.Error("the answer to a hold counts as the trunk's hold")
		}
		wantText(t, r.reoffer(r.phone.sdp("RTP/AVP 0")), "a=sendonly")
		r.Hold(false)
		wantText(t, r.OfferTrunk(), "a=sendrecv")
		must(t, r.SetTrunkAnswer(r.phone.sdp("RTP/AVP 0"), true))
		r.browser.send(0, "after")
		if after := r.phone.expect(0, "after"); after.SequenceNumber != before.SequenceNumber+1 || after.Timestamp != before.Timestamp+2*frameSamples {
			t.Errorf("the stream went from %v to %v", before, after)
		}
	})
}

func TestHoldByTrunk(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		r.establish()
		for _, c := range [][2]string{{"a=inactive", "a=inactive"}, {"c=IN IP4 0.0.0.0", "a=sendrecv"}, {"a=sendonly", "a=recvonly"}} {
			wantText(t, r.reoffer(r.phone.sdp("RTP/AVP 0", c[0])), c[1])
			r.browser.send(0, "unwanted")
			r.phone.expectSilence()
			if !r.HeldByTrunk() {
				t.Errorf("%s is no hold", c[0])
			}
		}
		music := newParty(t)
		music.to = r.phone.to
		music.send(0, "music")
		r.browser.expect(0, "music")

		r.OfferTrunk() // CUCM resumes with an INVITE without SDP
		must(t, r.SetTrunkAnswer(r.phone.sdp("RTP/AVP 0"), true))
		music.send(0, "music")
		r.talk(0)
		if r.HeldByTrunk() {
			t.Error("still on hold")
		}
	})
}

func TestSDES(t *testing.T) {
	for _, s := range suites {
		t.Run(s.name, func(t *testing.T) {
			simulate(t, Options{SRTP: true}, func(t *testing.T, r *rig) {
				context := func(key []byte) *srtp.Context {
					c, err := srtp.CreateContext(key[:s.key], key[s.key:], s.profile)
					must(t, err)
					return c
				}
				// exchange gives the phone a key, and returns its attribute.
				exchange := func(ours []byte, tag, fill string) string {
					key := []byte(strings.Repeat(fill, s.key+s.salt))
					bridgeKey, err := base64.StdEncoding.DecodeString(find(t, ours, s.name+` inline:(\S+)`))
					must(t, err)
					r.phone.encrypt, r.phone.decrypt = context(key), context(bridgeKey)
					return "a=crypto:" + tag + " " + s.name + " inline:" + base64.StdEncoding.EncodeToString(key) + "|2^31"
				}
				offer := r.dial()
				wantText(t, offer, "RTP/SAVP")
				crypto := exchange(offer, find(t, offer, `crypto:(\d) `+s.name), "a")
				for _, weaker := range [][]byte{r.phone.sdp("RTP/AVP 0"), r.phone.sdp("RTP/SAVP 0", crypto+" UNENCRYPTED_SRTP")} {
					if err := r.SetTrunkAnswer(weaker, true); !errors.Is(err, ErrIncompatible) {
						t.Errorf("%v for:\n%s", err, weaker)
					}
				}
				must(t, r.SetTrunkAnswer(r.phone.sdp("RTP/SAVP 0", crypto), true))
				r.browser.reads(r.ClientContent())
				r.connect(true)
				r.talk(0)

				stale := r.phone.packet(0, "under the previous key")
				wantText(t, r.reoffer(r.phone.sdp("RTP/SAVP 0", "a=crypto:6 F8_128_HMAC_SHA1_80 inline:AAAA", exchange(offer, "7", "b"))), "a=crypto:7 "+s.name)
				r.phone.write(stale)
				r.talk(0)
			})
		})
	}
}

func TestRefusedClient(t *testing.T) {
	simulate(t, Options{}, func(t *testing.T, r *rig) {
		valid := string(r.browser.jingle(setupEither, "0=PCMU/8000"))
		for _, c := range [][2]string{{"PCMU", "opus"}, {"sha-256", "md5"}, {"<rtcp-mux/>", ""}, {nsICE, "other"}, {"'audio'", "'video'"},
			{r.browser.fingerprint(), "AB"}, {setupEither, "holdconn"}, {"</jingle>", ""}} {
			if err := r.SetClient([]byte(strings.Replace(valid, c[0], c[1], 1))); err == nil {
				t.Errorf("accepted %q instead of %q", c[1], c[0])
			}
		}
		must(t, r.SetClient([]byte(valid)))
		wantText(t, r.OfferTrunk(), "RTP/AVP 0 101\r\n")
		if r.SetClient(newBrowser(t).jingle(setupEither, browserCodecs)) == nil {
			t.Error("a second description replaced the fingerprint")
		}
	})
}
