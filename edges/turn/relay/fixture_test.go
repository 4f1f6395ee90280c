package relay

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"muster/internal/model/turnnode"
	"muster/internal/security/certs"
	"muster/internal/testutil/freeport"
)

const (
	testTimeout  = time.Minute
	testPassword = "secret"
	testChannel  = 0x4000
)

var (
	loopback = netip.MustParseAddr("127.0.0.1")
	overUDP  = stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{17, 0, 0, 0}}
	deletion = stun.RawAttribute{Type: stun.AttrLifetime, Value: make([]byte, 4)}
	insecure = &tls.Config{InsecureSkipVerify: true}
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !ok(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for ", what)
		}
	}
}

// rig is a server that accepts every username.
type rig struct {
	*Server
	t        testing.TB
	expired  atomic.Bool
	disabled sync.Map
}

func (r *rig) Lookup(username string) (owner, password string, expires time.Time) {
	if _, disabled := r.disabled.Load(username); !disabled {
		password = testPassword
	}
	if !r.expired.Load() {
		expires = time.Now().Add(time.Hour)
	}
	return username, password, expires
}

func freePort(t testing.TB) uint16 { return netip.MustParseAddrPort(freeport.Address(t)).Port() }

func newRig(t testing.TB, configure ...func(*turnnode.Endpoint)) *rig {
	e := turnnode.Endpoint{Addresses: []turnnode.Address{{Local: loopback, Public: loopback}}, Port: freePort(t), TLSPort: freePort(t), FirstPort: 61000, LastPort: 65535}
	for _, change := range configure {
		change(&e)
	}
	chain, key, err := certs.NewTemporary(time.Now(), []string{"turn.test"})
	must(t, err)
	pair, err := tls.X509KeyPair(chain, key)
	must(t, err)
	r := &rig{t: t}
	r.Server, err = Start(Options{Endpoint: e, Credentials: r, Logger: slog.New(slog.DiscardHandler), Counters: &Counters{},
		TLS: &tls.Config{Certificates: []tls.Certificate{pair}}, Listen: func(a string) (net.Listener, error) { return net.Listen("tcp", a) }},
		&Policy{Own: e, Nodes: map[netip.Addr]bool{e.Addresses[0].Public: true}, UserAllocations: 100, NodeAllocations: 100, UserRate: 1 << 30, NodeRate: 1 << 30})
	must(t, err)
	t.Cleanup(r.Close)
	return r
}

func (r *rig) change(edit func(*Policy)) {
	p := *r.policy.Load()
	edit(&p)
	r.SetPolicy(&p)
}

func (r *rig) address(transport string) netip.AddrPort {
	if transport == "TLS" {
		return netip.AddrPortFrom(r.o.Addresses[0].Local, r.o.TLSPort)
	}
	return netip.AddrPortFrom(r.o.Addresses[0].Local, r.o.Port)
}

func (r *rig) awaitAllocations(want int) {
	r.t.Helper()
	await(r.t, "the number of allocations", func() bool { n, _ := r.Load(); return n == want })
}

// wireClient sends single messages, so that tests see each response.
type wireClient struct {
	net.Conn
	credential
	t       testing.TB
	in      *bufio.Reader
	nonce   stun.Nonce
	relayed netip.AddrPort
}

func dialWire(t testing.TB, transport string, server netip.AddrPort, username, password string) *wireClient {
	conn, err := net.Dial(map[string]string{"UDP": "udp", "TCP": "tcp", "TLS": "tcp"}[transport], server.String())
	must(t, err)
	if transport == "TLS" {
		conn = tls.Client(conn, insecure)
	}
	t.Cleanup(func() { conn.Close() })
	return &wireClient{Conn: conn, t: t, in: bufio.NewReader(conn), username: username, password: password}
}

func (r *rig) dial(transport, user string) *wireClient {
	return dialWire(r.t, transport, r.address(transport), user, testPassword)
}

