// Package sso is single sign-on: a SAML 2.0 service provider (SP) for the web console and the web chat, and the
// verification of OpenID Connect tokens for SASL OAUTHBEARER.
//
// Callers: the console serves the SAML endpoints, and internal/auth verifies tokens; both apply lockout and record
// the outcome. Invariants: only a verified message of the identity provider (IdP) or an authenticated user causes a
// write to the log; a role from an attribute is stored only in its session; no account is created.
package sso

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"

	"muster/feature/sso/state"
	"muster/fsm"
	"muster/internal/auth"
	"muster/internal/metric"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/monitor"
	"muster/router"
)

// Vault stores the cluster's secrets.
type Vault interface {
	router.Sealer
	Open(name string) (string, error)
}

// Feature is single sign-on.
type Feature struct {
	router  *router.Router
	ownRole func(user string) operation.Role
	vault   Vault
	secret  []byte // signs login state and tokens; the same on all nodes

	hub            *outside.Hub
	metadataServer *outside.System
	keys           keySet

	creating sync.Mutex // the SP's key
	identity atomic.Pointer[identity]

	logins, tokens, logouts atomic.Int64
}

var (
	_ router.Feature     = (*Feature)(nil)
	_ outside.User       = (*Feature)(nil)
	_ auth.Bearers       = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
	_ operation.Grantor  = (*Feature)(nil)
	_ monitor.Reporter   = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
)

// New returns the feature. ownRole returns the role that a user was assigned in Muster.
func New(ownRole func(user string) operation.Role) *Feature { return &Feature{ownRole: ownRole} }

// Name implements router.Feature.
func (*Feature) Name() string { return "sso" }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Use gives the feature its secrets, before the node serves requests.
func (f *Feature) Use(vault Vault, secret []byte) { f.vault, f.secret = vault, secret }

// UseOutside implements outside.User.
func (f *Feature) UseOutside(hub *outside.Hub) { f.hub = hub }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	f.registerMetadataServer()
	f.registerProvider()
	reg.Schedule(router.Job{Name: "sso-metadata", Run: f.refreshMetadata})
	reg.Schedule(router.Job{Name: "sso-expiry", Run: f.deleteExpired})
	return nil
}

// Run keeps this node's copy of the OpenID Connect provider's keys current until ctx ends.
func (f *Feature) Run(ctx context.Context) { f.refreshKeys(ctx) }

// sign returns a value that the browser can hold but not change. A value is valid only for its purpose.
func (f *Feature) sign(purpose string, value any) string {
	body, _ := json.Marshal(value) // strings and numbers always can be
	text := base64.RawURLEncoding.EncodeToString(body)
	return text + "." + f.mac(purpose, text)
}

// open reads what sign returned.
func (f *Feature) open(purpose, signed string, value any) bool {
	text, mac, _ := strings.Cut(signed, ".")
	if !hmac.Equal([]byte(mac), []byte(f.mac(purpose, text))) {
		return false
	}
	body, err := base64.RawURLEncoding.DecodeString(text)
	return err == nil && json.Unmarshal(body, value) == nil
}

func (f *Feature) mac(purpose, text string) string {
	m := hmac.New(sha256.New, f.secret)
	m.Write([]byte(purpose + "\x00" + text))
	return base64.RawURLEncoding.EncodeToString(m.Sum(nil))
}
