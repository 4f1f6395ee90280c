// Package web sends Web Push notifications (RFC 8030, 8291 and 8292) to browsers in which the web chat is closed.
//
// Callers: the push feature, whose table stores the subscriptions and which reports new messages. The user's home node
// sends a notification when package alert releases it, and withdraws it when the message is read (withdraw.go).
//
// Invariants: requests go only to push.web_hosts, over HTTPS, without redirects; a subscription is valid no longer than
// its browser's login token or single sign-on session, and is no credential; rights are checked before every attempt;
// no actor or change feed waits for a push service.
//
// Scenario tests are in cmd/internal/scenarios/webpush_test.go.
package web

import (
	"context"
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"sync"
	"sync/atomic"

	pubsub "muster/feature/messaging/pubsub/state"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/router"
)

var (
	setEnabled = config.Bool("push.web", false, config.Cluster,
		"Notify web chat users whose tab is closed, through their browser vendor's push service (Web Push). The service cannot read the notifications, but learns when a browser receives one.")
	setHosts = config.String("push.web_hosts", "fcm.googleapis.com *.push.services.mozilla.com *.notify.windows.com *.push.apple.com", checkHosts, config.Cluster,
		"Web Push services that browsers may subscribe to: HOST or *.DOMAIN, with :PORT unless it is 443. Empty: none.").List(config.Spaces)
	setAuthorities = config.Certificates("push.web_authorities",
		"CA certificates (PEM) for verifying Web Push services, such as the CA of a TLS-inspecting proxy. Empty: use tls.trusted_cas and the system's CAs.")
)

const nsChat = "urn:muster:chat"

// Rooms decides access to this cluster's MUC rooms.
type Rooms interface {
	// Admits reports whether a user could join a room with a password, and may read it without joining.
	Admits(ctx context.Context, room, who jid.JID, password string) (join, read bool, err error)
}

// SingleSignOn is the SAML login of the web chat.
type SingleSignOn interface {
	// SessionValid reports whether a user's session has neither ended nor expired.
	SessionValid(user, session string) bool
	// RequiredForChat reports whether the web chat refuses passwords and login tokens.
	RequiredForChat() bool
}

// Sender sends one node's notifications.
type Sender struct {
	r        *router.Router
	rooms    Rooms
	silenced func(alert.Alert) bool // by the rule for interruptions
	sso      SingleSignOn
	gate     *alert.Gate
	asleep   alert.Asleep
	shown    shown
	key      *ecdh.PrivateKey // VAPID; nil on a router without a cluster key
	index    index
	services services

	ctx     context.Context
	running sync.WaitGroup
	mu      sync.Mutex
	events  []func()                   // the first one is running
	queues  map[target][]*notification // each entry has a goroutine

	sent, failed, dropped, withdrawn atomic.Uint64
}

// New returns a sender.
func New(rooms Rooms, sso SingleSignOn) *Sender {
	return &Sender{rooms: rooms, sso: sso, queues: map[target][]*notification{}}
}

// Setup registers the sender's handlers.
func (s *Sender) Setup(reg *router.Registry, gate *alert.Gate, asleep alert.Asleep, silenced func(alert.Alert) bool) {
	env := reg.Env()
	s.r, s.gate, s.asleep, s.silenced = reg.Router(), gate, asleep, silenced
	s.services = services{hub: env.Outside, live: s.r.Live, transport: router.Part[http.RoundTripper](env), all: map[string]*service{}}
	if env.Key != nil {
		s.key = deriveKey(env.Key("muster web push"))
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.ctx = ctx
	reg.OnStop(func(context.Context) {
		s.mu.Lock()
		cancel()
		s.mu.Unlock()
		s.running.Wait()
	})
	reg.HandleIQ(router.Account, nsChat, "push", s.handle)
	reg.OnReload(s.reindexAll)
	reg.Watch(state.Services, s.subscriptionChanged)
	reg.Watch(pubsub.Items, s.itemChanged)
}

// deriveKey hashes a seed until it is a valid P-256 scalar, which nearly every hash is.
func deriveKey(seed []byte) *ecdh.PrivateKey {
	for sum := sha256.Sum256(seed); ; sum = sha256.Sum256(sum[:]) {
		if key, err := ecdh.P256().NewPrivateKey(sum[:]); err == nil {
			return key
		}
	}
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// Enabled reports whether the administrator allows Web Push.
func (s *Sender) Enabled() bool { return s.key != nil && s.r.Live().Bool(setEnabled) }

// Metrics implements metric.Source.
func (s *Sender) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Counter("muster_push_web_sent_total", "Web Push notifications that a push service accepted.", float64(s.sent.Load())),
		metric.Counter("muster_push_web_failed_total", "Web Push requests that failed or timed out.", float64(s.failed.Load())),
		metric.Counter("muster_push_web_dropped_total", "Web Push notifications discarded after the last attempt or because a queue was full.", float64(s.dropped.Load())),
		metric.Counter("muster_push_web_withdrawn_total", "Web Push notifications withdrawn because the message was read.", float64(s.withdrawn.Load())),
	}
}
