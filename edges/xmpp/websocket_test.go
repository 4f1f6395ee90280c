package xmpp

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"muster/edges"
	"muster/internal/testutil/loopback"
	"muster/internal/testutil/xmpptest"
	"muster/router/stanza"
)

// webClient is a client over WebSocket by a library that is not ours.
type webClient struct {
	tb   testing.TB
	conn *websocket.Conn
	raw  net.Conn // below TLS
}

const webHeadTime = 5 * time.Second // as on a node

// web serves the fixture over HTTPS as package node does, and returns the address.
func (f *fixture) web() string {
	f.tb.Helper()
	l, err := loopback.Of(f.tb).Listen("127.0.0.1:0")
	if err != nil {
		f.tb.Fatal(err)
	}
	mux := http.NewServeMux()
	f.srv.o.Closed = func() string { return "the log is not caught up" }
	for _, r := range f.srv.Routes() {
		mux.Handle(r.Pattern, r.Handler)
	}
	srv := &http.Server{Handler: f.srv.WebHandler(mux), ConnContext: edges.WithConn,
		ReadHeaderTimeout: webHeadTime, TLSConfig: &tls.Config{GetCertificate: f.srv.o.Certs.GetCertificate}}
	go func() { _ = srv.ServeTLS(f.srv.ForWeb(l), "", "") }()
	f.tb.Cleanup(func() { srv.Close() })
	return l.Addr().String()
}

// browser returns an HTTP client that trusts the fixture; it notes the last connection that it made.
func (f *fixture) browser(last *net.Conn) *http.Client {
	config := f.tlsConfig()
	config.NextProtos = f.protocols
	return &http.Client{Timeout: testPatience, Transport: &http.Transport{
		TLSClientConfig: config,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			c, err := loopback.Of(f.tb).Dial(ctx, address)
			if last != nil {
				*last = c
			}
			return c, err
		},
	}}
}

func (f *fixture) dialWeb(address string) *webClient {
	f.tb.Helper()
	c := &webClient{tb: f.tb}
	browser := f.browser(&c.raw)
	browser.Timeout = 0
	transport := browser.Transport.(*http.Transport) // by itself, it offers no protocols for an upgrade
	transport.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		raw, err := transport.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tls.Client(raw, transport.TLSClientConfig), nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), testPatience)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, "wss://"+address+webPath, &websocket.DialOptions{HTTPClient: browser, Subprotocols: []string{"xmpp"}})
	if err != nil {
		f.tb.Fatal(err)
	}
	if conn.Subprotocol() != "xmpp" {
		f.tb.Fatalf("subprotocol %q", conn.Subprotocol())
	}
	conn.SetReadLimit(MaxStanzaBytes * 2)
	c.conn = conn
	f.tb.Cleanup(func() { _ = conn.CloseNow() })
	return c
}

func (c *webClient) Send(message string) {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testPatience)
	defer cancel()
	if err := c.conn.Write(ctx, websocket.MessageText, []byte(message)); err != nil {
		c.tb.Fatalf("send: %v", err)
	}
}

// expect reads one message, which must match as a whole, and returns the pattern's first group. The server's questions whether the
// client is there are skipped, but where the pattern has a ping.
func (c *webClient) Expect(pattern string) string {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testPatience)
	defer cancel()
	kind, b, err := c.conn.Read(ctx)
	for err == nil && strings.Contains(string(b), ` id="alive-`) && !strings.Contains(pattern, "<ping") {
		kind, b, err = c.conn.Read(ctx)
	}
	if err != nil || kind != websocket.MessageText {
		c.tb.Fatalf("expected %s; got %v and %v", pattern, kind, err)
	}
	m := regexp.MustCompile(`^(?:` + pattern + `)$`).FindStringSubmatch(string(b))
	if m == nil {
		c.tb.Fatalf("expected %s; got %s", pattern, b)
	}
	return m[len(m)-1]
}

// closed waits for the end of the WebSocket and returns its status.
func (c *webClient) Closed() websocket.StatusCode {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testPatience)
	defer cancel()
	_, b, err := c.conn.Read(ctx)
	if err == nil {
		c.tb.Fatalf("expected the end; got %s", b)
	}
	return websocket.CloseStatus(err)
}

