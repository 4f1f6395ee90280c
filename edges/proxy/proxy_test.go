package proxy

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/log"
)

const (
	v1      = "PROXY TCP4 192.0.2.7 192.0.2.1 4000 5222\r\n"
	v2      = "\r\n\r\n\x00\r\nQUIT\n"
	v2Addrs = "\xc0\x00\x02\x07\xc0\x00\x02\x01\x0f\xa0\x14\x66"
	payload = "<stream:stream>"
)

var headers = []struct{ name, header, want string }{
	{"v1", v1, "192.0.2.7:4000"},
	{"v1 IPv6", "PROXY TCP6 2001:db8::7 2001:db8::1 4000 5222\r\n", "[2001:db8::7]:4000"},
	{"v1 UNKNOWN", "PROXY UNKNOWN\r\n", "<nil>"},
	{"v2", v2 + "\x21\x11\x00\x0c" + v2Addrs, "192.0.2.7:4000"},
	{"v2 with a TLV", v2 + "\x21\x11\x00\x10" + v2Addrs + "\x04\x00\x01\x00", "192.0.2.7:4000"},
	{"v2 LOCAL", v2 + "\x20\x00\x00\x00", "<nil>"},
	{"v2 LOCAL with addresses", v2 + "\x20\x11\x00\x0c" + v2Addrs, "<nil>"},
	{"none", "", ""},
	{"v1 too long", "PROXY " + strings.Repeat("x", 200), ""},
	{"v1 host name", "PROXY TCP4 a.example 192.0.2.1 1 2\r\n", ""},
	{"v2 truncated", v2 + "\x21\x11\xff\xff", ""},
}

func newTrust(tb testing.TB) (*Trust, func(s *config.StringSetting, value string)) {
	rig := fsmtest.New(tb, cluster.Module(), config.Module())
	rig.Must(cluster.InitEntry(cluster.Init{ID: "c1", Name: "test", CACert: []byte("x"), Version: log.NewestVersion,
		Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
	live := config.NewLive(rig.M, 1)
	return New(live, slog.New(slog.DiscardHandler)), func(s *config.StringSetting, value string) {
		rig.Must(config.SetEntry(s.Name(), value, 0))
		live.Reload()
	}
}

func TestReadHeader(t *testing.T) {
	for _, tt := range headers {
		in := strings.NewReader(tt.header + payload)
		client, err := readHeader(iotest.HalfReader(in))
		if (err != nil) != (tt.want == "") || err == nil && (client.String() != tt.want || in.Len() != len(payload)) {
			t.Errorf("%s: client %v, error %v, %d bytes left", tt.name, client, err, in.Len())
		}
	}
}

func TestListener(t *testing.T) {
	trust, set := newTrust(t)
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln := trust.Listener(inner)
	defer ln.Close()
	accepted := make(chan net.Conn)
	go func() {
		defer close(accepted)
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			accepted <- c
		}
	}()

	dial := func(data string) net.Conn {
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		_, _ = io.WriteString(c, data)
		return c
	}
	expect := func(sent, ip, received string) {
		t.Helper()
		dial(sent).Close()
		c := <-accepted
		if c == nil {
			t.Fatal("Accept failed")
		}
		defer c.Close()
		got, _ := io.ReadAll(c)
		if _, pollable := c.(syscall.Conn); !pollable || string(got) != received || !strings.HasPrefix(c.RemoteAddr().String(), ip+":") {
			t.Errorf("%T from %s delivered %q", c, c.RemoteAddr(), got)
		}
	}
	expect(v1, "127.0.0.1", v1) // off by default
	set(setProtocolFrom, "192.0.2.0/24")
	expect(v1, "127.0.0.1", v1) // not a listed proxy
	set(setProtocolFrom, "192.0.2.0/24, 127.0.0.1")
	stalled := dial("PROXY ")
	expect(v1+payload, "192.0.2.7", payload)
	expect("PROXY UNKNOWN\r\n"+v1, "127.0.0.1", v1) // a second header is the client's data

	check := dial("")
	_ = check.(*net.TCPConn).CloseWrite()
	if _, _ = io.ReadAll(check); len(trust.Alarms()) != 0 {
		t.Error("a TCP health check raised an alarm")
	}
	if _, _ = io.ReadAll(dial(payload)); len(trust.Alarms()) != 1 {
		t.Error("a missing header raised no alarm")
	}
	set(setProtocolPorts, "1")
	if expect(v1, "127.0.0.1", v1); len(trust.Alarms()) != 0 {
		t.Error("the alarm outlived its cause")
	}
	ln.Close()
	if _, err := ln.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close: %v", err)
	}
	if _, err := stalled.Read(make([]byte, 1)); err == nil {
		t.Error("a pending connection outlived the listener")
	}
}

func TestForwardedFor(t *testing.T) {
	trust, set := newTrust(t)
	set(setForwardedFrom, "10.0.0.0/24")
	for _, tt := range []struct{ peer, lines, want string }{
		{"192.0.2.9:1", "192.0.2.7", "192.0.2.9:1"},
		{"10.0.0.1:1", "", "10.0.0.1:1"},
		{"10.0.0.1:1", "192.0.2.7", "192.0.2.7:0"},
		{"[::ffff:10.0.0.1]:1", "::ffff:192.0.2.7", "192.0.2.7:0"},
		{"10.0.0.1:1", "198.51.100.1, 192.0.2.7", "192.0.2.7:0"},
		{"10.0.0.1:1", "198.51.100.1\n192.0.2.7:80\n10.0.0.2", "192.0.2.7:80"},
		{"10.0.0.1:1", "junk, [2001:db8::7]:80, 10.0.0.2", "[2001:db8::7]:80"},
		{"10.0.0.1:1", "fe80::7%<b>", "[fe80::7]:0"},
		{"10.0.0.1:1", "192.0.2.7, unknown", "10.0.0.1:1"},
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = tt.peer, strings.Split(tt.lines, "\n")
		var got string
		trust.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.RemoteAddr })).ServeHTTP(nil, r)
		if got != tt.want {
			t.Errorf("%q from %s: got %s, want %s", tt.lines, tt.peer, got, tt.want)
		}
	}
}

func TestInvalidSettings(t *testing.T) {
	for _, value := range []string{"lb.example.com", "0.0.0.0/0", "10.0.0.1,::/0", "10.0.0.0/33", "0", "65536"} {
		if checkNetworks(value) == nil || checkPorts(value) == nil {
			t.Errorf("%q was accepted", value)
		}
	}
}

// FuzzClientAddress feeds its input to both parsers. Nothing that a client sends may change the address that its proxy reports.
func FuzzClientAddress(f *testing.F) {
	for _, tt := range headers {
		f.Add(tt.header)
	}
	f.Add("10.0.0.1, [::1]:5,,")
	trust, set := newTrust(f)
	set(setForwardedFrom, "10.0.0.1")
	peer := netip.MustParseAddrPort("10.0.0.1:1")
	f.Fuzz(func(t *testing.T, in string) {
		if client, err := readHeader(strings.NewReader(in)); err == nil && client != nil && !client.AddrPort().IsValid() {
			t.Errorf("invalid client %v", client)
		}
		if client, _ := readHeader(strings.NewReader(v1 + in)); client.String() != "192.0.2.7:4000" {
			t.Errorf("PROXY header: %v", client)
		}
		if client := trust.client(peer, []string{in + ",192.0.2.7"}); client.String() != "192.0.2.7:0" || !trust.client(peer, []string{in}).IsValid() {
			t.Errorf("X-Forwarded-For: %v", client)
		}
	})
}
