package turn

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/user"
)

const (
	keyLabel = "muster turn credentials"
	// maxLifetime caps calls.credentials for the built-in server, where an expiry does not end a call.
	maxLifetime = time.Hour
	probeOwner  = "health-check" // no account has a JID without a localpart
)

// credentials let a client allocate on a TURN server.
type credentials struct {
	username, password string
	expires            time.Time
}

// issue returns credentials for the built-in server of every node.
func (f *Feature) issue(owner string) credentials {
	expires := time.Now().Add(min(f.r.Live().Duration(lasting), maxLifetime))
	c := credentials{username: strconv.FormatInt(expires.Unix(), 10) + ":" + url.PathEscape(owner)}
	_, c.password, c.expires = f.Lookup(c.username)
	return c
}

// ProbeCredentials returns credentials for the health check.
func (f *Feature) ProbeCredentials() (username, password string) {
	c := f.issue(probeOwner)
	return c.username, c.password
}

// Lookup returns the owner, password and expiry of a username of the built-in server. The password is empty unless the
// account is active. It changes when the user's logins are revoked, when the JID gets another account, and with the
// cluster ID, because a restore rolls revocations back.
func (f *Feature) Lookup(username string) (owner, password string, expires time.Time) {
	stamp, escaped, _ := strings.Cut(username, ":")
	seconds, stampErr := strconv.ParseInt(stamp, 10, 64)
	owner, err := url.PathUnescape(escaped)
	if stampErr != nil || err != nil {
		return "", "", expires
	}
	state := f.r.State()
	account, exists := user.Get(state, owner)
	if owner != probeOwner && (!exists || !account.Active()) {
		return "", "", expires
	}
	info, _ := cluster.Get(state)
	mac := hmac.New(sha256.New, f.key)
	fmt.Fprintf(mac, "%q %d %d %d %s", info.ID, account.Incarnation(), user.Generation(state, owner), account.Epochs.Login, username)
	return owner, base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:18]), time.Unix(seconds, 0).UTC()
}
