package media

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/crypto/selfsign"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
	"github.com/pion/stun/v4"

	"muster/internal/network/sockets"
	"muster/internal/testutil/simnet"
)

var localhost = netip.MustParseAddr("127.0.0.1")

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// find returns the first group of a pattern.
func find(tb testing.TB, text []byte, pattern string) string {
	tb.Helper()
	m := regexp.MustCompile(pattern).FindSubmatch(text)
	if m == nil {
		tb.Fatalf("no %s in:\n%s", pattern, text)
	}
	return string(m[1])
}

func localPort(text string) netip.AddrPort { return netip.AddrPortFrom(localhost, parsePort(text)) }

// party is the far end of a leg.
type party struct {
	tb               testing.TB
	conn             sockets.UDPConn
	to               netip.AddrPort
	encrypt, decrypt *srtp.Context
	header           rtp.Header // of the last packet sent
}

func newParty(tb testing.TB) *party {
	conn, err := sockets.ListenUDP("127.0.0.1:0")
	must(tb, err)
	tb.Cleanup(func() { conn.Close() })
	return &party{tb: tb, conn: conn, header: rtp.Header{Version: 2, SSRC: uint32(conn.LocalAddr().(*net.UDPAddr).Port), SequenceNumber: 65530}}
}

func (p *party) port() int { return p.conn.LocalAddr().(*net.UDPAddr).Port }

func (p *party) write(b []byte) { _, _ = p.conn.WriteToUDPAddrPort(b, p.to) }

func (p *party) packet(payloadType uint8, payload string) []byte {
	p.header.PayloadType = payloadType
	p.header.SequenceNumber++
	p.header.Timestamp += frameSamples
	b, err := (&rtp.Packet{Header: p.header, Payload: []byte(payload)}).Marshal()
	if p.encrypt != nil {
		b, err = p.encrypt.EncryptRTP(nil, b, nil)
	}
	must(p.tb, err)
	return b
}

func (p *party) send(payloadType uint8, payload string) { p.write(p.packet(payloadType, payload)) }

// next returns the next datagram that matches, or nil after a second.
func (p *party) next(match func([]byte) bool) []byte {
	must(p.tb, p.conn.SetReadDeadline(time.Now().Add(time.Second)))
	defer p.conn.SetReadDeadline(time.Time{})
	for b := make([]byte, maxDatagram); ; {
		n, _, err := p.conn.ReadFromUDPAddrPort(b)
		if err != nil {
			return nil
		}
		if match(b[:n]) {
			return b[:n]
		}
	}
}

func isRTP(b []byte) bool { return b[0]>>6 == 2 && !isRTCP(b) }

func (p *party) expect(payloadType uint8, payload string) rtp.Header {
	p.tb.Helper()
	b := p.next(isRTP)
	if b == nil {
		p.tb.Fatalf("%q did not arrive", payload)
	}
	if p.decrypt != nil {
		var err error
		b, err = p.decrypt.DecryptRTP(nil, b, nil)
		must(p.tb, err)
	}
	var got rtp.Packet
	must(p.tb, got.Unmarshal(b))
	if got.PayloadType != payloadType || string(got.Payload) != payload || got.Extension {
		p.tb.Fatalf("got %v with %q, want type %d with %q", got.Header, got.Payload, payloadType, payload)
	}
	return got.Header
}

func (p *party) expectSilence() {
	p.tb.Helper()
	if b := p.next(isRTP); b != nil {
		p.tb.Fatalf("unexpected packet %q", b)
	}
}

// sdp returns the party's description with one audio section.
func (p *party) sdp(formats string, lines ...string) []byte {
	return fmt.Appendf(nil, "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\nm=audio %d %s\r\n%s",
		p.port(), formats, strings.Join(append(lines, ""), "\r\n"))
}

// reads points the party at the port in the bridge's SDP.
func (p *party) reads(sdp []byte) []byte {
	p.to = localPort(find(p.tb, sdp, `m=audio ([1-9]\d*)`))
	return sdp
}

// browser is a WebRTC client.
type browser struct {
	*party
	certificate     tls.Certificate
	ufrag, password string // the bridge's
}

