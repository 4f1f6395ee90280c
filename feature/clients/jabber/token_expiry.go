package jabber

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// expiryMargin is how far this node's clock may be ahead of CUCM's.
const expiryMargin = 5 * time.Minute

// claimsExpiry reports whether a token is a JWT whose readable exp claim is clearly past.
// The claim is not verified, so it serves only to refuse.
func claimsExpiry(token string, now time.Time) bool {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return false
	}

	var claims struct {
		Expires float64 `json:"exp"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(toRawURL.Replace(parts[1]))
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return false
	}
	return claims.Expires > 0 && claims.Expires < float64(now.Add(-expiryMargin).Unix())
}
