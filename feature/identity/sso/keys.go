package sso

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"muster/internal/outside"
)

// go-oidc's own key set fetches for every invalid signature and never drops a withdrawn key, so this one replaces it.
const (
	keysInterval = 5 * time.Minute // between refreshes: how long a withdrawn key stays valid
	keysAlarmAge = 30 * time.Minute
	keysMaxAge   = 24 * time.Hour // for which keys are used while the provider is down
	keysGap      = time.Second    // between the requests that unknown key IDs cause
	keysPoll     = 5 * time.Second
	maxKeys      = 32
)

// keySet caches the OpenID Connect provider's signing keys on one node.
type keySet struct {
	system *outside.System
	load   func(ctx context.Context, issuer string) (published, error)

	current atomic.Pointer[fetchedKeys]

	turn      chan struct{} // held during a refresh; guards the next two
	attempted time.Time
	failure   error
}

type fetchedKeys struct {
	issuer string
	at     time.Time
	published
}

// published is what a provider's discovery document and key set say.
type published struct {
	keys         []jose.JSONWebKey
	accessIssuer string // iss of AD FS access tokens (MS-OIDCE); "": the issuer
}

func (f *Feature) registerProvider() {
	f.keys.turn = make(chan struct{}, 1)
	f.keys.load = func(ctx context.Context, issuer string) (published, error) {
		return f.fetchKeys(ctx, issuer, f.router.Live().String(setAuthorities))
	}
	f.keys.system = f.hub.System(outside.Spec{Name: "sso-oidc", Test: "muster test sso", Eager: true, Config: func() outside.Config {
		c := outside.Config{Timeout: fetchTimeout, MaxAge: keysAlarmAge}
		if issuer := f.router.Live().String(setIssuer); issuer != "" {
			c.Servers = []string{issuer}
		}
		return c
	}})
}

// cached returns the keys that can have made a signature with that key ID.
func (k *keySet) cached(issuer, keyID string) (found []crypto.PublicKey) {
	if c := k.current.Load(); c != nil && c.issuer == issuer && time.Since(c.at) < keysMaxAge {
		for _, key := range c.keys {
			if keyID == "" || key.KeyID == keyID {
				found = append(found, key.Key)
			}
		}
	}
	return found
}

// find is cached, but asks the provider about an unknown key ID. It returns no keys if the provider does not have it.
func (k *keySet) find(ctx context.Context, issuer, keyID string) ([]crypto.PublicKey, error) {
	if found := k.cached(issuer, keyID); found != nil {
		return found, nil
	}
	err := k.refresh(ctx)
	if found := k.cached(issuer, keyID); found != nil {
		return found, nil
	}
	return nil, err
}

// issues reports whether iss is the provider's issuer or its access token issuer. Once the discovery document
// is cached, a foreign token causes no request.
func (k *keySet) issues(ctx context.Context, issuer, iss string) (bool, error) {
	if iss == issuer || iss == "" {
		return iss != "", nil
	}
	if c := k.current.Load(); c == nil || c.issuer != issuer {
		if err := k.refresh(ctx); err != nil {
			return false, err
		}
	}
	c := k.current.Load()
	return c != nil && c.issuer == issuer && c.accessIssuer == iss, nil
}

// refresh returns after an attempt that began after the call. Concurrent callers share it.
func (k *keySet) refresh(ctx context.Context) error {
	called := time.Now()
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if k.attempted.After(called) {
		return k.failure
	}
	select {
	case <-time.After(time.Until(k.attempted.Add(keysGap))):
	case <-ctx.Done():
		return ctx.Err()
	}
	k.attempted = time.Now()
	k.failure = k.system.Do(ctx, func(ctx context.Context, issuer string) error {
		keys, err := k.load(ctx, issuer)
		if err == nil {
			k.current.Store(&fetchedKeys{issuer, time.Now(), keys})
		}
		return err
	})
	return k.failure
}

// refreshKeys keeps this node's copy of the OpenID Connect provider's keys current.
func (f *Feature) refreshKeys(ctx context.Context) (bool, error) {
	if err := f.keys.system.Wait(ctx); err != nil {
		return false, err
	}
	issuer, c := f.router.Live().String(setIssuer), f.keys.current.Load()
	if issuer == "" || c != nil && c.issuer == issuer && time.Since(c.at) <= keysInterval {
		return false, nil
	}
	return false, f.keys.refresh(ctx)
}

// fetchKeys reads the provider's discovery document and its signing keys.
func (f *Feature) fetchKeys(ctx context.Context, issuer, authorities string) (published, error) {
	read := func(address string, into any) error {
		document, err := f.fetch(ctx, address, authorities)
		if err == nil && json.Unmarshal(document, into) != nil {
			err = errors.New("the document at " + address + " is not the expected JSON")
		}
		return err
	}
	var discovery struct {
		Issuer       string `json:"issuer"`
		Keys         string `json:"jwks_uri"`
		AccessIssuer string `json:"access_token_issuer"`
	}
	if err := read(discoveryURL(issuer), &discovery); err != nil {
		return published{}, err
	}
	if discovery.Issuer != issuer {
		return published{}, fmt.Errorf("the provider's issuer is %.200q: set sso.oidc_issuer to exactly that", discovery.Issuer)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := read(discovery.Keys, &set); err != nil {
		return published{}, err
	}
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if json.Unmarshal(raw, &key) == nil && key.IsPublic() && key.Use != "enc" && len(keys) < maxKeys { // others may be of unknown types
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return published{}, errors.New("the provider publishes no usable signing key")
	}
	return published{keys, discovery.AccessIssuer}, nil
}
