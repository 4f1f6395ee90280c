package peerlink

import (
	"crypto/rand"
	"encoding/base32"
	"slices"
	"strings"

	"muster/internal/fault"
)

// Token invites one cluster to become a peer. Only the SHA-256 of its secret is stored.
type Token struct {
	CA     Fingerprint // of the inviting cluster, which the other one pins
	Secret []byte
}

const (
	tokenPrefix = "muster-peer-"
	secretSize  = 23 // bytes; with the fingerprint, a multiple of base32's five
)

// NewToken returns a token with a random secret.
func NewToken(ca Fingerprint) Token {
	t := Token{CA: ca, Secret: make([]byte, secretSize)}
	_, _ = rand.Read(t.Secret) // never fails
	return t
}

// Reveal returns the token as an administrator passes it on.
func (t Token) Reveal() string {
	return tokenPrefix + strings.ToLower(base32.StdEncoding.EncodeToString(slices.Concat(t.CA[:], t.Secret)))
}

// String hides the secret.
func (Token) String() string { return tokenPrefix + "***" }

// ParseToken reverses Reveal, ignoring case and surrounding space.
func ParseToken(s string) (t Token, err error) {
	rest, ok := strings.CutPrefix(strings.ToLower(strings.TrimSpace(s)), tokenPrefix)
	if !ok {
		return t, fault.New(fault.BadRequest, "peer.token", "", "invalid peering token: it must begin with "+tokenPrefix+"; create one with muster peer invite on the other cluster")
	}
	b, err := base32.StdEncoding.DecodeString(strings.ToUpper(rest))
	if err != nil || len(b) != len(t.CA)+secretSize {
		return t, fault.New(fault.BadRequest, "peer.token", "", "the peering token is incomplete or mistyped; copy the whole token that muster peer invite printed")
	}
	return Token{CA: Fingerprint(b), Secret: b[len(t.CA):]}, nil
}
