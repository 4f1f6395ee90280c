package web

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	webpush "github.com/SherClockHolmes/webpush-go"

	"muster/feature/messaging/push/state"
	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/security/fips"
	"muster/internal/security/tlspolicy"
)

const (
	maxRequests    = 64 // in flight from one node to one push service
	maxResponse    = 4 << 10
	maxReason      = 200 // bytes of a response that the status shows
	minSecretID    = 8   // bytes; a shorter end of an endpoint is no secret, and may be a word of the reason
	requestTimeout = 15 * time.Second
	timeToLive     = 4 * time.Hour    // for which a service holds a notification for an offline browser
	staleAfter     = 10 * time.Minute // of failures, before the alarm
	unusedAfter    = time.Hour        // without a request, after which a service has no status and no alarm
)

var errGone = errors.New("the subscription has expired")

// services tracks the push services by their entry in push.web_hosts, so users cannot add any.
type services struct {
	hub       *outside.Hub
	live      func() *config.Live
	transport http.RoundTripper // replaces the network in simulated clusters

	mu          sync.Mutex
	all         map[string]*service
	client      *http.Client
	authorities string // that client trusts
}

type service struct {
	host   string
	system *outside.System
	slots  chan struct{}
	used   atomic.Int64 // Unix seconds
}

func (ss *services) get(host string) *service {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.all[host] == nil {
		v := &service{host: host, slots: make(chan struct{}, maxRequests)}
		v.system = ss.hub.System(outside.Spec{Name: "push-web-" + host, Test: "muster status integration", Backoff: backoff, Config: func() outside.Config {
			if !ss.live().Bool(setEnabled) || time.Since(time.Unix(v.used.Load(), 0)) > unusedAfter {
				return outside.Config{}
			}
			return outside.Config{Servers: []string{host}, Timeout: requestTimeout, MaxAge: staleAfter}
		}})
		ss.all[host] = v
	}
	return ss.all[host]
}

func (ss *services) httpClient() *http.Client {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if authorities := ss.live().String(setAuthorities); ss.client == nil || authorities != ss.authorities {
		transport := ss.transport
		if transport == nil {
			t := ss.hub.Transport(tlspolicy.Link{CAs: authorities})
			t.ForceAttemptHTTP2, t.MaxIdleConnsPerHost = true, maxRequests
			t.HTTP2 = &http.HTTP2Config{SendPingTimeout: requestTimeout}
			transport = t
		}
		ss.authorities = authorities
		ss.client = &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	}
	return ss.client
}

// send makes one request. It ignores the service's backoff, which one user's bad endpoint could otherwise impose on all.
func (s *Sender) send(to *service, domain string, b *state.Browser, n *notification, payload []byte) error {
	to.used.Store(time.Now().Unix())
	subscription := &webpush.Subscription{Endpoint: b.Endpoint, Keys: webpush.Keys{P256dh: encode(b.PublicKey), Auth: encode(b.Auth)}}
	options := &webpush.Options{HTTPClient: s.services.httpClient(), RecordSize: recordSize, TTL: int(timeToLive.Seconds()), Urgency: webpush.UrgencyHigh,
		Subscriber:      strings.TrimPrefix(contact(s.r.Live().String(setContact), domain), "mailto:"), // the library adds the scheme
		VAPIDPrivateKey: encode(s.key.Bytes()), VAPIDPublicKey: encode(s.key.PublicKey().Bytes())}
	if options.Topic = topic(b, n); n.Kind == kindRead {
		options.Urgency = webpush.UrgencyNormal
	}
	err := to.system.Try(s.ctx, to.host, func(ctx context.Context, _ string) error {
		res, err := fips.Call(fips.WebPush, func() (*http.Response, error) {
			return webpush.SendNotificationWithContext(ctx, payload, subscription, options)
		})
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			return withURL.Err // the endpoint is confidential
		}
		if err != nil {
			return err
		}
		defer res.Body.Close()
		return classify(res, b.Endpoint)
	})
	if err == nil {
		s.sent.Add(1)
	} else {
		s.failed.Add(1)
	}
	return err
}

// reasonHeaders explain a refusal that has no body, as those of Microsoft's service. The most specific is first.
var reasonHeaders = []string{"X-WNS-Error-Description", "WWW-Authenticate", "X-WNS-Status"}

// classify treats all errors but 404 and 410 as the service's, so that a wrong clock or a web filter raises the alarm.
// A 401 must not suspend the service: it may concern one subscription.
func classify(res *http.Response, endpoint string) error {
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxResponse)) // also lets the connection be reused; the status suffices
	if res.StatusCode == http.StatusNotFound || res.StatusCode == http.StatusGone {
		return outside.Refused.Mark(errGone)
	}
	var detailed error
	reason := reasonOf(body, endpoint)
	for _, name := range reasonHeaders {
		reason = cmp.Or(reason, reasonOf([]byte(res.Header.Get(name)), endpoint))
	}
	if reason != "" {
		detailed = fmt.Errorf("HTTP status %d: %s", res.StatusCode, reason)
	}
	err := outside.FromStatus(res.StatusCode, res.Header, detailed)
	return outside.After(outside.RetryAfter(err), err)
}

// reasonOf returns a service's explanation as one line, without the subscription's ID. Apple and Mozilla answer in
// JSON, and Google in plain text. An HTML page yields "".
func reasonOf(body []byte, endpoint string) string {
	text := string(body)
	var fields struct{ Reason, Message string }
	if json.Unmarshal(body, &fields) == nil {
		text = cmp.Or(fields.Reason, fields.Message, text)
	}
	text = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	if strings.HasPrefix(text, "<") {
		return ""
	}
	_, token, _ := strings.Cut(endpoint, "?token=") // Microsoft's form of the ID
	decoded, _ := url.QueryUnescape(token)
	for _, id := range []string{path.Base(endpoint), token, decoded} {
		if len(id) >= minSecretID {
			text = strings.ReplaceAll(text, id, "…")
		}
	}
	return shorten(text, maxReason)
}
