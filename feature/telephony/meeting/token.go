package meeting

import (
	"cmp"
	"encoding/base64"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/security/fips"
)

// Values of calls.meeting_token.
const (
	noToken = "none"
	galene  = "galene"
	jitsi   = "jitsi"
)

const (
	issuer        = "muster"
	clockSkew     = time.Minute // by which the service's clock may be behind
	galeneKeySize = 32          // bytes; Galène accepts no other HS256 key
)

// signingKey returns the HS256 key for a secret, which is written as in the service's configuration.
func signingKey(service, secret string) ([]byte, error) {
	if secret == "" {
		return nil, fault.New(fault.NotFound, "meeting.join", "", "the meeting service's secret is not set; an administrator must run muster secret set meeting")
	}
	if err := fips.Refuse("the meeting secret", "fewer than 14 characters", "an administrator must set a longer one with muster secret set meeting"); err != nil && len(secret) < fips.MinHMACKey {
		return nil, err
	}
	if service != galene {
		return []byte(secret), nil
	}
	key, err := base64.RawURLEncoding.DecodeString(secret)
	if err != nil || len(key) != galeneKeySize {
		return nil, fault.New(fault.BadRequest, "meeting.join", "", "the meeting secret is not a Galène key (32 bytes in unpadded base64url); an administrator must run muster secret set meeting")
	}
	return key, nil
}

// hasMeetingID reports whether a URL template gives each meeting its own room at the service.
func hasMeetingID(template string) bool {
	if end := strings.IndexAny(template, "?#"); end >= 0 {
		template = template[:end]
	}
	return strings.Contains(path.Base(template), "{id}")
}

// withToken returns a meeting's URL with a token that admits one user to that meeting only.
func withToken(service string, key []byte, meeting url.URL, u jid.JID, displayName string, now, expires time.Time) (string, error) {
	claims := jwt.MapClaims{"iss": issuer, "iat": now.Add(-clockSkew).Unix(), "exp": expires.Unix()}
	parameter := "jwt"
	if service == galene {
		parameter, meeting.Path, meeting.RawPath = "token", strings.TrimSuffix(meeting.Path, "/")+"/", ""
		claims["aud"] = (&url.URL{Scheme: meeting.Scheme, Host: meeting.Host, Path: meeting.Path}).String()
		claims["sub"] = strings.ReplaceAll(u.String(), `\`, "%") // Galène refuses the backslashes of XEP-0106
		claims["permissions"] = []string{"present", "message"}
	} else {
		tenant, room := path.Split(strings.ToLower(strings.Trim(meeting.EscapedPath(), "/")))
		claims["aud"], claims["room"] = jitsi, strings.ReplaceAll(room, "*", "%2a") // "*" would mean every room
		claims["sub"] = cmp.Or(strings.Trim(tenant, "/"), "*")                      // the service's XMPP domain need not be its host name
		claims["context"] = map[string]any{"user": map[string]string{"id": u.String(), "name": cmp.Or(displayName, jid.Unescape(u.Local))}}
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(key)
	return withParameter(meeting, parameter, token), err
}

// withParameter appends to the query, without encoding the rest of it again.
func withParameter(u url.URL, name, value string) string {
	u.RawQuery = strings.TrimPrefix(u.RawQuery+"&"+name+"="+value, "&")
	return u.String()
}
