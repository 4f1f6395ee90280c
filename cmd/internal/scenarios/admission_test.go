package scenarios_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/router"
	"muster/router/stanza"
)

// wordFilter rejects messages that contain "secret", and replaces "darn".
type wordFilter struct{ on atomic.Bool }

func (f *wordFilter) Active() bool { return f.on.Load() }

func (*wordFilter) Admit(_ context.Context, s router.Submission) (*stanza.Packet, error) {
	switch p := s.Message; {
	case p.To.IsDomain(): // the copies of a multicast are submitted too
	case bytes.Contains(p.Inner, []byte("secret")):
		return nil, stanza.NewError(stanza.PolicyViolation, "")
	case bytes.Contains(p.Inner, []byte("darn")):
		return stanza.ParsePacket(bytes.ReplaceAll(p.AppendTo(nil), []byte("darn"), []byte("****")))
	}
	return s.Message, nil
}

// wantFiltered sends three messages. The first must be rejected, the second rewritten and the third allowed.
func wantFiltered(t *testing.T, w *world, bob *client, send func(id, text string), rejections func() int) {
	t.Helper()
	w.filter.on.Store(true)
	bob.take()
	for _, text := range []string{"secret", "darn", "hello"} {
		send(t.Name()+text[:1], text)
	}
	var got []string
	for deadline := time.Now().Add(time.Minute); !slices.Contains(got, "hello") && time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		for _, p := range bob.take() {
			if body, ok := p.Child(stanza.NSClient, "body"); ok {
				got = append(got, p.Element(body).Text())
			}
		}
	}
	if n := rejections(); !slices.Equal(got, []string{"****", "hello"}) || n != 1 {
		t.Errorf("the recipient received %q, the sender %d rejections", got, n)
	}
}

func policyViolations(ps []*stanza.Packet) (n int) {
	for _, p := range ps {
		n += bytes.Count(p.Inner, []byte("<policy-violation"))
	}
	return n
}

func TestAdmissionOfClientMessages(t *testing.T) {
	for name, form := range map[string]string{
		"chat":         "type='chat' to='bob@example.com'>",
		"no-store":     "type='chat' to='bob@example.com'><no-store xmlns='urn:xmpp:hints'/>",
		"headline":     "type='headline' to='bob@example.com'>",
		"room":         "type='groupchat' to='ROOM'>",
		"private room": "type='chat' to='ROOM/bob'>",
		"multicast":    "type='chat' to='example.com'><addresses xmlns='http://jabber.org/protocol/address'><address type='to' jid='bob@example.com'/></addresses>",
	} {
		t.Run(name, func(t *testing.T) {
			withPartner(t, func(w *world, _ *partner) {
				w.addUser("bob", false)
				room := roomAt(t, w, 3)
				alice, bob := w.loginAt(2, "alice/x"), w.login("bob/x")
				bob.send("<presence/>")
				enter(w, room, "alice/x", "bob/x")
				wantFiltered(t, w, bob, func(id, text string) {
					alice.send(fmt.Sprintf("<message id='%s' %s<body>%s</body></message>", id, strings.ReplaceAll(form, "ROOM", room.String()), text))
				}, func() int { return policyViolations(alice.take()) })
			})
		})
	}
}

func TestAdmissionOfRemoteMessages(t *testing.T) {
	withPartner(t, func(w *world, p *partner) {
		alice := w.login("alice/x")
		alice.send("<presence/>")
		wantFiltered(t, w, alice, func(id, text string) {
			w.fromPartner(fmt.Sprintf("<message type='chat' id='%s' from='pat@partner.example/x' to='alice@example.com'><body>%s</body></message>", id, text))
		}, func() int {
			p.mu.Lock()
			defer p.mu.Unlock()
			return bytes.Count(p.xml, []byte("<policy-violation"))
		})
	})
}

func TestAdmissionOfComponentMessages(t *testing.T) {
	withProgram(t, "", "", func(w *world, p *program) {
		bob := w.login("bob/x")
		bob.send("<presence/>")
		wantFiltered(t, w, bob, func(id, text string) {
			p.says(fmt.Sprintf("<message type='chat' id='%s' from='%s' to='bob@example.com'><body>%s</body></message>", id, ticketDomain, text))
		}, func() int {
			p.mu.Lock()
			defer p.mu.Unlock()
			return policyViolations(p.got)
		})
	})
}

func TestAdmissionOfSIPMessages(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	bob, phone, rejected := o.login("bob/x"), o.phone(1), 0
	bob.send("<presence/>")
	bob.eventually("<presence")
	wantFiltered(t, o.world, bob, func(_, text string) {
		if strings.HasPrefix(phone.ask("MESSAGE sip:bob@example.com", []string{"Content-Type: text/plain"}, text).status(), "403") {
			rejected++
		}
	}, func() int { return rejected })
}
