// Package scram implements server-side SCRAM (RFC 5802, RFC 7677). It derives verifiers from passwords, checks a
// plaintext password against a verifier, and runs the SCRAM exchange, with channel binding.
//
// Code that sets a password calls Derive with a fresh salt; the client edge calls the rest. The server stores only
// verifiers, never passwords. For an unknown user, Fake returns a stable verifier that costs the same and matches no
// password, so neither the response nor its timing reveals whether the user exists.
package scram

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"hash"

	"muster/internal/fault"
	"muster/internal/security/fips"
)

// Hash names the hash function of a SCRAM mechanism. The zero value is SHA-256.
type Hash uint8

// The hash functions that are offered.
const (
	SHA256 Hash = iota // RFC 7677
	SHA1               // RFC 5802
)

// Limits and defaults of what a verifier and an exchange may hold.
const (
	DefaultIterations = 10_000     // of PBKDF2, for new passwords (reliability-security section 3)
	MinIterations     = 4_096      // RFC 7677 section 4
	MaxIterations     = 10_000_000 // as package user: seconds of CPU
	SaltSize          = 16         // bytes of a new salt
	MaxPassword       = 1_024      // bytes; a longer one is refused before it is hashed
)

// String returns the mechanism's name without its -PLUS ending.
func (h Hash) String() string {
	if h == SHA1 {
		return "SCRAM-SHA-1"
	}
	return "SCRAM-SHA-256"
}

// Size returns the length of the hash in bytes.
func (h Hash) Size() int {
	if h == SHA1 {
		return sha1.Size
	}
	return sha256.Size
}

func (h Hash) new() hash.Hash {
	if h == SHA1 {
		return sha1.New()
	}
	return sha256.New()
}

func (h Hash) mac(key []byte, parts ...[]byte) []byte {
	m := hmac.New(h.new, key)
	for _, p := range parts {
		m.Write(p)
	}
	return m.Sum(nil)
}

func (h Hash) sum(b []byte) []byte {
	s := h.new()
	s.Write(b)
	return s.Sum(nil)
}

// Verifier is what the server keeps of a password (RFC 5802 section 3): enough
// to check a proof, too little to log in with.
type Verifier struct {
	Salt       []byte
	Iterations int
	StoredKey  []byte
	ServerKey  []byte

	PreparedStoredKey []byte // of the password as SASLprep makes it, with the same salt; empty where that changes nothing
	PreparedServerKey []byte
}

// String keeps verifiers out of logs.
func (Verifier) String() string { return "***" }

// GoString keeps verifiers out of logs.
func (Verifier) GoString() string { return "***" }

// Valid reports whether the verifier is complete for h.
func (v Verifier) Valid(h Hash) bool {
	return len(v.Salt) > 0 && v.Iterations > 0 && v.Iterations <= MaxIterations &&
		len(v.StoredKey) == h.Size() && len(v.ServerKey) == h.Size() &&
		len(v.PreparedStoredKey) == len(v.PreparedServerKey) && (len(v.PreparedStoredKey) == 0 || len(v.PreparedStoredKey) == h.Size())
}

// Derive makes both verifiers of a new password, for every form in which clients
// send it. The error is a fault with code NotAcceptable for one that is empty, too
// long or holds what no password can. It takes some milliseconds of CPU.
func Derive(password string, salt []byte, iterations int) (v256, v1 Verifier, err error) {
	f, err := formsOf(password)
	if err != nil {
		return Verifier{}, Verifier{}, err
	}
	if len(salt) == 0 || iterations < 1 || iterations > MaxIterations {
		return Verifier{}, Verifier{}, fault.New(fault.NotAcceptable, "scram.derive", "", "a SCRAM password hash needs a salt and between 1 and 10000000 iterations")
	}
	return derive(SHA256, f, salt, iterations), derive(SHA1, f, salt, iterations), nil
}

func salted(h Hash, form string, salt []byte, iterations int) []byte {
	key, err := pbkdf2.Key(h.new, form, salt, iterations, h.Size())
	if err != nil { // only for lengths and modes that the constants above exclude
		panic("scram: " + err.Error())
	}
	return key
}

// keys returns the stored key and the server's key of one form of a password.
func keys(h Hash, form string, salt []byte, iterations int) (stored, server []byte) {
	compute := func() {
		key := salted(h, form, salt, iterations)
		stored, server = h.sum(h.mac(key, []byte("Client Key"))), h.mac(key, []byte("Server Key"))
	}
	if h == SHA1 || len(salt) < fips.MinSalt { // migrated passwords, and the verifier for nodes outside FIPS mode
		fips.Passwords.Do(compute)
	} else {
		compute()
	}
	return stored, server
}

func derive(h Hash, f forms, salt []byte, iterations int) Verifier {
	v := Verifier{Salt: salt, Iterations: iterations}
	v.StoredKey, v.ServerKey = keys(h, f.typed, salt, iterations)
	if f.other != "" {
		v.PreparedStoredKey, v.PreparedServerKey = keys(h, f.other, salt, iterations)
	}
	return v
}

// Matches reports whether password is the one behind v, in either form. It takes
// the same time for a wrong password as for the right one, and for one that Length
// refuses; it never matches such a one.
func (v Verifier) Matches(h Hash, password string) bool {
	f, err := formsOf(password)
	if err != nil {
		f = forms{typed: "x"} // work all the same, for equal time
	}
	if !v.Valid(h) {
		return false
	}
	right := 0
	for _, form := range []string{f.typed, f.other} {
		if form != "" {
			stored, _ := keys(h, form, v.Salt, v.Iterations)
			right |= subtle.ConstantTimeCompare(stored, v.StoredKey) | subtle.ConstantTimeCompare(stored, v.PreparedStoredKey)
		}
	}
	return right == 1 && err == nil
}

// Complete adds the keys of the prepared form of the password behind v, which
// verifiers of earlier releases lack. False: v has all that it needs.
func (v Verifier) Complete(h Hash, password string) (Verifier, bool) {
	f, err := formsOf(password)
	if err != nil || f.other == "" || len(v.PreparedStoredKey) > 0 || !v.Valid(h) {
		return v, false
	}
	if stored, _ := keys(h, f.typed, v.Salt, v.Iterations); subtle.ConstantTimeCompare(stored, v.StoredKey) != 1 {
		return v, false
	}
	v.PreparedStoredKey, v.PreparedServerKey = keys(h, f.other, v.Salt, v.Iterations)
	return v, true
}

// Sibling returns the verifier of v's password for another hash function, with the same salt and iterations.
func (v Verifier) Sibling(h Hash, password string) (Verifier, error) {
	f, err := formsOf(password)
	if err != nil {
		return Verifier{}, err
	}
	return derive(h, f, v.Salt, v.Iterations), nil
}

// Fake returns the verifier to use for a user that does not exist: stable for
// the name as long as key is the same, with the iteration count that a real
// user has, and behind no password. All nodes that share key agree on it.
func Fake(key []byte, h Hash, user string, iterations int) Verifier {
	part := func(label string, size int) []byte {
		return hmacSHA256(key, "muster fake "+label+"\x00"+user)[:size]
	}
	return Verifier{
		Salt: part("salt", SaltSize), Iterations: iterations,
		StoredKey: part("stored "+h.String(), h.Size()),
		ServerKey: part("server "+h.String(), h.Size()),
	}
}

func hmacSHA256(key []byte, text string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}
