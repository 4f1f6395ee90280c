package xmpp

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"muster/edges/xmpp/bosh"
	"muster/internal/testutil/loopback"
	"muster/internal/testutil/xmpptest"
	"muster/router/stanza"
)

// boshClient is a client over BOSH that can do everything wrong.
type boshClient struct {
	tb   testing.TB
	url  string
	http *http.Client
	sid  string
	rid  int
}

func (f *fixture) dialBosh(address string) *boshClient {
	f.tb.Helper()
	return &boshClient{tb: f.tb, url: "https://" + address + "/http-bind", http: f.browser(nil), rid: 1000}
}

// post sends a request as it is, and returns the status and the body of the answer.
func (c *boshClient) post(body string) (int, string) {
	c.tb.Helper()
	r, err := c.http.Post(c.url, "text/xml; charset=utf-8", strings.NewReader(body))
	if err != nil {
		c.tb.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		c.tb.Fatal(err)
	}
	return r.StatusCode, string(b)
}

// request returns the next request of the session.
func (c *boshClient) request(attrs, payload string) string {
	c.rid++
	if c.sid != "" {
		attrs += " sid='" + c.sid + "'"
	}
	return fmt.Sprintf(`<body rid='%d' xmlns='http://jabber.org/protocol/httpbind' xmlns:xmpp='urn:xmpp:xbosh' %s>%s</body>`, c.rid, attrs, payload)
}

// send sends the next request; the answer must match as a whole. It returns the pattern's first group.
func (c *boshClient) Send(attrs, payload, pattern string) string {
	c.tb.Helper()
	return c.Expect(c.request(attrs, payload), pattern)
}

func (c *boshClient) Expect(request, pattern string) string {
	c.tb.Helper()
	status, got := c.post(request)
	m := regexp.MustCompile(`^(?:` + pattern + `)$`).FindStringSubmatch(got)
	if status != http.StatusOK || m == nil {
		c.tb.Fatalf("%s: expected %s; got %d %s", request, pattern, status, got)
	}
	return m[len(m)-1]
}

const (
	boshBody  = `<body xmlns='http://jabber.org/protocol/httpbind'`
	boshAny   = boshBody + `[^>]*>`
	boshOpen  = `to='example.com' ver='1.6' wait='60' hold='1' xml:lang='en' xmpp:version='1.0'`
	boshEmpty = boshBody + `( ack='\d+')?/>`
)

func (c *boshClient) open(attrs string) {
	c.tb.Helper()
	c.sid = c.Send(attrs, "", boshBody+` xmlns:stream='http://etherx.jabber.org/streams' sid='([^']+)'.* requests='2' .*><stream:features>.*</stream:features></body>`)
}

// login logs in and binds. More attributes may begin the session.
func (c *boshClient) login(user, resource string) {
	c.tb.Helper()
	c.open(boshOpen)
	c.authenticate(user)
	c.Send("", `<iq xmlns='jabber:client' type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>`+resource+`</resource></bind></iq>`,
		boshAny+`<iq xmlns="jabber:client" type="result" id="b"><bind .*<jid>`+user+`@example.com/`+resource+`</jid></bind></iq></body>`)
}

func (c *boshClient) authenticate(user string) {
	c.tb.Helper()
	c.Send("", xmpptest.Plain(user, testPassword), boshAny+`<success xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/></body>`)
	c.Send("to='example.com' xmpp:restart='true'", "", boshAny+`<stream:features><bind .*</stream:features></body>`)
}

// later sends the next request, whose answer is awaited elsewhere.
func (c *boshClient) later(attrs, payload string) <-chan string {
	return c.repeat(c.request(attrs, payload))
}

func (c *boshClient) repeat(request string) <-chan string {
	out := make(chan string, 1)
	go func() {
		r, err := c.http.Post(c.url, "text/xml; charset=utf-8", strings.NewReader(request))
		if err != nil {
			out <- err.Error()
			return
		}
		defer r.Body.Close()
		b, _ := io.ReadAll(r.Body)
		out <- string(b)
	}()
	return out
}

// held waits until that many requests of the client's session are held.
func (f *fixture) held(c *boshClient, want int) {
	f.tb.Helper()
	f.until(fmt.Sprintf("%d requests are held", want), func() bool {
		st := f.srv.running().bound.find(c.sid)
		return st != nil && st.bosh.Held() == want && st.bosh.Idle()
	})
}

