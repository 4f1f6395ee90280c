// Package sso is single sign-on: a SAML 2.0 service provider (SP) for the web console and the web chat, and the
// verification of OpenID Connect tokens for SASL OAUTHBEARER.
//
// Callers: the console serves the SAML endpoints, and auth verifies tokens; both record
// the outcome. Invariants: only a verified message of the identity provider (IdP) or an authenticated user causes a
// write to the log; a role from an attribute is stored only in its session; no account is created.
package sso

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/auth"
	"muster/auth/names"
	"muster/feature/identity/sso/state"
	"muster/fsm"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

// Feature is single sign-on.
type Feature struct {
	router  *router.Router
	ownRole func(user string) operation.Role
	ldap    auth.LDAPStatus
	vault   router.Secrets
	secret  []byte // signs login state and tokens; the same on all nodes

	hub            *outside.Hub
	metadataServer *outside.System
	metadataRead   time.Time // by the job
	keys           keySet

	creating sync.Mutex // the SP's key
	identity atomic.Pointer[identity]

	logins, tokens, logouts atomic.Int64

	aliases names.Index
}

var (
	_ auth.Bearers       = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
	_ operation.Grantor  = (*Feature)(nil)
	_ health.Reporter    = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
)

// New returns the feature. ownRole returns the role that a user was assigned in Muster.
func New(ownRole func(user string) operation.Role, ldap auth.LDAPStatus) *Feature {
	return &Feature{ownRole: ownRole, ldap: ldap}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault, f.hub = reg.Env().Secrets, reg.Env().Outside
	f.secret = reg.Env().Key("muster single sign-on")
	f.router = reg.Router()
	f.registerMetadataServer()
	f.registerProvider()
	reg.Schedule(router.Job{Name: "sso-metadata", Every: time.Minute, Delayed: true, Step: f.refreshMetadata, OwnAlarm: true, Begin: func() func() {
		f.metadataRead = time.Time{}
		return f.metadataServer.Polling()
	}})
	reg.Schedule(router.Job{Name: "sso-expiry", Every: expiryInterval, Delayed: true, Step: f.deleteExpired})
	reg.Schedule(router.Job{Name: "sso-keys", Where: jobs.EveryNode, Every: keysPoll, MaxRetry: keysPoll, Delayed: true, Step: f.refreshKeys, Begin: f.keys.system.Polling, OwnAlarm: true})
	return nil
}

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

// UseAliases lets the feature find users by names other than their JIDs. Call it before the router starts.
func (f *Feature) UseAliases(index names.Index) { f.aliases = index }