func (c *wireClient) write(b []byte) {
	_, err := c.Write(b)
	must(c.t, err)
}

func (c *wireClient) read() []byte {
	c.t.Helper()
	b := make([]byte, 2*maxPacket)
	must(c.t, c.SetReadDeadline(time.Now().Add(testTimeout)))
	n, err := readFrame(c.in, b)
	must(c.t, err)
	return b[:n]
}

func (c *wireClient) build(method stun.Method, attributes ...stun.Setter) []byte {
	all := append([]stun.Setter{stun.TransactionID, stun.NewType(method, stun.ClassRequest)}, attributes...)
	if c.nonce != nil {
		all = append(all, stun.NewUsername(c.username), stun.NewRealm(realm), c.nonce, stun.MessageIntegrity(c.key()))
	}
	return stun.MustBuild(all...).Raw
}

// request expects an error code, or 0 for success.
func (c *wireClient) request(want stun.ErrorCode, method stun.Method, attributes ...stun.Setter) *stun.Message {
	c.t.Helper()
	c.write(c.build(method, attributes...))
	m := &stun.Message{Raw: c.read()}
	must(c.t, m.Decode())
	if c.nonce == nil && c.nonce.GetFrom(m) == nil {
		return c.request(want, method, attributes...)
	}
	var got stun.ErrorCodeAttribute
	if _ = got.GetFrom(m); got.Code != want || m.Type.Method != method {
		c.t.Fatalf("%v: got %v with code %d, want %d", method, m.Type, got.Code, want)
	}
	return m
}

func addressIn(m *stun.Message, attribute stun.AttrType) netip.AddrPort {
	var a stun.XORMappedAddress
	_ = a.GetFromAs(m, attribute)
	return netip.AddrPortFrom(addrOf(a.IP), uint16(a.Port))
}

func (c *wireClient) allocate(attributes ...stun.Setter) *wireClient {
	c.t.Helper()
	c.relayed = addressIn(c.request(0, stun.MethodAllocate, append(attributes, overUDP)...), stun.AttrXORRelayedAddress)
	return c
}

type peerAddress netip.AddrPort

func (p peerAddress) AddTo(m *stun.Message) error {
	a := netip.AddrPort(p)
	return stun.XORMappedAddress{IP: a.Addr().AsSlice(), Port: int(a.Port())}.AddToAs(m, stun.AttrXORPeerAddress)
}

func (c *wireClient) bind(peer netip.AddrPort) {
	c.t.Helper()
	c.request(0, stun.MethodChannelBind, stun.RawAttribute{Type: stun.AttrChannelNumber, Value: []byte{testChannel >> 8, 0, 0, 0}}, peerAddress(peer))
}

func channelData(payload string) []byte {
	b := make([]byte, channelHeader+padded(len(payload)))
	binary.BigEndian.PutUint32(b, testChannel<<16|uint32(len(payload)))
	copy(b[channelHeader:], payload)
	return b
}

func (c *wireClient) indicate(peer netip.AddrPort, payload string) {
	c.write(stun.MustBuild(stun.TransactionID, stun.NewType(stun.MethodSend, stun.ClassIndication), peerAddress(peer),
		stun.RawAttribute{Type: stun.AttrData, Value: []byte(payload)}).Raw)
}

// reaches sends on the channel and expects the payload at the other client.
func (c *wireClient) reaches(other *wireClient, payload string) {
	c.t.Helper()
	c.write(channelData(payload))
	if got := other.read(); string(got) != string(channelData(payload)) {
		c.t.Fatalf("received %q, want %q", got, payload)
	}
}

func connect(a, b *wireClient) (_, _ *wireClient) {
	a.bind(b.relayed)
	b.bind(a.relayed)
	return a, b
}

func listenUDP(t testing.TB) (*net.UDPConn, netip.AddrPort) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: loopback.AsSlice()})
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	must(t, conn.SetReadDeadline(time.Now().Add(testTimeout)))
	return conn, addrPort(conn.LocalAddr())
}