func mustMatch(t *testing.T, got, pattern string) {
	t.Helper()
	if !regexp.MustCompile(`^(?:` + pattern + `)$`).MatchString(got) {
		t.Fatalf("expected %s; got %s", pattern, got)
	}
}

// A client over BOSH talks with one over TCP: what comes for it answers the request that is held, and it ends its session with one.
func TestBosh(t *testing.T) {
	f := start(t)
	alice, bob := f.dialBosh(f.web()), f.online("bob", "desk")
	alice.login("alice", "page")
	for i := range 2 {
		poll := alice.later("", "")
		f.held(alice, 1)
		bob.Send(fmt.Sprintf(`<message to='alice@example.com/page' id='%d'><body>a &lt; b</body></message>`, i))
		mustMatch(t, <-poll, boshAny+fmt.Sprintf(`<message xmlns="jabber:client" from="bob@example.com/desk" to="alice@example.com/page" id="%d"><body>a &lt; b</body></message></body>`, i))
	}
	poll := alice.later("", "")
	f.held(alice, 1)
	second := alice.later("", `<message xmlns='jabber:client' to='bob@example.com/desk'><body>one</body></message><message to='bob@example.com/desk'><body>two</body></message>`)
	mustMatch(t, <-poll, boshEmpty) // the second is held instead
	bob.Expect(`<message from="alice@example.com/page" to="bob@example.com/desk"[^>]*><body>one</body></message>`)
	bob.Expect(`<message from="alice@example.com/page" to="bob@example.com/desk"[^>]*><body>two</body></message>`)
	if got := f.srv.Figures().Bosh; got != 1 {
		t.Errorf("%d sessions over BOSH", got)
	}
	mustMatch(t, <-alice.later("type='terminate'", `<presence xmlns='jabber:client' type='unavailable'/>`), boshBody+`/>`)
	mustMatch(t, <-second, boshBody+` type='terminate'.*/>`)
	s := f.router.session("alice@example.com/page")
	if s.wait(t); !s.clean {
		t.Error("the session did not end in order")
	}
	f.until("the stream is gone", func() bool { return f.srv.Figures().Bosh == 0 })
	alice.Send("", "", `<body type='terminate' condition='item-not-found' .*/>`)
}

// Requests may overtake each other, and be sent again when their connection broke: each counts once, and has one answer.
func TestBoshOrder(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t)
		alice, bob := f.dialBosh(f.web()), f.online("bob", "desk")
		alice.login("alice", "page")
		say := func(text string) string {
			return alice.request("", `<message xmlns='jabber:client' to='bob@example.com/desk'><body>`+text+`</body></message>`)
		}
		first, second := say("1"), say("2")
		late := alice.repeat(second)
		f.until("the second waits for the first", func() bool { return f.srv.running().bound.find(alice.sid).bosh.Early() == 1 })
		answer := <-alice.repeat(first)
		mustMatch(t, answer, boshEmpty)
		if again := <-alice.repeat(first); again != answer {
			t.Errorf("answered %s, then %s", answer, again)
		}
		bob.Expect(`<body>1</body>`)
		bob.Expect(`<body>2</body>`)
		f.held(alice, 1)
		instead := alice.repeat(second)
		mustMatch(t, <-late, `<body type='error' .*/>`)
		bob.Send(`<message to='alice@example.com/page'><body>3</body></message>`)
		mustMatch(t, <-instead, boshAny+`<message .*<body>3</body></message></body>`)
		if got := len(f.router.packets()); got != 3 {
			t.Errorf("the router has %d stanzas", got)
		}
	})
}

