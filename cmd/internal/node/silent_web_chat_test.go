package node

import (
	"context"
	"io"
	nethttp "net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"muster/cmd/internal/nodetest"
	roster "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/testutil/slow"
)

const (
	laptopChat = "<software>Muster chat</software><device>Chrome, Windows</device>"
	phoneChat  = "<software>Muster chat</software><device>Safari, iPhone</device>"
	phoneApp   = "<software>Conversations</software><device>Pixel</device>"

	csiInactive = "<inactive xmlns='urn:xmpp:csi:0'/>"
	ackRequest  = "<r xmlns='urn:xmpp:sm:3'/>"
)

// chatLab has lea logged in over WebSocket, and her contact bob watching.
type chatLab struct {
	*lab
	agent, resume string
	lea, bob      *labConn
	socket        *websocket.Conn // below lea
}

func newChatLab(t *testing.T, agent string) *chatLab {
	l := &chatLab{lab: newLab(t, ""), agent: agent}
	l.commit(roster.ConnectEntry(labUser, jid.MustParse("bob@x.test"), false))
	l.bob = l.sessionOf("bob", "desk")
	l.bob.Exchange("<presence/>", "<presence")
	go l.bob.keepAlive(t.Context())
	time.Sleep(time.Second) // else the new subscription can send lea his presence a second time

	id := submatch(`<enabled [^>]* id='(.*?)'`, l.connect())
	l.resume = "<resume xmlns='urn:xmpp:sm:3' h='2' previd='" + id + "'/>"
	l.lea.Exchange("<presence xmlns='jabber:client'/>", "<presence.*<presence.*"+ackRequest)
	l.acknowledge()
	l.bob.Exchange("", `<presence from="lea@`)
	return l
}

// keepAlive sends whitespace, as a client does that has nothing to say.
func (c *labConn) keepAlive(ctx context.Context) {
	for pause.For(ctx, time.Minute) == nil {
		_, _ = io.WriteString(c, " ") // a failure shows in the next exchange
	}
}

// connect logs lea in as the web chat does, and returns the server's response.
func (l *chatLab) connect() string {
	c, _, err := websocket.Dial(l.t.Context(), "wss://"+l.HTTPS()+"/xmpp-websocket",
		&websocket.DialOptions{Subprotocols: []string{"xmpp"}, HTTPClient: &nethttp.Client{Transport: l.web}})
	l.check(err)
	l.t.Cleanup(func() { _ = c.CloseNow() })

	l.socket = c
	l.lea = l.conn(websocket.NetConn(l.t.Context(), c, websocket.MessageText))
	l.lea.Exchange("<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='x.test' version='1.0'/>", "</stream:features>")

	const bind = "<bind xmlns='urn:xmpp:bind:0'><enable xmlns='urn:xmpp:sm:3' resume='true'/></bind>"
	login := sasl2("PLAIN", "\x00lea\x00"+labPassword, l.resume+bind)
	return l.lea.Exchange(strings.Replace(login, "'/>", "'>"+l.agent+"</user-agent>", 1), "<success.*</success>")
}

// acknowledge confirms the two stanzas of lea's login: her own presence and bob's.
func (l *chatLab) acknowledge() { l.lea.Exchange("<a xmlns='urn:xmpp:sm:3' h='2'/>", "") }

// after waits, and checks whether bob has seen lea go offline meanwhile.
func (l *chatLab) after(d time.Duration, offline bool) {
	l.t.Helper()
	time.Sleep(d)

	got := l.bob.Exchange("<iq type='get' id='pong' to='x.test'><ping xmlns='urn:xmpp:ping'/></iq>", "^.*pong")
	if strings.Contains(got, `type="unavailable"`) != offline {
		l.t.Fatalf("after %v, lea should be offline: %v; bob received %s", d, offline, got)
	}
}

func TestSilentWebChatGoesOffline(t *testing.T) {
	slow.Test(t)
	for name, prepare := range map[string]func(*chatLab){
		"visible tab":        func(*chatLab) {},
		"hidden tab":         func(l *chatLab) { l.lea.Exchange(csiInactive, "") },
		"long probe timeout": func(l *chatLab) { l.set("c2s.probe_timeout", "1h") },
		"proxy gives up":     func(l *chatLab) { time.AfterFunc(100*time.Second, func() { _ = l.socket.CloseNow() }) },
		"after a resumption": func(l *chatLab) { l.expect("resumption", l.connect(), "<resumed") },
	} {
		nodetest.Subtest(t, name, func(t *testing.T) {
			l := newChatLab(t, laptopChat)
			prepare(l)
			l.after(160*time.Second, false)
			l.after(20*time.Second, true)
		})
	}
}

func TestSilentWebChatMissesNoMessage(t *testing.T) {
	slow.Test(t)
	for _, archive := range []string{"always", "never"} {
		nodetest.Subtest(t, "archive "+archive, func(t *testing.T) {
			l := newChatLab(t, laptopChat)
			l.set("archive.default", archive)
			send := func(body string) {
				l.bob.Exchange("<message type='chat' to='lea@x.test'><body>"+body+"</body></message>", "")
			}

			send("while connected")
			l.after(2*time.Minute, false)
			send("while resumable")
			l.after(time.Minute, true)
			send("while offline")
			time.Sleep(time.Second)

			l.expect("waking", l.connect(), "<failed")
			l.lea.Exchange("<presence xmlns='jabber:client'/>", "")
			l.lea.Exchange("<iq xmlns='jabber:client' type='set' id='q'><query xmlns='urn:xmpp:mam:2'/></iq>",
				"while connected.*while resumable.*while offline")
			l.bob.Exchange("", `<presence from="lea@`)
		})
	}
}

func TestWebChatWithoutTimersStaysOnline(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		l := newChatLab(t, laptopChat)
		l.lea.Exchange(csiInactive, "")

		for range 3 {
			l.after(80*time.Second, false)
			l.lea.Exchange("", ackRequest)
			l.acknowledge()
		}
	})
}

func TestInactivePhoneIsNotProbed(t *testing.T) {
	slow.Test(t)
	nodetest.Subtest(t, "web chat", func(t *testing.T) {
		l := newChatLab(t, phoneChat)
		l.lea.Exchange(csiInactive, "")
		l.after(3*time.Minute, true)

		if got, _ := io.ReadAll(l.lea); len(got) > 0 {
			t.Errorf("the phone was woken by %s", got)
		}
	})
	nodetest.Subtest(t, "app", func(t *testing.T) {
		l := newChatLab(t, phoneApp)
		l.lea.Exchange(csiInactive, "")
		l.after(5*time.Minute, false)

		if got := l.lea.Exchange(ackRequest, "^(.*)<a "); got != "" {
			t.Errorf("the phone was woken by %s", got)
		}
	})
}

func TestResponsiveWebChatKeepsItsResumeTimeout(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		l := newChatLab(t, laptopChat)
		l.after(time.Minute, false)
		l.lea.Close()

		l.after(290*time.Second, false)
		l.expect("resumption", l.connect(), "<resumed")
	})
}
