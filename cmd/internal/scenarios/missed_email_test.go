package scenarios_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/mail"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/messaging/missed"
	"muster/feature/presence/caps"
	"muster/fsm/user"
	"muster/internal/outside"
	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

// sentEmail is an email as its reader sees it.
type sentEmail struct {
	mail.Header
	to, subject, text, html string
	at                      time.Time
}

// mailWorld is a cluster with a mail server. Alice has an email address and is offline, and bob is online.
type mailWorld struct {
	alertWorld

	mailMu  sync.Mutex
	emails  []sentEmail
	failure func(to string) error
}

func (*mailWorld) Config() outside.Config {
	return outside.Config{Servers: []string{"smtp.office365.com:587"}}
}
func (*mailWorld) Sender() (string, error) { return "chat@corp.test", nil }

func (w *mailWorld) Send(_ context.Context, to string, raw []byte) error {
	w.mailMu.Lock()
	defer w.mailMu.Unlock()
	if w.failure != nil {
		if err := w.failure(to); err != nil {
			return err
		}
	}

	m, err := mail.ReadMessage(bytes.NewReader(raw))
	if err != nil {
		w.t.Error(err)
		return err
	}
	e := sentEmail{Header: m.Header, to: to, at: time.Now()}
	e.subject, _ = new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	_, params, _ := mime.ParseMediaType(m.Header.Get("Content-Type"))
	parts := multipart.NewReader(m.Body, params["boundary"])
	for _, into := range []*string{&e.text, &e.html} {
		if part, err := parts.NextPart(); err == nil {
			content, _ := io.ReadAll(base64.NewDecoder(base64.StdEncoding, part))
			*into = string(content)
		}
	}

	w.emails = append(w.emails, e)
	return nil
}

func (w *mailWorld) failWith(failure func(to string) error) {
	w.mailMu.Lock()
	defer w.mailMu.Unlock()
	w.failure = failure
}

func (w *mailWorld) emailsAfter(wait time.Duration) []sentEmail {
	time.Sleep(wait)
	w.settle()
	w.mailMu.Lock()
	defer w.mailMu.Unlock()
	all := w.emails
	w.emails = nil
	return all
}

// wantEmail checks that one email with these texts is sent within a time, or none without texts.
func (w *mailWorld) wantEmail(within time.Duration, texts ...string) (e sentEmail) {
	w.t.Helper()
	all := w.emailsAfter(within)
	if len(all) != min(len(texts), 1) {
		w.t.Fatalf("%d emails were sent, want %q: %v", len(all), texts, all)
	}
	for _, text := range texts {
		if e = all[0]; !strings.Contains(e.text, text) {
			w.t.Errorf("the email lacks %q:\n%s", text, e.text)
		}
	}
	return e
}

func (w *mailWorld) setEmail(name string) {
	address := name + "@corp.test"
	w.must(user.UpdateEntry(name+"@"+domain, user.Update{Email: &address}))
}

// briefly logs alice in for an action, without presence.
func (w *mailWorld) briefly(action func()) {
	w.step("login alice/desk 3")
	w.desk = w.client("alice/desk")
	action()
	w.step("close alice/desk")
}

func (w *mailWorld) openDesk() {
	w.step("online alice/desk 3")
	w.desk = w.client("alice/desk")
}

// announceMarkers makes the desk a client with read markers.
func (w *mailWorld) announceMarkers() {
	w.desk.take()
	w.desk.send("<presence><c xmlns='" + stanza.NSCaps + "' hash='sha-1' node='urn:example' ver='" + caps.Hash(nil, []string{stanza.NSMarkers}, nil) + "'/></presence>")
	w.settle()
	for _, p := range w.desk.take() {
		if p.IsRequest() {
			w.desk.send("<iq type='result' id='" + p.ID + "' to='" + domain + "'><query xmlns='" + stanza.NSDiscoInfo + "'><feature var='" + stanza.NSMarkers + "'/></query></iq>")
		}
	}
	w.settle()
}