const (
	webOpen     = `<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='example.com' version='1.0'/>`
	webClose    = `<close xmlns='urn:ietf:params:xml:ns:xmpp-framing'/>`
	webOpened   = `<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' id='[^']+' from="example.com" version='1.0' xml:lang='en'/>`
	webFeatures = `<stream:features xmlns:stream="http://etherx.jabber.org/streams">.*</stream:features>`
)

func (c *webClient) open() {
	c.tb.Helper()
	c.Send(webOpen)
	c.Expect(webOpened)
	c.Expect(webFeatures)
}

// login logs alice or another in, and binds.
func (c *webClient) login(user, resource string) {
	c.tb.Helper()
	c.open()
	c.Send(xmpptest.Plain(user, testPassword))
	c.Expect(`<success xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>`)
	c.open()
	c.Send(`<iq xmlns='jabber:client' type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>` + resource + `</resource></bind></iq>`)
	c.Expect(`<iq xmlns="jabber:client" type="result" id="b"><bind .*<jid>` + user + `@example.com/` + resource + `</jid></bind></iq>`)
}

// A client over WebSocket talks with one over TCP, its connection is parked between messages, and it ends its stream as RFC 7395 says.
func TestWebSocket(t *testing.T) {
	f := start(t)
	address := f.web()
	alice, bob := f.dialWeb(address), f.online("bob", "desk")
	alice.login("alice", "page")
	for i := range 2 {
		f.until("the connection is parked", func() bool { return f.parked(2) })
		bob.Send(fmt.Sprintf(`<message to='alice@example.com/page' id='%d'><body>a &lt; b</body></message><presence to='alice@example.com/page'/>`, i))
		alice.Expect(fmt.Sprintf(`<message xmlns="jabber:client" from="bob@example.com/desk" to="alice@example.com/page" id="%d"><body>a &lt; b</body></message>`, i))
		alice.Expect(`<presence xmlns="jabber:client" from="bob@example.com/desk" to="alice@example.com/page"/>`)
	}
	alice.Send(`<message xmlns="jabber:client" to='bob@example.com/desk'><body>` + strings.Repeat("ä", 40_000) + `</body></message>`)
	if got := bob.Expect(`<body>(ä+)</body></message>`); len(got) != 80_000 {
		t.Errorf("%d bytes of 80,000 arrived", len(got))
	}
	if got := f.srv.Figures().WebSockets; got != 1 {
		t.Errorf("%d WebSockets", got)
	}
	alice.Send(webClose)
	alice.Expect(webClose)
	if err := alice.conn.Close(websocket.StatusNormalClosure, ""); err != nil {
		t.Errorf("the WebSocket did not end in order: %v", err)
	}
	f.router.session("alice@example.com/page").wait(t)
	f.until("the connection is gone", func() bool { return f.srv.Figures().WebSockets == 0 })
}

// parked reports whether that many connections hold no goroutine.
func (f *fixture) parked(want int) bool {
	n := 0
	f.srv.running().streams.each(func(st *stream) {
		if st.input.Load() == inputParked {
			n++
		}
	})
	return n == want
}

// Each message that breaks a rule has its stream error, then the ends of the stream and of the WebSocket.
func TestWebSocketMistakes(t *testing.T) {
	f := start(t, "c2s.byte_burst", "1000000")
	address := f.web()
	big := `<message xmlns='jabber:client'><body>` + strings.Repeat("x", MaxStanzaBytes) + `</body></message>`
	for _, c := range []struct {
		name, message string
		binary        bool
		want          stanza.StreamCondition
		status        websocket.StatusCode
	}{
		{"text", `hello`, false, stanza.StreamNotWellFormed, websocket.StatusNormalClosure},
		{"two elements", `<presence xmlns='jabber:client'/><presence xmlns='jabber:client'/>`, false, stanza.StreamNotWellFormed, websocket.StatusNormalClosure},
		{"half an element", `<message xmlns='jabber:client'>`, false, stanza.StreamNotWellFormed, websocket.StatusNormalClosure},
		{"a stream header of TCP", strings.TrimPrefix(openStream, "<?xml version='1.0'?>"), false, stanza.StreamNotWellFormed, websocket.StatusNormalClosure},
		{"unknown framing", `<pause xmlns='urn:ietf:params:xml:ns:xmpp-framing'/>`, false, stanza.StreamInvalidNamespace, websocket.StatusNormalClosure},
		{"a second open", webOpen, false, stanza.StreamNotAuthorized, websocket.StatusNormalClosure},
		{"over the limit", big, false, stanza.StreamPolicyViolation, websocket.StatusNormalClosure},
		{"binary", `<presence xmlns='jabber:client'/>`, true, stanza.StreamBadFormat, websocket.StatusUnsupportedData},
	} {
		t.Run(c.name, func(t *testing.T) {
			alice := f.in(t).dialWeb(address)
			alice.login("alice", "page")
			kind := websocket.MessageText
			if c.binary {
				kind = websocket.MessageBinary
			}
			if err := alice.conn.Write(context.Background(), kind, []byte(c.message)); err != nil {
				t.Fatal(err)
			}
			alice.Expect(`<stream:error xmlns:stream="http://etherx.jabber.org/streams"><` + string(c.want) + ` .*</stream:error>`)
			alice.Expect(webClose)
			if got := alice.Closed(); got != c.status {
				t.Errorf("the WebSocket ended with %d", got)
			}
		})
	}
}

