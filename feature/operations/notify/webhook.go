package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"muster/internal/outside"
)

// secretMark stands in the address for what is secret in it.
const secretMark = "{secret}"

// newWebhook posts alarms as JSON. It follows no redirects. Through a proxy, an https URL is tunneled and verified end to end.
func newWebhook(hub *outside.Hub, address, secret, authorities string) sender {
	return one(func(ctx context.Context, t *trail, m Message) error {
		body, err := json.Marshal(m)
		if err != nil {
			return t.did("write JSON", err)
		}
		if strings.Contains(address, secretMark) && secret == "" {
			return t.did("fill in {secret}", errors.New("no secret is set; set it with muster secret set webhook"))
		}
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.ReplaceAll(address, secretMark, secret), bytes.NewReader(body))
		if err != nil {
			return t.did("parse the URL", errors.New("invalid URL"))
		}
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("User-Agent", "Muster")
		r.Header.Set("Idempotency-Key", m.ID)
		if secret != "" && !strings.Contains(address, secretMark) {
			r.Header.Set("Authorization", "Bearer "+secret)
		}
		to := server{scheme: r.URL.Scheme, host: r.URL.Hostname(), port: r.URL.Port()}
		if to.port == "" {
			to.port = map[string]string{"https": "443", "http": "80"}[to.scheme]
		}
		link := trust(to.host, authorities)
		web, step := hub.Transport(*link), "post the alarm"
		web.DisableKeepAlives = true
		if proxy := hub.Via(r.URL); proxy != "" {
			step += " through the proxy " + proxy
		} else {
			web.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) { return dial(ctx, t, network, to, nil) }
			web.DialTLSContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
				return dial(ctx, t, network, to, link)
			}
		}
		client := http.Client{Transport: web, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		answer, err := client.Do(r)
		if err != nil {
			if of, ok := errors.AsType[*url.Error](err); ok { // it names the address, with its secret
				err = of.Err
			}
			if n := len(t.steps); n > 0 && strings.HasPrefix(t.steps[n-1].Result, "FAILED") {
				return err // noted where it happened
			}
			return t.did(step, err)
		}
		defer answer.Body.Close()
		said, _ := io.ReadAll(io.LimitReader(answer.Body, 200))
		return t.did(step, refusal(answer, string(said)))
	})
}

// refusal returns the error of a response, with its class. Only a complaint about the body concerns one message.
func refusal(answer *http.Response, said string) error {
	err := fmt.Errorf("the response is %s %s", answer.Status, strings.TrimSpace(printable(said)))
	switch code := answer.StatusCode; {
	case code/100 == 3:
		return fmt.Errorf("the response is %s, a redirect: set notify.webhook to its target if that is correct", answer.Status)
	case code == http.StatusForbidden:
		return outside.Rejected.Mark(err)
	case code == http.StatusBadRequest, code == http.StatusConflict, code == http.StatusRequestEntityTooLarge, code == http.StatusUnprocessableEntity:
		return outside.Refused.Mark(err)
	}
	if err = outside.FromStatus(answer.StatusCode, answer.Header, err); outside.ClassOf(err) == outside.Refused {
		return outside.Temporary.Mark(err)
	}
	return err
}

// printable replaces what would break a line.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "\uFFFD"))
}