func (w *mailWorld) mailAlarms() (names string) {
	for _, n := range w.nodes {
		for _, f := range n.features {
			if f, ok := f.(*missed.Feature); ok && !n.dead {
				for _, a := range f.Alarms() {
					names += a.Name
				}
			}
		}
	}
	return names
}

func withMail(t *testing.T, play func(w *mailWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &mailWorld{webPushWorld: &webPushWorld{}}
		w.world = newCluster(t, 3, withPart(missed.MailServer(w)))
		defer w.close()
		w.steps("users alice bob", "name bob Bob Ray", "home alice 2", "online bob/pad 3", "set chat.address https://chat.corp.test")
		w.setEmail("alice")
		w.bob = w.client("bob/pad")
		w.bob.write("an old backlog")
		w.wantEmail(time.Minute)

		w.steps("set chat.email true", "set chat.notify_text true")
		play(w)
	})
}

func TestMissedEmail(t *testing.T) {
	slow.Test(t)
	const due = 17 * time.Minute
	for name, play := range map[string]func(w *mailWorld){
		"one email after 15 minutes, and then one an hour": func(w *mailWorld) {
			w.wantEmail(time.Hour)
			w.bob.write("one")
			w.wantEmail(14 * time.Minute)
			w.bob.write("two")
			e := w.wantEmail(3*time.Minute, "Bob Ray (2)", "> one\r\n> two", "<https://chat.corp.test/chat/#message?own=")
			if e.to != "alice@corp.test" || e.subject != "Unread in Muster chat: Bob Ray" || e.Get("Auto-Submitted") != "auto-generated" || strings.Contains(e.text, "backlog") {
				w.t.Errorf("the email is %+v", e)
			}

			w.bob.write("three")
			w.wantEmail(55 * time.Minute)
			w.bob.write("four")
			w.wantEmail(7*time.Minute, "Bob Ray (2)", "> three\r\n> four")
			w.wantEmail(3 * time.Hour)
		},
		"no text without the setting": func(w *mailWorld) {
			w.step("set chat.notify_text false")
			w.bob.write("secret")
			if e := w.wantEmail(due, "Bob Ray (1)", "New message"); strings.Contains(e.text+e.html, "secret") {
				w.t.Error(e.text)
			}
		},
		"not while she is present": func(w *mailWorld) {
			w.openDesk()
			w.announceMarkers()
			w.bob.write("one")
			w.wantEmail(time.Hour)
			w.leaveDesk()
			w.wantEmail(13 * time.Minute)
			w.wantEmail(4*time.Minute, "one")
		},
		"not what a present client without markers has": func(w *mailWorld) {
			w.openDesk()
			w.bob.write("one")
			w.desk.confirm()
			w.bob.write("not confirmed")
			w.step("wait 1s")
			w.leaveDesk()
			w.wantEmail(due, "Bob Ray (1)", "not confirmed")
		},
		"no room before her first login": func(w *mailWorld) {
			w.createRoom("membersonly", "1", "whois", "anyone")
			w.post("welcome", "")
			w.wantEmail(time.Hour)

			w.openDesk()
			w.step("close alice/desk")
			w.post("lunch?", "")
			w.wantEmail(due, "lunch?", "#message?id=", "&room=")
		},
		"only the mentions of a room with many members": func(w *mailWorld) {
			w.openDesk()
			w.step("close alice/desk")
			w.createRoom("membersonly", "1", "whois", "anyone")
			for i := range 99 {
				w.bob.request(holdRoom, "set", fmt.Sprintf("<query xmlns='http://jabber.org/protocol/muc#admin'><item jid='staff%d@example.com' affiliation='member'/></query>", i))
			}
			w.post("lunch?", "")
			w.wantEmail(time.Hour)
			w.post("@alice please look", "")
			w.wantEmail(due, "(1)", "please look")
		},
		"not what is read, retracted or muted": func(w *mailWorld) {
			w.bob.write("read")
			w.briefly(func() { w.readChat() })
			w.bob.send("<message type='chat' id='m1' to='alice@example.com'><body>oops</body></message>")
			w.bob.send("<message type='chat' to='alice@example.com'><retract xmlns='urn:xmpp:message-retract:1' id='m1'/><body>fallback</body></message>")
			w.wantEmail(time.Hour)

			w.briefly(func() {
				w.publishAtDesk("urn:muster:chat:conversations", bobJID, "<conversation xmlns='urn:muster:chat'><notify xmlns='urn:xmpp:notification-settings:1'><never/></notify></conversation>")
			})
			w.bob.write("muted")
			w.wantEmail(time.Hour)
		},
		"not across a wall that came later": func(w *mailWorld) {
			w.bob.write("one")
			w.separate()
			w.wantEmail(time.Hour)
		},
		"only the mentions of a room, and a missed call": func(w *mailWorld) {
			w.openDesk()
			w.step("close alice/desk")
			w.createRoom("roomname", "Ward")
			w.briefly(func() {
				w.publishAtDesk("urn:xmpp:bookmarks:1", holdRoom, "<conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'/>")
			})
			w.post("lunch?", "")
			w.wantEmail(time.Hour)
			w.post("@alice please look", "")
			w.startRecording(false)
			w.bob.send(callMessage(aliceJID, "propose", rtpAudio))
			w.wantEmail(due, "Ward (1)", "> Bob: @alice please look", "Missed call")
		},
		"quiet hours delay it": func(w *mailWorld) {
			w.briefly(func() { w.desk.choose("alerts", quietUntilOne) })
			w.bob.write("one")
			w.wantEmail(58 * time.Minute)
			w.wantEmail(3*time.Minute, "one")
		},
		"her own delay and language, and never": func(w *mailWorld) {
			w.briefly(func() { w.desk.choose("email", "<email xmlns='urn:muster:chat' after='60' language='de'/>") })
			w.bob.write("one")
			w.wantEmail(59 * time.Minute)
			w.wantEmail(3*time.Minute, "Sie haben ungelesene Nachrichten")

			w.briefly(func() { w.desk.choose("email", "<email xmlns='urn:muster:chat' after='never'/>") })
			w.bob.write("two")
			w.wantEmail(3 * time.Hour)
		},
		"users' text stays text": func(w *mailWorld) {
			w.step("name bob =?utf-8?q?Eve?= <i>")
			w.bob.write("&lt;img src=x&gt;&#13;&#10;Bcc: eve@evil.test")
			e := w.wantEmail(due, "> <img src=x> Bcc: eve@evil.test")
			if strings.Contains(e.html, "<img") || strings.Contains(e.html, "<i>") || !strings.Contains(e.subject, "utf-8?q?Eve") || e.Get("Bcc") != "" {
				w.t.Errorf("the email is %+v", e)
			}
		},
		"not the URL of a file": func(w *mailWorld) {
			w.bob.send(directXML("alice", "1", attachmentXML(plainFile)))
			w.bob.write("see &lt;" + linkTo(plainFile) + "&gt; and https://wiki.test/page")
			w.bob.send(directXML("alice", "2", bodyXML("https://up.test/s3cret/b.png")+"<x xmlns='jabber:x:oob'><url>https://up.test/s3cret/b.png</url></x>"))
			if e := w.wantEmail(due, "> [a.pdf]", "> [b.png]", "https://wiki.test/page"); strings.Contains(e.text+e.html, keyOf(plainFile)) || strings.Contains(e.text, "s3cret") {
				w.t.Error(e.text)
			}
		},
		"not to an address that the help desk has set": func(w *mailWorld) {
			w.bob.write("one")
			address := "desk@elsewhere.test"
			w.must(user.UpdateEntry(aliceJID, user.Update{Email: &address, EmailOrigin: user.EmailUnverified}))
			w.wantEmail(time.Hour)
		},
		"not for a disabled user": func(w *mailWorld) {
			w.bob.write("one")
			w.step("disable alice")
			w.wantEmail(time.Hour)
		},
		"not for the next holder of her JID": func(w *mailWorld) {
			w.bob.write("one")
			w.steps("delete alice", "wait 5s", "users alice")
			w.setEmail("alice")
			w.wantEmail(time.Hour)
		},
		"turning it off and on mails no backlog": func(w *mailWorld) {
			w.step("set chat.email false")
			w.bob.write("one")
			w.wantEmail(time.Hour)
			w.step("set chat.email true")
			w.wantEmail(time.Hour)
		},
		"an outage loses none": func(w *mailWorld) {
			w.failWith(func(string) error { return errors.New("connection refused") })
			w.bob.write("one")
			w.wantEmail(2 * time.Hour)
			if got := w.mailAlarms(); got != "missed-email-lag" {
				w.t.Errorf("the alarms are %q", got)
			}

			w.failWith(nil)
			w.wantEmail(10*time.Minute, "one")
			if got := w.mailAlarms(); got != "" {
				w.t.Errorf("afterwards the alarms are %q", got)
			}
		},
	} {
		t.Run(name, func(t *testing.T) { withMail(t, play) })
	}
}