// The first message of a client that knows another form of streams is answered by the server's own opening and an error.
func TestWebSocketOpening(t *testing.T) {
	f := start(t)
	address := f.web()
	for message, want := range map[string]stanza.StreamCondition{
		`<open xmlns='jabber:client' to='example.com' version='1.0'/>`:                               stanza.StreamInvalidNamespace,
		`<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='elsewhere.example' version='1.0'/>`:   stanza.StreamHostUnknown,
		`<message xmlns='jabber:client' to='bob@example.com'><body>before all else</body></message>`: stanza.StreamNotAuthorized,
	} {
		c := f.dialWeb(address)
		c.Send(message)
		c.Expect(webOpened)
		c.Expect(`<stream:error xmlns:stream="http://etherx.jabber.org/streams"><` + string(want) + ` .*</stream:error>`)
		c.Expect(webClose)
	}
}

// A page that is left without a word keeps its session, which goes on over another WebSocket.
func TestWebSocketResumes(t *testing.T) {
	f := start(t)
	address := f.web()
	alice, bob := f.dialWeb(address), f.online("bob", "desk")
	alice.login("alice", "page")
	alice.Send(`<enable xmlns='urn:xmpp:sm:3' resume='true'/>`)
	id := alice.Expect(`<enabled xmlns='urn:xmpp:sm:3' resume='true' id='([^']+)' max='300'/>`)
	if err := alice.conn.Close(websocket.StatusGoingAway, ""); err != nil {
		t.Errorf("the server did not answer the end: %v", err)
	}
	f.until("the session waits", func() bool { return f.srv.Figures().Hibernated == 1 })
	bob.Send(`<message to='alice@example.com/page'><body>meanwhile</body></message>`)
	again := f.dialWeb(address)
	again.open()
	again.Send(xmpptest.Plain("alice", testPassword))
	again.Expect(`<success .*/>`)
	again.open()
	again.Send(`<resume xmlns='urn:xmpp:sm:3' h='0' previd='` + id + `'/>`)
	again.Expect(`<resumed xmlns='urn:xmpp:sm:3' .*/>`)
	again.Expect(`<message xmlns="jabber:client" .*<body>meanwhile</body></message>`)
}