func newBrowser(tb testing.TB) *browser {
	certificate, err := selfsign.GenerateSelfSigned()
	must(tb, err)
	return &browser{party: newParty(tb), certificate: certificate}
}

const (
	browserEvent  = 126
	browserCodecs = "111=opus/48000 9=G722/8000 0=PCMU/8000 8=PCMA/8000 110=telephone-event/48000 126=telephone-event/8000"
)

func (b *browser) fingerprint() string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(b.certificate.Certificate[0])), " ", ":")
}

func (b *browser) jingle(setup, codecs string) []byte {
	types := regexp.MustCompile(`(\d+)=(\S+)/(\d+)`).ReplaceAllString(codecs, `<payload-type id='$1' name='$2' clockrate='$3'/>`)
	return fmt.Appendf(nil, `<jingle xmlns='%s'><group xmlns='%s' semantics='BUNDLE'><content name='voice'/></group>
		<content creator='initiator' name='camera'><description xmlns='%s' media='video'/></content>
		<content creator='initiator' name='voice'><description xmlns='%[3]s' media='audio'>%s<rtcp-mux/></description>
		<transport xmlns='%s' ufrag='user' pwd='0123456789012345678901'><fingerprint xmlns='%s' hash='sha-256' setup='%s'>%s</fingerprint>
		<candidate component='1' ip='127.0.0.1' port='%d' protocol='udp' type='host'/></transport></content></jingle>`,
		nsJingle, nsGrouping, nsRTP, types, nsICE, nsDTLS, setup, b.fingerprint(), b.port())
}

func (b *browser) reads(content []byte) []byte {
	b.to = localPort(find(b.tb, content, ` port=["'](\d+)`))
	b.ufrag, b.password = find(b.tb, content, `ufrag=["'](\w+)`), find(b.tb, content, `pwd=["'](\w+)`)
	return content
}

// check sends a connectivity check and returns the response, or nil.
func (b *browser) check(role stun.AttrType) *stun.Message {
	integrity := stun.NewShortTermIntegrity(b.password)
	b.write(stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername(b.ufrag+":user"), stun.RawAttribute{Type: role, Value: []byte("tiebreak")},
		stun.RawAttribute{Type: stun.AttrPriority, Value: []byte{1, 0, 0, 0}}, stun.RawAttribute{Type: stun.AttrUseCandidate}, integrity, stun.Fingerprint).Raw)
	response := &stun.Message{Raw: b.next(stun.IsMessage)}
	if response.Decode() != nil || integrity.Check(response) != nil {
		return nil
	}
	return response
}

// borrowed lends a socket to DTLS. After Close, no read is pending and no deadline is set.
type borrowed struct {
	net.PacketConn
	reading sync.Mutex
	closed  atomic.Bool
}

func (b *borrowed) ReadFrom(p []byte) (int, net.Addr, error) {
	b.reading.Lock()
	defer b.reading.Unlock()
	if b.closed.Load() {
		return 0, nil, net.ErrClosed
	}
	return b.PacketConn.ReadFrom(p)
}

// WriteTo withholds the close_notify, which would tell the peer that the call is over.
func (b *borrowed) WriteTo(p []byte, to net.Addr) (int, error) {
	if b.closed.Load() {
		return len(p), nil
	}
	return b.PacketConn.WriteTo(p, to)
}

func (*borrowed) SetReadDeadline(time.Time) error  { return nil }
func (*borrowed) SetWriteDeadline(time.Time) error { return nil }

func (b *borrowed) Close() error {
	if b.closed.Swap(true) {
		return nil
	}
	_ = b.PacketConn.SetReadDeadline(time.Unix(1, 0))
	b.reading.Lock()
	defer b.reading.Unlock()
	return b.PacketConn.SetReadDeadline(time.Time{})
}

