package devices

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"muster/auth/history"
	sso "muster/feature/identity/sso/state"
	push "muster/feature/messaging/push/state"
	"muster/fsm"
	"muster/fsm/token"
	"muster/internal/jid"
)

// login is one entry of the list.
type login struct {
	id              string
	client, address string
	first, last     time.Time
	connected       bool
	current         bool   // it has sent the request
	sso             string // ID of its single sign-on session
	access
}

// needsPassword reports whether the client has nothing but the password to log in with.
func (l *login) needsPassword() bool { return l.sso == "" && len(l.agents) == 0 }

// seen takes the client's name and IP address from its latest activity.
func (l *login) seen(client, address string, first, last time.Time) {
	if !last.Before(l.last) {
		l.client = cmp.Or(client, l.client)
		l.address = cmp.Or(address, l.address)
		l.last = last
	}
	if l.first.IsZero() || first.Before(l.first) {
		l.first = first
	}
}

// logins returns the logins of a client's account: its own, then the most recently active.
func logins(r fsm.Reader, client jid.JID, known Inventory, now time.Time) (all []*login) {
	named := func(id string) *login {
		at := slices.IndexFunc(all, func(l *login) bool { return l.id == id || slices.Contains(l.installations, id) })
		if at >= 0 {
			return all[at]
		}
		all = append(all, &login{id: id})
		return all[len(all)-1]
	}

	for _, d := range known.Devices {
		if !canLogIn(r, client.Bare().String(), d, now) {
			continue
		}

		l := named(idOf(d))
		l.seen(d.Client, d.Address, d.First, d.Last)
		l.installations = append(l.installations, d.ID)
		if d.SSO != "" {
			l.sso = d.SSO
			l.ssoSessions = []string{d.SSO}
		} else {
			l.agents = append(l.agents, d.Agent)
		}
	}

	for _, s := range known.Sessions {
		installation := history.Installation(s.Resource)
		l := named(installation)
		l.installations = append(l.installations, installation)
		l.resources = append(l.resources, s.Resource)
		l.current = l.current || s.Resource == client.Resource
		if s.Address != "" {
			l.connected = true
			l.seen(s.Client, s.Address, s.Since, now)
		}
		l.client = cmp.Or(l.client, s.Client, s.Resource)
	}

	for _, s := range push.List(r, client.Bare()) { // a sleeping app without a token has nothing else
		if installation := history.Installation(s.Resource); installation != "" {
			l := named(installation)
			l.installations = append(l.installations, installation)
			l.client = cmp.Or(l.client, s.Resource)
		}
	}

	slices.SortStableFunc(all, func(a, b *login) int {
		switch {
		case a.current:
			return -1
		case b.current:
			return 1
		}
		return cmp.Or(b.last.Compare(a.last), cmp.Compare(a.id, b.id))
	})
	return all
}

// idOf returns the ID of a device's login. The tabs of one single sign-on session are one login.
func idOf(d history.Device) string {
	if d.SSO == "" {
		return d.ID
	}

	sum := sha256.Sum256([]byte(d.SSO))
	return "sso-" + hex.EncodeToString(sum[:8])
}

func canLogIn(r fsm.Reader, user string, d history.Device, now time.Time) bool {
	if d.SSO == "" {
		return token.Issued{Agent: d.Agent, Day: d.TokenDay, Credentials: d.Credentials}.Valid(r, user, now)
	}

	for _, s := range sso.Sessions(r, user) {
		if s.Id == d.SSO {
			return now.Unix() < s.Expires
		}
	}
	return false
}