// (S31) Who may not connect is told why, before there is a WebSocket.
func TestWebSocketRefused(t *testing.T) {
	f := start(t, "web.origins", "https://intranet.example.net, https://other.example:8080", "c2s.unauthenticated_per_address", "4")
	address := f.web()
	ask := func(change ...string) (int, string) {
		t.Helper()
		q, _ := http.NewRequest(http.MethodGet, "https://"+address+webPath, nil)
		for name, value := range map[string]string{"Connection": "keep-alive, Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
			"Sec-WebSocket-Protocol": "xmpp", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="} {
			q.Header.Set(name, value)
		}
		for i := 0; i < len(change); i += 2 {
			q.Header.Set(change[i], change[i+1])
		}
		r, err := f.browser(nil).Do(q)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if r.StatusCode == http.StatusSwitchingProtocols {
			return r.StatusCode, ""
		}
		b, _ := io.ReadAll(r.Body)
		return r.StatusCode, string(b)
	}
	for _, c := range []struct {
		name, value string
		status      int
		text        string
	}{
		{"Origin", "https://example.com", http.StatusSwitchingProtocols, ""},
		{"Origin", "https://" + address, http.StatusSwitchingProtocols, ""},
		{"Origin", "https://other.example:8080", http.StatusSwitchingProtocols, ""},
		{"Origin", "https://n1.example.net:8443", http.StatusSwitchingProtocols, ""},
		{"Origin", "https://other.example", http.StatusForbidden, "web.origins"},
		{"Origin", "http://example.com", http.StatusForbidden, "web.origins"},
		{"Origin", "null", http.StatusForbidden, "web.origins"},
		{"Sec-WebSocket-Protocol", "chat", http.StatusBadRequest, "subprotocol must be xmpp"},
		{"Sec-WebSocket-Version", "8", http.StatusUpgradeRequired, "13"},
		{"Sec-WebSocket-Key", "short", http.StatusBadRequest, "16 bytes"},
		{"Upgrade", "h2c", http.StatusUpgradeRequired, "for WebSocket clients"},
	} {
		status, text := ask(c.name, c.value)
		if status != c.status || !strings.Contains(text, c.text) {
			t.Errorf("%s %s: %d %s", c.name, c.value, status, text)
		}
	}
	f.until("those before have gone", func() bool { return f.srv.Figures().Connections == 0 })
	for range 4 {
		f.dialWeb(address)
	}
	if status, text := ask(); status != http.StatusServiceUnavailable || !strings.Contains(text, "too many") {
		t.Errorf("one connection too many: %d %s", status, text)
	}
	f.stop()
	if status, text := ask(); status != http.StatusServiceUnavailable || !strings.Contains(text, "the log is not caught up") {
		t.Errorf("while clients are refused: %d %s", status, text)
	}
}

// A browser that opens the address as a page, over HTTP/2, is told what it is for.
func TestWebSocketPage(t *testing.T) {
	f := start(t)
	browser := &http.Client{Timeout: testPatience, Transport: &http.Transport{TLSClientConfig: f.tlsConfig(), ForceAttemptHTTP2: true}}
	r, err := browser.Get("https://" + f.web() + webPath)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if b, err := io.ReadAll(r.Body); err != nil || r.ProtoMajor != 2 || r.StatusCode != http.StatusUpgradeRequired || !strings.Contains(string(b), "for WebSocket clients") {
		t.Errorf("%s %s: %s and %v", r.Proto, r.Status, b, err)
	}
}

// The address is told in both forms, to pages of every site.
func TestHostMeta(t *testing.T) {
	f := start(t)
	address := f.web()
	get := func(path string) string {
		r, err := f.browser(nil).Get("https://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if r.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("%s: pages of other sites may not read it", path)
		}
		b, _ := io.ReadAll(r.Body)
		return string(b)
	}
	want := `<Link rel="urn:xmpp:alt-connections:websocket" href="wss://` + address + `/xmpp-websocket"></Link>` +
		`<Link rel="urn:xmpp:alt-connections:xbosh" href="https://` + address + `/http-bind"></Link></XRD>`
	if got := get(hostMetaPath); !strings.HasSuffix(got, want) {
		t.Errorf("got %s", got)
	}
	f.set("web.address", "wss://chat.example.com/ws")
	f.set("web.bosh_address", "https://chat.example.com/bosh")
	if got := get(hostMetaJSONPath); got != `{"links":[{"rel":"urn:xmpp:alt-connections:websocket","href":"wss://chat.example.com/ws"},`+
		`{"rel":"urn:xmpp:alt-connections:xbosh","href":"https://chat.example.com/bosh"}]}`+"\n" {
		t.Errorf("got %s", got)
	}
}

// An idle client over WebSocket is asked whether it is there, and one that does not answer is lost.
func TestWebSocketIdle(t *testing.T) {
	timed(t, func(t *testing.T) {
		f := start(t, "c2s.idle_timeout", "1s", "c2s.probe_timeout", "100ms")
		alice := f.dialWeb(f.web())
		alice.login("alice", "page")
		alice.Expect(`<iq xmlns="jabber:client" .*<ping .*</iq>|<iq xmlns="jabber:client" .*<ping .*/></iq>`)
		f.until("the connection is given up", func() bool { return f.srv.Figures().Connections == 0 })
	})
}
