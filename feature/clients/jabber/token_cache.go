package jabber

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router/presencestore"
)

// The digests of a user's verified tokens are one row of the soft state, which the home node writes and every node holds.
// A failover therefore does not send the failed node's clients to CUCM.
const (
	askRemember rpc.Actor[tokenRecord, rpc.None] = "jabber.remember-token"

	tokensRow = "cucm-tokens"

	trustedFor    = 30 * time.Second // for new sessions; it spans the SOAP and the XMPP step of one login
	rememberedFor = 24 * time.Hour   // CUCM's longest token lifetime
	maxRemembered = 16               // tokens of one user
)

type tokenRecord struct {
	Digest   string    `json:"digest"`
	Content  string    `json:"content"` // from contentDigest
	Grant    string    `json:"grant"`   // from tokenUser, at the token's first use
	Verified time.Time `json:"verified"`
	Rejected bool      `json:"rejected,omitempty"` // by CUCM, since then
}

func digest(token string) string {
	sum := sha256.Sum256([]byte(token))
	return base64.RawStdEncoding.EncodeToString(sum[:])
}

// contentDigest covers a JWT's header and payload, so it is the same for all encodings of the signature.
// It proves nothing, and serves only to refuse.
func contentDigest(token string) string {
	parts := strings.Split(strings.TrimRight(token, "."), ".")
	if len(parts) != 3 {
		return digest(token)
	}

	for i, part := range parts[:2] {
		if decoded, err := base64.RawURLEncoding.DecodeString(toRawURL.Replace(part)); err == nil {
			parts[i] = base64.RawURLEncoding.EncodeToString(decoded)
		}
	}
	return digest(parts[0] + "." + parts[1])
}

var toRawURL = strings.NewReplacer("=", "", "+", "-", "/", "_")

// revoked reports whether the token was in use under another grant, in any encoding.
func (t tokenRecord) revoked(known []tokenRecord) bool {
	return slices.ContainsFunc(known, func(k tokenRecord) bool { return k.Content == t.Content && k.Grant != t.Grant })
}

func decodeTokens(row *presencestore.Row) (all []tokenRecord) {
	if row == nil || json.Unmarshal(row.Presence, &all) != nil {
		return nil
	}
	return all
}

func (f *Feature) knownTokens(u jid.JID) []tokenRecord {
	row, _ := f.router.Soft().Row(u, tokensRow)
	return slices.DeleteFunc(decodeTokens(&row), func(t tokenRecord) bool { return time.Since(t.Verified) > rememberedFor })
}

func (f *Feature) knownToken(u jid.JID, digest string) (tokenRecord, bool) {
	for _, t := range f.knownTokens(u) {
		if t.Digest == digest {
			return t, true
		}
	}
	return tokenRecord{}, false
}

func (f *Feature) rememberToken(ctx context.Context, u jid.JID, t tokenRecord) error {
	_, err := f.router.Call(ctx, u, askRemember, t)
	return err
}

// rejectKnown keeps a token that was verified earlier from resuming sessions.
func (f *Feature) rejectKnown(ctx context.Context, u jid.JID, token string) {
	if known, ok := f.knownToken(u, digest(token)); ok && !known.Rejected {
		known.Rejected = true
		_ = f.rememberToken(ctx, u, known) // otherwise the next refusal does
	}
}

// storeToken runs in the user's actor.
func (f *Feature) storeToken(u jid.JID, t tokenRecord) error {
	if t.revoked(f.knownTokens(u)) {
		return errRevoked
	}

	all := slices.DeleteFunc(f.knownTokens(u), func(known tokenRecord) bool { return known.Digest == t.Digest })
	all = append(all, t)
	encoded, err := json.Marshal(all[max(0, len(all)-maxRemembered):])
	if err != nil {
		return err
	}

	_, err = f.router.Soft().Put(presencestore.Row{
		User: u, Resource: tokensRow, Since: time.Now().Add(rememberedFor), Lingers: true, Presence: encoded,
	})
	return err
}

// tokenOwners indexes those rows by digest. It only suggests a user, whose row then decides.
type tokenOwners struct{ byDigest sync.Map }

func (o *tokenOwners) changed(c presencestore.Change) {
	if c.Resource != tokensRow {
		return
	}

	after := decodeTokens(c.After)
	for _, t := range after {
		o.byDigest.Store(t.Digest, c.User)
	}

	for _, t := range decodeTokens(c.Before) {
		if !slices.ContainsFunc(after, func(kept tokenRecord) bool { return kept.Digest == t.Digest }) {
			o.byDigest.CompareAndDelete(t.Digest, c.User)
		}
	}
}

func (o *tokenOwners) of(digest string) jid.JID {
	value, _ := o.byDigest.Load(digest)
	u, _ := value.(jid.JID)
	return u
}
