package client

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// Over WebSocket the client sends and takes the framing of RFC 7395, while its scanner sees a stream as over TCP.
func TestWebSocketFraming(t *testing.T) {
	heard := make(chan string, 3)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{"xmpp"}})
		if err != nil {
			t.Error(err)
			return
		}
		for _, answers := range [][]string{
			{`<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' id='1'/>`, `<stream:features xmlns:stream='http://etherx.jabber.org/streams'/>`},
			{`<r/>`, `<message xmlns='jabber:client'><body>hello</body></message>`},
			{`<close xmlns='urn:ietf:params:xml:ns:xmpp-framing'/>`},
		} {
			_, b, err := c.Read(r.Context())
			if err != nil {
				t.Error(err)
				return
			}
			heard <- string(b)
			for _, a := range answers {
				_ = c.Write(r.Context(), websocket.MessageText, []byte(a))
			}
		}
	}))
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := Dial(ctx, Options{Address: server.Listener.Addr().String(), Transport: WebSocket, TLS: &tls.Config{InsecureSkipVerify: true}}, "d.example")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.open("d.example"); err != nil {
		t.Fatal(err)
	}
	if err := c.Send([]byte("<presence/>")); err != nil {
		t.Fatal(err)
	}
	if got, err := c.Expect("message"); err != nil || string(got) != `<message xmlns='jabber:client'><body>hello</body></message>` {
		t.Errorf("got %s and %v", got, err)
	}
	c.Logout(time.Minute)
	for _, want := range []string{
		`<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='d.example' version='1.0' xml:lang='en'/>`,
		`<presence/>`, `<close xmlns='urn:ietf:params:xml:ns:xmpp-framing'/>`,
	} {
		if got := <-heard; got != want {
			t.Errorf("the server heard %s instead of %s", got, want)
		}
	}
}
