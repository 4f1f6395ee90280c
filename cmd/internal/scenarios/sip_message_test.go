package scenarios_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/icholy/digest"

	"muster/feature/telephony/phones"
	"muster/fsm/user"
)

// phonePassword is what an administrator is shown for alice's phone.
func (o *office) phonePassword() string {
	o.t.Helper()
	for _, op := range o.nodes[1].router.Executor().All() {
		if op.Name == "phone.password" {
			got, err := op.Do(o.t.Context(), &phones.Who{User: "alice@example.com"})
			if err != nil {
				o.t.Fatal(err)
			}
			return got.(*phones.Login).Password
		}
	}
	o.t.Fatal("there is no such operation")
	return ""
}

// login sends a request as who is asked for a password: once without, once with it.
func (p *phone) login(request, password string, headers []string, body string) sipMessage {
	p.o.t.Helper()
	got := p.ask(request, headers, body)
	if !strings.HasPrefix(got.status(), "401") {
		p.o.t.Fatalf("%s: %s, want 401", request, got.status())
	}
	challenge, err := digest.ParseChallenge(got.headers["WWW-Authenticate"])
	if err != nil {
		p.o.t.Fatal(err)
	}
	method, uri, _ := strings.Cut(request, " ")
	c, err := digest.Digest(challenge, digest.Options{Method: method, URI: uri, Username: "alice", Password: password})
	if err != nil {
		p.o.t.Fatal(err)
	}
	p.authorization = "Authorization: " + c.String()
	return p.ask(request, append(headers, p.authorization), body)
}

// taken waits for a message from the server, answers it, and returns it.
func (p *phone) taken(status string) sipMessage {
	p.o.t.Helper()
	m := p.receive()
	if !strings.HasPrefix(m.first, "MESSAGE ") {
		p.o.t.Fatalf("%s came instead of a message", m.first)
	}
	p.answer(m, status)
	return m
}

// TestDisabled: a call manager that is trusted does not speak for somebody who may not log in.
func TestDisabled(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	no := false
	o.must(user.UpdateEntry("alice@example.com", user.Update{IM: &no}))
	p := o.phone(1)
	for _, c := range []struct{ request, header string }{
		{"MESSAGE sip:bob@example.com", "Content-Type: text/plain"},
		{"REGISTER sip:example.com", "Contact: <sip:alice@" + p.conn.LocalAddr().String() + ">"},
	} {
		if got := p.ask(c.request, []string{c.header}, "Hello"); !strings.HasPrefix(got.status(), "403") {
			t.Errorf("%s: %s", c.request, got.status())
		}
	}
}

// TestMessages: an XMPP client and a SIP phone write to each other; what the phone is told is kept, is.
func TestMessages(t *testing.T) {
	o := newOffice(t, 2)
	bob := o.login("bob/pad")
	bob.send("<presence/>")
	p := o.phone(1)
	contact := "Contact: <sip:alice@" + p.conn.LocalAddr().String() + ">"
	if got := p.login("REGISTER sip:example.com", "wrong", []string{contact}, ""); !strings.HasPrefix(got.status(), "401") {
		t.Fatalf("with a wrong password: %s", got.status())
	}
	password := o.phonePassword()
	if got := p.login("REGISTER sip:example.com", password, []string{contact, "Expires: 300"}, ""); got.status() != "200 OK" || !strings.Contains(got.headers["Contact"], ";expires=300") {
		t.Fatalf("%+v", got)
	}
	if got := p.ask("REGISTER sip:example.com", []string{contact, p.authorization}, ""); !strings.HasPrefix(got.status(), "401") || !strings.Contains(got.headers["WWW-Authenticate"], "stale=true") {
		t.Errorf("a login that was used before: %+v", got)
	}
	bob.send("<message type='chat' id='1' to='alice@example.com'><body>Are you &lt;there&gt;?</body></message>")
	if m := p.taken("200 OK"); m.body != "Are you <there>?" || !strings.HasPrefix(m.headers["From"], "<sip:bob@example.com>;tag=") {
		t.Fatalf("%+v", m)
	}
	text := []string{"Content-Type: text/plain"}
	if got := p.login("MESSAGE sip:bob@example.com", password, text, "Yes & no"); got.status() != "200 OK" {
		t.Fatalf("%+v", got)
	}
	bob.eventually("<body>Yes &amp; no</body>")
	for i, c := range []struct{ request, headers, want string }{
		{"MESSAGE sip:nobody@example.com", "Content-Type: text/plain", "404"},
		{"MESSAGE sip:bob@example.org", "Content-Type: text/plain", "404"},
		{"MESSAGE sip:bob@example.com", "Content-Type: text/html", "415"},
		{"MESSAGE sip:bob@example.com", "Content-Type: text/plain\r\nFrom: <sip:bob@example.com>;tag=x", "403"},
		{"PUBLISH sip:bob@example.com", "Event: presence", "403"},
		{"SUBSCRIBE sip:bob@example.com", "Event: presence\r\n" + contact, "403"},
	} {
		if got := p.login(c.request, password, strings.Split(c.headers, "\r\n"), fmt.Sprint("text ", i)); !strings.HasPrefix(got.status(), c.want) {
			t.Errorf("%s with %q: %s, want %s", c.request, c.headers, got.status(), c.want)
		}
	}
	bob.send("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='alice@example.com'/></block></iq>")
	bob.eventually(`type="result" id="b"`)
	if got := p.login("MESSAGE sip:bob@example.com", password, text, "Hello?"); !strings.HasPrefix(got.status(), "480") {
		t.Errorf("to somebody who blocks the sender: %s", got.status())
	}
	bob.send("<iq type='set' id='u'><unblock xmlns='urn:xmpp:blocking'/></iq>")
	bob.eventually(`type="result" id="u"`)
	// what the phone does not take waits for the next client
	bob.send("<message type='chat' id='2' to='alice@example.com'><body>Later</body></message>")
	p.taken("480 Temporarily Unavailable")
	alice := o.login("alice/desk")
	alice.send("<presence/>")
	alice.eventually("<body>Later</body>")
}