// TestMissedEmailSurvivesFailover kills each node in one run, so one run kills the job's.
func TestMissedEmailSurvivesFailover(t *testing.T) {
	slow.Test(t)
	for node := range 3 {
		t.Run(fmt.Sprint("node ", node+1), func(t *testing.T) {
			withMail(t, func(w *mailWorld) {
				w.step(fmt.Sprint("online bob/phone ", (node+1)%3+1))
				bob := w.client("bob/phone")
				bob.write("one")
				w.wantEmail(17*time.Minute, "one")
				bob.write("two")
				w.step(fmt.Sprint("kill ", node+1))
				w.wantEmail(55 * time.Minute)
				w.wantEmail(10*time.Minute, "Bob Ray (1)", "two")
				w.wantEmail(2 * time.Hour)
			})
		})
	}
}

func TestMissedEmailKeepsItsRate(t *testing.T) {
	slow.Test(t)
	withMail(t, func(w *mailWorld) {
		const users = 40
		w.step("set chat.email_rate 10") // more than the daily limit of this mail server allows
		for i := range users {
			name := fmt.Sprintf("user%02d", i)
			w.addUser(name, false)
			w.setEmail(name)
			w.step("wait 1s")
			w.bob.send("<message type='chat' to='" + name + "@example.com'><body>hello</body></message>")
		}

		w.failWith(func(string) error { return outside.Refused.Mark(errors.New("550 relay not permitted")) })
		if sent := w.emailsAfter(30 * time.Minute); len(sent) != 0 || w.mailAlarms() != "missed-email-refused" {
			t.Fatalf("%d emails, and the alarms %q", len(sent), w.mailAlarms())
		}

		w.failWith(func(to string) error {
			if to == "user07@corp.test" {
				return outside.Refused.Mark(errors.New("550 no such user"))
			}
			return nil
		})
		sent := w.emailsAfter(time.Hour)
		var recipients []string
		for i, e := range sent {
			if recipients = append(recipients, e.to); i > 0 && e.at.Sub(sent[i-1].at) < 10*time.Second {
				t.Errorf("email %d followed after %v", i, e.at.Sub(sent[i-1].at))
			}
		}
		slices.Sort(recipients)
		if len(sent) != users-1 || len(slices.Compact(recipients)) != users-1 || w.mailAlarms() != "" {
			t.Errorf("emails to %v, and the alarms %q", recipients, w.mailAlarms())
		}
	})
}