// What breaks a rule ends the session with the condition that the XEP has for it, or with a stream error that explains itself.
func TestBoshMistakes(t *testing.T) {
	f := start(t, "c2s.byte_burst", "1000000", "c2s.connection_rate_per_address", "1000")
	address := f.web()
	big := `<message xmlns='jabber:client'><body>` + strings.Repeat("x", MaxStanzaBytes) + `</body></message>`
	for _, c := range []struct {
		name, attrs, payload, want string
		skip                       int
	}{
		{"a number too large", "", "", bosh.NotFound, 2},
		{"a number too small", "", "", bosh.NotFound, -3},
		{"text", "", "hello", bosh.StreamError + `' xmlns:stream='http://etherx.jabber.org/streams'><stream:error><not-well-formed .*`, 0},
		{"half an element", "", "<message xmlns='jabber:client'>", bosh.StreamError + `'.*><stream:error><not-well-formed .*`, 0},
		{"a forged sender", "", "<message xmlns='jabber:client' from='bob@example.com'/>", bosh.StreamError + `'.*><stream:error><invalid-from .*`, 0},
		{"a restart at any time", "to='example.com' xmpp:restart='true'", "", bosh.StreamError + `'.*><stream:error><not-authorized .*`, 0},
		{"over the limit", "", big, bosh.StreamError + `'.*><stream:error><policy-violation .*`, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			alice := f.in(t).dialBosh(address)
			alice.login("alice", "page")
			alice.rid += c.skip
			alice.Send(c.attrs, c.payload, `<body .*type='terminate' condition='`+c.want+`.*`)
		})
	}
	for _, c := range []struct{ name, request, want string }{
		{"no XML", `hello`, bosh.BadRequest},
		{"nothing", ``, bosh.BadRequest},
		{"another element", `<stream xmlns='http://jabber.org/protocol/httpbind' rid='1'/>`, bosh.BadRequest},
		{"no number", strings.Replace(boshBody, "<body", "<body "+boshOpen+" xmlns:xmpp='urn:xmpp:xbosh'", 1) + `/>`, bosh.BadRequest},
		{"no domain", boshBody + ` rid='1'/>`, bosh.Improper},
		{"a foreign domain", boshBody + ` rid='1' to='elsewhere.example'/>`, bosh.HostUnknown},
		{"answers as pages", boshBody + ` rid='1' to='example.com' content='text/html'/>`, bosh.BadRequest},
		{"an unknown session", boshBody + ` rid='1' sid='x'/>`, bosh.NotFound},
		{"too long", boshBody + ` rid='1' sid='x'>` + big + big + `</body>`, bosh.Policy},
	} {
		t.Run(c.name, func(t *testing.T) {
			f.in(t).dialBosh(address).Expect(c.request, `<body type='terminate' condition='`+c.want+`' .*/>`)
		})
	}
}

// A client that has no ver attribute knows errors as HTTP has them.
func TestBoshLegacy(t *testing.T) {
	f := start(t)
	alice := f.dialBosh(f.web())
	alice.open("to='example.com' wait='60' hold='1'")
	alice.rid += 2
	if status, _ := alice.post(alice.request("", "")); status != http.StatusNotFound {
		t.Errorf("answered %d", status)
	}
}

// Each request proves by its key that it is from whom the one before was (XEP-0124 section 15).
func TestBoshKeys(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		hash := func(k string) string {
			sum := sha1.Sum([]byte(k))
			return hex.EncodeToString(sum[:])
		}
		f := start(t)
		address := f.web()
		alice := f.dialBosh(address)
		k1, other := hash("seed"), hash("another")
		k2 := hash(k1)
		k3 := hash(k2)
		alice.open(boshOpen + " newkey='" + strings.ToUpper(k3) + "'")
		alice.Send("key='"+k2+"'", xmpptest.Plain("alice", testPassword), boshAny+`<success .*/></body>`)
		alice.Send("to='example.com' xmpp:restart='true' key='"+k1+"' newkey='"+hash(other)+"'", "", boshAny+`<stream:features>.*`)
		alice.Send("key='"+k1+"'", `<iq type='get'/>`, `<body type='terminate' condition='item-not-found' .*/>`)
	})
}

// A client that stays away longer than it may is lost: what it did not get goes back to the router, and what it got does not.
func TestBoshLost(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t)
		alice := f.dialBosh(f.web())
		alice.login("alice", "page")
		s := f.router.session("alice@example.com/page")
		deliver := func(number uint64) {
			if err := s.sink.Deliver(kept(number)); err != nil {
				t.Fatal(err)
			}
		}
		deliver(1)
		mustMatch(t, <-alice.later("", ""), boshAny+`<message .*`)
		deliver(2)
		mustMatch(t, <-alice.later("", ""), boshAny+`<message .*`)
		f.until("the first is taken", func() bool { return len(s.confirmed()) == 1 })
		f.srv.running().bound.find(alice.sid).bosh.Lapse()
		if s.wait(t); len(s.undelivered) != 1 || s.undelivered[0].Number != 2 {
			t.Errorf("%d not delivered", len(s.undelivered))
		}
	})
}

func kept(number uint64) *stanza.Packet {
	p, _ := stanza.ParsePacket([]byte(`<message from="bob@example.com/desk" to="alice@example.com/page"><body>kept</body></message>`))
	p.Number = number
	return p
}

