package acme

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	protocol "golang.org/x/crypto/acme"
)

// failingCA reports an error in a challenge that has a status, until the name becomes valid.
type failingCA struct {
	authorization, challenge string
	valid                    time.Time
}

func (ca failingCA) RoundTrip(*http.Request) (*http.Response, error) {
	if time.Now().After(ca.valid) {
		ca.authorization = "valid"
	}
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", "n")
	fmt.Fprintf(w, `{"newOrder": "https://ca.test/order", "status": %q,
		"challenges": [{"type": "http-01", "status": %q, "error": {"type": "connection", "detail": "status 404"}}]}`,
		ca.authorization, ca.challenge)
	return w.Result(), nil
}

func TestFailedChallengeIsReported(t *testing.T) {
	for _, c := range []struct {
		authorization, challenge string
		validAfter, within       time.Duration
		want                     string
	}{
		{"invalid", "invalid", time.Hour, 0, "connection: status 404"},
		{"pending", "pending", time.Hour, 0, "connection: status 404"},
		{"pending", "processing", time.Hour, retryGrace, "connection: status 404"},
		{"pending", "processing", retryGrace / 2, retryGrace, ""},
		{"expired", "valid", time.Hour, 0, "the authorization is expired"},
	} {
		synctest.Test(t, func(t *testing.T) {
			key, err := new(record).accountKey("")
			if err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			client := newClient(nil, settings{Directory: "https://ca.test/"}, key, "")
			client.server.KID = "account"
			client.server.HTTPClient.Transport = failingCA{c.authorization, c.challenge, start.Add(c.validAfter)}

			got, v := "", validation{"x.test", "https://ca.test/a", &protocol.Challenge{Type: "http-01"}}
			if err := client.awaitValidation(t.Context(), v); err != nil {
				got = describe(err)
			}
			if got != c.want || time.Since(start) > c.within {
				t.Errorf("%+v: %q after %v", c, got, time.Since(start))
			}
		})
	}
}
