package web

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestContact(t *testing.T) {
	for domain, want := range map[string]string{"example.com": "https://example.com", "im.example.co.uk": "https://im.example.co.uk",
		"corp.local": placeholderContact, "corp.test": placeholderContact, "localhost": placeholderContact, "im.home.arpa": placeholderContact, "10.0.0.1": placeholderContact} {
		if got := contact("", domain); got != want {
			t.Errorf("%s: got %s, want %s", domain, got, want)
		}
	}
	for value, valid := range map[string]bool{"": true, "mailto:a@example.com": true, "https://example.com/it": true,
		"a@example.com": false, "mailto:A <a@example.com>": false, "mailto:": false, "http://example.com": false, "https://a:b@example.com": false} {
		if err := checkContact(value); (err == nil) != valid {
			t.Errorf("%q: %v", value, err)
		}
	}
}

func TestRefusalHasReason(t *testing.T) {
	for body, want := range map[string]string{
		`{"reason":"BadJwtToken"}`: ": BadJwtToken",
		`{"code":401,"error":"Unauthorized","message":"Invalid bearer token"}`: ": Invalid bearer token",
		"no such\r\nsubscription: \x1bsecret-id\n":                             ": no such subscription: …",
		strings.Repeat("x", 5000):                                              ": " + strings.Repeat("x", maxReason) + "…",
		"<html>Blocked</html>":                                                 "",
		"":                                                                     "",
	} {
		err := classify(&http.Response{StatusCode: http.StatusForbidden, Body: io.NopCloser(strings.NewReader(body))}, "https://push.test/send/secret-id")
		if got := err.Error(); got != "HTTP status 403"+want {
			t.Errorf("%.40q: got %q", body, got)
		}
	}
}

func TestReasonInHeader(t *testing.T) {
	res := &http.Response{StatusCode: http.StatusBadRequest, Header: http.Header{}, Body: http.NoBody}
	res.Header.Set("X-WNS-STATUS", "dropped")
	res.Header.Set("X-WNS-ERROR-DESCRIPTION", "Bad channel secret/id")
	if err := classify(res, "https://push.test/w/?token=secret%2fid"); err.Error() != "HTTP status 400: Bad channel …" {
		t.Error(err)
	}
}