// connect runs ICE and DTLS.
func (b *browser) connect(active bool) error {
	if response := b.check(stun.AttrICEControlling); response == nil || response.Type != stun.BindingSuccess {
		return fmt.Errorf("the connectivity check was answered with %v", response)
	}
	certificate, profiles := dtls.WithCertificates(b.certificate), dtls.WithSRTPProtectionProfiles(dtls.SRTP_AES128_CM_HMAC_SHA1_80)
	lent := &borrowed{PacketConn: b.conn}
	var conn *dtls.Conn
	var err error
	if peer := net.UDPAddrFromAddrPort(b.to); active {
		conn, err = dtls.Client(lent, peer, certificate, profiles, dtls.WithInsecureSkipVerify(true))
	} else {
		conn, err = dtls.Server(lent, peer, certificate, profiles, dtls.WithClientAuth(dtls.RequireAnyClientCert))
	}
	must(b.tb, err)
	defer conn.Close()
	defer lent.Close() // first, so that a pending read ends
	if err := conn.Handshake(); err != nil {
		return err
	}
	state, _ := conn.ConnectionState()
	config := srtp.Config{Profile: srtp.ProtectionProfileAes128CmHmacSha1_80}
	must(b.tb, config.ExtractSessionKeysFromDTLS(&state, active))
	b.encrypt, _ = srtp.CreateContext(config.Keys.LocalMasterKey, config.Keys.LocalMasterSalt, config.Profile)
	b.decrypt, _ = srtp.CreateContext(config.Keys.RemoteMasterKey, config.Keys.RemoteMasterSalt, config.Profile, srtp.SRTPReplayProtection(64))
	return nil
}

// rig is a call with both of its parties, on virtual time.
type rig struct {
	*Call
	t       *testing.T
	browser *browser
	phone   *party
	failed  chan error
}

func simulate(t *testing.T, o Options, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		machine := simnet.NewMachine()
		t.Cleanup(sockets.Simulate(machine))
		t.Cleanup(machine.Close)
		r := &rig{t: t, browser: newBrowser(t), phone: newParty(t), failed: make(chan error, 2)}
		o.Ports, o.Local, o.Failed = Ports{20000, 20007}, localhost, func(err error) { r.failed <- err }
		var err error
		r.Call, err = NewBridge(slog.Default()).Open(o)
		must(t, err)
		defer r.Close()
		test(t, r)
	})
}

// dial begins an outgoing call and returns the offer to the trunk.
func (r *rig) dial() []byte {
	must(r.t, r.SetClient(r.browser.jingle(setupEither, browserCodecs)))
	return r.phone.reads(r.OfferTrunk())
}

func (r *rig) connect(active bool) {
	r.t.Helper()
	must(r.t, r.browser.connect(active))
	synctest.Wait()
}

// establish makes an outgoing call with PCMU.
func (r *rig) establish() {
	r.dial()
	must(r.t, r.SetTrunkAnswer(r.phone.sdp("RTP/AVP 0 101", "a=rtpmap:101 telephone-event/8000"), true))
	r.browser.reads(r.ClientContent())
	r.connect(true)
}

func (r *rig) reoffer(sdp []byte) []byte {
	r.t.Helper()
	answer, err := r.AnswerTrunk(sdp)
	must(r.t, err)
	return r.phone.reads(answer)
}

// talk checks the audio in both directions.
func (r *rig) talk(payloadType uint8) {
	r.t.Helper()
	r.browser.send(payloadType, "hello")
	r.phone.expect(payloadType, "hello")
	r.phone.send(payloadType, "hi")
	r.browser.expect(payloadType, "hi")
}

// wait lets time pass while the browser renews its consent.
func (r *rig) wait(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		r.browser.check(stun.AttrICEControlling)
	}
}

func wantText(t *testing.T, text []byte, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.ReplaceAll(string(text), `"`, `'`), part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

func wantPayloadTypes(t *testing.T, content []byte, want ...int) {
	t.Helper()
	var got []int
	for _, m := range regexp.MustCompile(`<payload-type id=["'](\d+)`).FindAllSubmatch(content, -1) {
		id, _ := strconv.Atoi(string(m[1]))
		got = append(got, id)
	}
	if !slices.Equal(got, want) {
		t.Errorf("payload types %v, want %v", got, want)
	}
}
