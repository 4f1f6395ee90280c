package acme

import (
	"crypto/ecdsa"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/security/fips"
)

func TestSettingsAreValidated(t *testing.T) {
	for name, values := range map[string]map[string]bool{
		"acme.directory": {"": true, "https://ca.test/acme": true, "http://ca.test/": false, "https://u:p@ca.test/": false, "ca.test": false},
		"acme.names":     {"x.test 192.0.2.1 2001:db8::1": true, "*.x.test": false, "bücher.test": false, strings.Repeat("a ", maxNames+1): false},
		"acme.listen":    {"": true, ":80": true, "[::1]:8080": true, "80": false, ":0": false, "host:80": false},
		"acme.email":     {"pki@x.test": true, "PKI <pki@x.test>": false, "a@x.test,b@x.test": false},
	} {
		for value, valid := range values {
			if err := config.ValidateSetting(name, value); (err == nil) != valid {
				t.Errorf("%s %q: %v", name, value, err)
			}
		}
	}
}

func TestEABKey(t *testing.T) {
	for text, valid := range map[string]bool{"c2l4dGVlbiBieXRlID4-Pg": true, " c2l4dGVlbiBieXRlID4+Pg==\n": true, "": false, "not a key": false, "c2hvcnQ": !fips.Enabled()} {
		if _, err := decodeEABKey(text); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestAccountSurvivesMistypedKeyIDs(t *testing.T) {
	var r record
	first, _ := r.accountKey("good")
	for i := range 2 * maxAccounts {
		other, _ := r.accountKey(fmt.Sprint("typo", i))
		again, err := r.accountKey("good")
		if key := first.(*ecdsa.PrivateKey); err != nil || !key.Equal(again) || key.Equal(other) || len(r.Accounts) > maxAccounts {
			t.Fatalf("round %d: %d accounts, %v", i, len(r.Accounts), err)
		}
	}
}

func TestResponderServesOnlyTheCurrentOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResponder(slog.New(slog.DiscardHandler))
		expect := func(method, path, want string) {
			t.Helper()
			w := httptest.NewRecorder()
			r.ServeHTTP(w, httptest.NewRequest(method, path, nil))
			if want == "" && w.Code != http.StatusNotFound || want != "" && w.Body.String() != want {
				t.Errorf("%s %s: %d %q", method, path, w.Code, w.Body)
			}
		}
		r.offer(map[string]string{"old": "old.key"})
		r.offer(map[string]string{"new": "new.key", "/": "home page"})
		expect("GET", challengePath+"new", "new.key")
		expect("POST", challengePath+"new", "")
		expect("GET", challengePath+"old", "")
		expect("GET", "/", "")
		time.Sleep(orderTimeout)
		expect("GET", challengePath+"new", "")
	})
}

func TestPlainHTTPIsRefused(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was sent without TLS") }))
	defer plain.Close()
	c := newClient(nil, settings{Directory: plain.URL}, nil, "")
	if _, err := c.discover(t.Context()); err == nil || !strings.Contains(err.Error(), "not https") {
		t.Error(err)
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for value, want := range map[string]time.Duration{"": 0, "-5": 0, "soon": 0, "90": 90 * time.Second, "99999999": maxRetryAfter,
		"Wed, 02 Jan 2030 00:00:00 GMT": 24 * time.Hour, "Mon, 31 Dec 2029 00:00:00 GMT": 0} {
		if got := outside.ParseRetryAfter(value, now, maxRetryAfter); got != want {
			t.Errorf("%q: %v", value, got)
		}
	}
}

func FuzzServerText(f *testing.F) {
	for _, seed := range []string{"120", "a\r\nb\x1b[2J\u202e", strings.Repeat("é", 2*maxProblem), "\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		line := printable(text)
		if utf8.RuneCountInString(line) > maxProblem+1 || !utf8.ValidString(line) || strings.ContainsFunc(line, unicode.IsControl) {
			t.Errorf("%q", line)
		}
		if wait := outside.ParseRetryAfter(text, time.Now(), maxRetryAfter); wait < 0 || wait > maxRetryAfter {
			t.Error(wait)
		}
	})
}
