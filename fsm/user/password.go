package user

import (
	"bytes"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// Verifier holds the SCRAM credentials of a password for one hash function (RFC 5802 section 3). It has the same fields
// as scram.Verifier, so the types are convertible. The zero Verifier matches no password. It prints as "***".
type Verifier struct {
	Salt       []byte
	Iterations int
	StoredKey  []byte
	ServerKey  []byte

	PreparedStoredKey []byte // SCRAM StoredKey of the SASLprep-normalized password; empty if normalization leaves the password unchanged, or if the key was never computed
	PreparedServerKey []byte
}

// String returns "***", so that password keys do not leak into logs.
func (Verifier) String() string { return "***" }

// GoString returns "***", so that formatting with %#v does not leak password keys into logs.
func (Verifier) GoString() string { return "***" }

// IsZero reports whether there is no password.
func (v Verifier) IsZero() bool { return len(v.StoredKey) == 0 }

// Retained specifies which of a user's sessions and FAST login tokens (XEP-0484) stay valid after a password change.
// The zero value keeps none.
type Retained struct {
	Sessions bool      // whether all of the user's sessions stay open; to keep FAST login tokens valid too, also set the Tokens field
	Resource string    // XMPP resource of the session that changed the password; that session stays open
	Tokens   [2][]byte // SCRAM StoredKeys of the old password; set them to keep the FAST login tokens valid, which are derived from these keys
}

// TokenKeys returns the keys from which the user's FAST login tokens (XEP-0484) are derived. These are the current
// SCRAM StoredKeys, unless a password change retained the older keys to keep the tokens valid.
func (u User) TokenKeys() [2][]byte {
	if len(u.Retained.Tokens[0]) > 0 || len(u.Retained.Tokens[1]) > 0 {
		return u.Retained.Tokens
	}
	return [2][]byte{u.SHA256.StoredKey, u.SHA1.StoredKey}
}

// PasswordKey returns a fingerprint of the user's password. Sessions and derived credentials depend on the fingerprint,
// so that a password change can invalidate them.
func (u User) PasswordKey() []byte {
	return PasswordKey(u.SHA256.StoredKey, u.SHA1.StoredKey, u.Retained.Tokens)
}

// PasswordKey returns a fingerprint by which callers detect a password change. Normally this is the password's
// SCRAM-SHA-256 StoredKey.
//
// The fingerprint is nil for an account that was imported with only a SHA-1 key. It stays nil when UpgradeEntry adds
// the SHA-256 key, so that the addition is not mistaken for a password change.
func PasswordKey(sha256, sha1 []byte, tokens [2][]byte) []byte {
	if len(tokens[0]) == 0 && len(sha1) > 0 && bytes.Equal(tokens[1], sha1) {
		return nil
	}
	return sha256
}

// UpgradeEntry returns the log entry that adds the second SCRAM verifier to an account that was imported with only one
// (SHA-256 or SHA-1). The password stays the same, so from cluster version 5 (SinceEpochs) on, the entry revokes no
// credentials. It is rejected if the account changed after u was read.
func UpgradeEntry(u User, sha256, sha1 Verifier) *log.Entry {
	e := PasswordEntryRetaining(u.Name, sha256, sha1, Retained{Tokens: u.TokenKeys()})
	e.Expect = u.Revision
	return e
}

// upgrades reports whether a password log entry leaves the password unchanged and only adds the SCRAM verifier (SHA-256
// or SHA-1) that the account lacks. UpgradeEntry creates such entries.
func upgrades(row *userpb.UserRow, body *userpb.Password) bool {
	retains := func(old, next *userpb.Verifier) bool {
		return next != nil && bytes.Equal(next.TokenKey, old.GetStoredKey()) && (old == nil || bytes.Equal(next.StoredKey, old.StoredKey))
	}
	return (row.Sha256 == nil) != (row.Sha1 == nil) && retains(row.Sha256, body.Sha256) && retains(row.Sha1, body.Sha1)
}

// PasswordEntry returns the log entry that changes a user's password. The password is given as its SCRAM credentials
// for SHA-256 and SHA-1. Pass the zero Verifier for both to remove the password.
func PasswordEntry(name string, sha256, sha1 Verifier) *log.Entry {
	return PasswordEntryRetaining(name, sha256, sha1, Retained{})
}

// PasswordEntryRetaining returns the log entry that changes a user's password. The last argument selects the sessions
// and FAST login tokens that stay valid.
func PasswordEntryRetaining(name string, sha256, sha1 Verifier, k Retained) *log.Entry {
	a, b := k.encode(sha256, sha1)
	return log.New(log.UserPassword, &userpb.Password{Name: fsm.Text(name), Sha256: a, Sha1: b})
}

func (k Retained) encode(sha256, sha1 Verifier) (a, b *userpb.Verifier) {
	if a, b = sha256.encode(), sha1.encode(); a != nil && b != nil {
		a.KeepSessions, a.KeepResource = k.Sessions, fsm.Text(k.Resource)
		a.TokenKey, b.TokenKey = k.Tokens[0], k.Tokens[1]
	}
	return a, b
}

// CompleteEntry returns the log entry that adds the SCRAM keys for the SASLprep-normalized form of a user's password.
// Earlier releases did not store these keys. The entry is rejected if the account changed after u was read.
func CompleteEntry(u User, sha256, sha1 Verifier) *log.Entry {
	e := PasswordEntryRetaining(u.Name, sha256, sha1, u.Retained)
	e.Expect = u.Revision
	return e
}

func decodeRetained(sha256, sha1 *userpb.Verifier) Retained {
	return Retained{Sessions: sha256.GetKeepSessions(), Resource: sha256.GetKeepResource(), Tokens: [2][]byte{sha256.GetTokenKey(), sha1.GetTokenKey()}}
}

func decodeVerifier(v *userpb.Verifier) Verifier {
	if v == nil {
		return Verifier{}
	}
	return Verifier{Iterations: int(v.Iterations), Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
		PreparedStoredKey: v.PreparedStoredKey, PreparedServerKey: v.PreparedServerKey}
}

func (v Verifier) encode() *userpb.Verifier {
	if v.IsZero() {
		return nil
	}
	return &userpb.Verifier{Iterations: uint32(v.Iterations), Salt: v.Salt, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
		PreparedStoredKey: v.PreparedStoredKey, PreparedServerKey: v.PreparedServerKey}
}
