package user

import (
	"bytes"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// Verifier is what the server keeps of a password for one hash function (RFC
// 5802 section 3); its fields are those of scram.Verifier, so that one converts
// into the other. The zero Verifier lets nobody in. It prints as "***".
type Verifier struct {
	Salt       []byte
	Iterations int
	StoredKey  []byte
	ServerKey  []byte

	PreparedStoredKey []byte // of the password as SASLprep makes it; empty where that changes nothing, or nobody knows yet
	PreparedServerKey []byte
}

// String keeps verifiers out of logs.
func (Verifier) String() string { return "***" }

// GoString keeps verifiers out of logs.
func (Verifier) GoString() string { return "***" }

// IsZero reports whether there is no password.
func (v Verifier) IsZero() bool { return len(v.StoredKey) == 0 }

// Kept says what of the password before it outlives a new one. The zero Kept is: nothing.
type Kept struct {
	Sessions bool      // all sessions, and with Tokens set the tokens too
	Resource string    // the session with this resource: its client set the password
	Tokens   [2][]byte // the keys that tokens derive from, in place of the verifiers' stored keys
}

// TokenKeys returns what the user's tokens derive from.
func (u User) TokenKeys() [2][]byte {
	if len(u.Kept.Tokens[0]) > 0 || len(u.Kept.Tokens[1]) > 0 {
		return u.Kept.Tokens
	}
	return [2][]byte{u.SHA256.StoredKey, u.SHA1.StoredKey}
}

// PasswordKey returns what identifies the user's password in sessions and derived credentials.
func (u User) PasswordKey() []byte {
	return PasswordKey(u.SHA256.StoredKey, u.SHA1.StoredKey, u.Kept.Tokens)
}

// PasswordKey returns the SHA-256 stored key, unless UpgradeEntry added it: the password stayed the same, and so does its empty key.
func PasswordKey(sha256, sha1 []byte, tokens [2][]byte) []byte {
	if len(tokens[0]) == 0 && len(sha1) > 0 && bytes.Equal(tokens[1], sha1) {
		return nil
	}
	return sha256
}

// UpgradeEntry adds the verifier that a migrated password lacks. From SinceEpochs on it revokes nothing. It is refused if u changed meanwhile.
func UpgradeEntry(u User, sha256, sha1 Verifier) *log.Entry {
	e := PasswordEntryKeeping(u.Name, sha256, sha1, Kept{Tokens: u.TokenKeys()})
	e.Expect = u.Revision
	return e
}

// upgrades reports whether an entry is an UpgradeEntry for the row.
func upgrades(row *userpb.UserRow, body *userpb.Password) bool {
	retains := func(old, next *userpb.Verifier) bool {
		return next != nil && bytes.Equal(next.TokenKey, old.GetStoredKey()) && (old == nil || bytes.Equal(next.StoredKey, old.StoredKey))
	}
	return (row.Sha256 == nil) != (row.Sha1 == nil) && retains(row.Sha256, body.Sha256) && retains(row.Sha1, body.Sha1)
}

// PasswordEntry replaces a user's verifiers; two zero ones take the password away.
func PasswordEntry(name string, sha256, sha1 Verifier) *log.Entry {
	return PasswordEntryKeeping(name, sha256, sha1, Kept{})
}

// PasswordEntryKeeping is PasswordEntry for a password that does not end everything that was begun with the last one.
func PasswordEntryKeeping(name string, sha256, sha1 Verifier, k Kept) *log.Entry {
	a, b := sha256.encode(), sha1.encode()
	if a != nil && b != nil {
		a.KeepSessions, a.KeepResource = k.Sessions, fsm.Text(k.Resource)
		a.TokenKey, b.TokenKey = k.Tokens[0], k.Tokens[1]
	}
	return log.New(log.UserPassword, &userpb.Password{Name: fsm.Text(name), Sha256: a, Sha1: b})
}

// CompleteEntry adds to the verifiers of u's password what earlier releases did not keep. It is refused if u changed meanwhile.
func CompleteEntry(u User, sha256, sha1 Verifier) *log.Entry {
	e := PasswordEntryKeeping(u.Name, sha256, sha1, u.Kept)
	e.Expect = u.Revision
	return e
}

func decodeKept(sha256, sha1 *userpb.Verifier) Kept {
	return Kept{Sessions: sha256.GetKeepSessions(), Resource: sha256.GetKeepResource(), Tokens: [2][]byte{sha256.GetTokenKey(), sha1.GetTokenKey()}}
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
