package notify

import (
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/outside"
	"muster/internal/outside/proxytest"
)

// TestWebhookClasses runs through a proxy, which must not weaken verification or make it follow redirects.
func TestWebhookClasses(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.URL.Path[1:])
		w.Header().Set("Retry-After", "90")
		w.Header().Set("Location", "/204")
		w.WriteHeader(status)
	}))
	defer s.Close()
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	proxy := proxytest.New(t, s.Listener.Addr().String())
	send := func(status int, authority string) error {
		return newWebhook(proxy.Hub(), s.URL+"/"+strconv.Itoa(status), "", authority).send(t.Context(), &trail{channel: webhook}, []Message{example})
	}
	classes := map[int]outside.Class{204: outside.OK, 307: outside.Temporary, 400: outside.Refused, 401: outside.Rejected, 403: outside.Rejected,
		404: outside.Temporary, 413: outside.Refused, 429: outside.Temporary, 503: outside.Temporary}
	for status, want := range classes {
		if err := send(status, authority); outside.ClassOf(err) != want || status >= 429 && outside.RetryAfter(err) != 90*time.Second {
			t.Errorf("%d: %v is %v, retry after %v", status, err, outside.ClassOf(err), outside.RetryAfter(err))
		}
	}
	if n := proxy.Requests.Load(); n != int64(len(classes)) {
		t.Errorf("%d requests passed the proxy", n)
	}
	if err := send(204, ""); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("an untrusted certificate: %v", err)
	}
}

func TestMailClasses(t *testing.T) {
	secure, authority := own(t)
	for _, tt := range []struct {
		name, password string
		replies        map[string]string
		class          outside.Class
		delivered      bool
	}{
		{"wrong password", "wrong", nil, outside.Rejected, false},
		{"authentication is down", "right", map[string]string{"AUTH": "454 4.7.0 later"}, outside.Temporary, false},
		{"greylisted", "right", map[string]string{"RCPT": "450 4.7.1 later"}, outside.Temporary, false},
		{"one greylisted recipient", "right", map[string]string{"RCPT TO:<a@": "450 4.7.1 later"}, outside.OK, true},
		{"relaying denied", "right", map[string]string{"RCPT": "550 5.7.1 no"}, outside.Temporary, false},
		{"one unknown recipient", "right", map[string]string{"RCPT TO:<a@": "550 5.1.1 unknown"}, outside.Refused, true},
		{"one full mailbox", "right", map[string]string{"RCPT TO:<a@": "452 4.2.2 full"}, outside.OK, true},
	} {
		ln, to := listen(t, "smtp", nil)
		box := &mailbox{extensions: []string{"STARTTLS", "AUTH PLAIN"}, password: "right", secure: secure, replies: tt.replies}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			if c, err := ln.Accept(); err == nil {
				box.serve(c)
			}
		}()
		m := mailer{server: to, user: "u", password: tt.password, trusts: authority, from: "muster@example.com", to: []string{"a@example.com", "b@example.com"}}
		m.postponed = &postponed{}
		err := m.send(t.Context(), &trail{channel: mail}, []Message{example})
		ln.Close()
		if waits := len(*m.postponed) == 1; waits != (tt.class == outside.OK) {
			t.Errorf("%s: %d emails are postponed", tt.name, len(*m.postponed))
		}
		if <-ended; outside.ClassOf(err) != tt.class || (box.mail.Len() > 0) != tt.delivered {
			t.Errorf("%s: %v is %v; %d bytes were delivered", tt.name, err, outside.ClassOf(err), box.mail.Len())
		}
	}
}

// TestOutcome: which results finish a message, and which raise the alarm.
func TestOutcome(t *testing.T) {
	failure := errors.New("no")
	l := &line{channel: webhook}
	for i, tt := range []struct {
		err                    error
		done, failing, refused bool
	}{
		{failure, false, false, false}, {failure, false, false, false}, {failure, false, true, false},
		{outside.Refused.Mark(failure), true, false, true},
		{nil, true, false, false},
		{outside.Rejected.Mark(failure), false, true, false},
	} {
		done := l.outcome(time.Now(), tt.err, 1)
		if _, err := l.failing(); done != tt.done || (err != nil) != tt.failing || (l.refusal() != nil) != tt.refused {
			t.Errorf("attempt %d: done %v, failing %v, refused %v", i, done, err, l.refusal())
		}
	}
}

func TestPostponedMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p postponed
		p.add("slow@example.com", nil)
		p.add("never@example.com", nil)

		attempts, givenUp := map[string]int{}, 0
		for end := time.Now().Add(2 * time.Hour); time.Now().Before(end); time.Sleep(time.Second) {
			err := p.retry(func(to string, _ []byte) error {
				attempts[to]++
				if to == "slow@example.com" && attempts[to] == 2 {
					return nil
				}
				return errors.New("later")
			})
			if err != nil {
				givenUp++
			}
		}
		if attempts["slow@example.com"] != 2 || attempts["never@example.com"] != postponedTries || givenUp != 1 {
			t.Errorf("the attempts are %v, and %d emails were given up", attempts, givenUp)
		}
	})
}