// A session with stream management that lost its node, or its page, goes on in another one.
func TestBoshResumes(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t)
		address := f.web()
		alice, bob := f.dialBosh(address), f.online("bob", "desk")
		alice.login("alice", "page")
		id := alice.Send("", `<enable xmlns='urn:xmpp:sm:3' resume='true'/>`, boshAny+`<enabled xmlns='urn:xmpp:sm:3' resume='true' id='([^']+)' max='300'/></body>`)
		f.srv.running().bound.find(alice.sid).bosh.Lapse()
		f.until("the session waits", func() bool { return f.srv.Figures().Hibernated == 1 })
		bob.Send(`<message to='alice@example.com/page'><body>meanwhile</body></message>`)
		s := f.router.session("alice@example.com/page").sink.(*session)
		f.until("the message waits", func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return len(s.sm.unacked) == 1
		})
		again := f.dialBosh(address)
		again.open(boshOpen)
		again.authenticate("alice")
		again.Send("", `<resume xmlns='urn:xmpp:sm:3' h='0' previd='`+id+`'/>`, boshAny+`<resumed xmlns='urn:xmpp:sm:3' .*<body>meanwhile</body></message>.*</body>`)
	})
}

// A client that announces a pause gets its requests back, and may stay away for longer. One that polls is answered at once.
func TestBoshPause(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t)
		address := f.web()
		alice := f.dialBosh(address)
		alice.login("alice", "page")
		poll := alice.later("", "")
		f.held(alice, 1)
		mustMatch(t, <-alice.later("pause='60'", ""), boshEmpty)
		mustMatch(t, <-poll, boshEmpty)
		bob := f.dialBosh(address)
		bob.open(strings.Replace(boshOpen, "hold='1'", "hold='0'", 1))
		bob.Send("", xmpptest.Plain("bob", testPassword), boshAny+`<success .*/></body>`)
		bob.Send("", "", boshEmpty)
	})
}

// Pages of other sites connect where they may, and are told so before they ask.
func TestBoshOrigins(t *testing.T) {
	f := start(t, "web.origins", "https://intranet.example.net")
	address := f.web()
	for origin, want := range map[string]int{"https://intranet.example.net": http.StatusNoContent, "https://other.example": http.StatusForbidden} {
		for _, path := range []string{"/http-bind", "/http-bind/", "/httpbinding"} {
			q, _ := http.NewRequest(http.MethodOptions, "https://"+address+path, nil)
			q.Header.Set("Origin", origin)
			r, err := f.browser(nil).Do(q)
			if err != nil {
				t.Fatal(err)
			}
			r.Body.Close()
			allowed := r.Header.Get("Access-Control-Allow-Origin")
			if r.StatusCode != want || (allowed == origin) != (want == http.StatusNoContent) {
				t.Errorf("%s %s: %d, %q", origin, path, r.StatusCode, allowed)
			}
		}
	}
	q, _ := http.NewRequest(http.MethodPost, "https://"+address+"/http-bind", strings.NewReader(boshBody+` rid='1' to='example.com'/>`))
	q.Header.Set("Origin", "https://other.example")
	r, err := f.browser(nil).Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if b, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusForbidden || !strings.Contains(string(b), "web.origins") {
		t.Errorf("a page of another site: %d %s", r.StatusCode, b)
	}
	if r, err = f.browser(nil).Get("https://" + address + "/http-bind"); err != nil || r.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("as a page: %v %v", r, err)
	}
	r.Body.Close()
}

// When the service stops, clients over BOSH are told by the request that is held.
func TestBoshStops(t *testing.T) {
	f := start(t)
	alice := f.dialBosh(f.web())
	alice.login("alice", "page")
	poll := alice.later("", "")
	f.held(alice, 1)
	f.stop()
	mustMatch(t, <-poll, `<body .*type='terminate' condition='remote-stream-error' .*<system-shutdown .*`)
	alice.Send("", "", `<body type='terminate' condition='system-shutdown' .*/>`)
}

// Clients that expect BOSH on a port of its own find it there, over TLS.
func TestBoshPort(t *testing.T) {
	f := startWith(t, func(o *Options) { o.BOSH = []string{"127.0.0.1:0"} })
	alice := f.dialBosh(f.srv.Addresses()[2].String())
	alice.url = strings.Replace(alice.url, "http-bind", "httpbinding", 1)
	alice.login("alice", "page")
}
