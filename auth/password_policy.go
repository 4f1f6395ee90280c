package auth

import (
	"crypto/rand"
	"fmt"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/security/scram"
)

const defaultMinLength = 8 // characters, as in NIST SP 800-63B

// DefaultPolicy is the policy of a new cluster.
var DefaultPolicy = Policy{MinLength: defaultMinLength}

// MinPasswordLength is the setting behind Policy.MinLength.
var MinPasswordLength = config.Int("account.min_password_length", defaultMinLength, 0, 64, config.Cluster,
	"Minimum length of new local passwords, in characters. Existing passwords and LDAP passwords are not affected. 0: no minimum.")

// Policy is the set of rules for new passwords.
type Policy struct {
	MinLength int // characters
}

// PolicyOf returns the cluster's policy.
func PolicyOf(state fsm.Reader) Policy {
	return Policy{MinLength: int(MinPasswordLength.Get(state, 0))}
}

// Check returns a fault with code NotAcceptable if a new password is invalid or violates the policy.
func (p Policy) Check(password string) error {
	n, err := scram.Length(password)
	if err == nil && n < p.MinLength {
		return fault.New(fault.NotAcceptable, "auth.policy", "", fmt.Sprintf("the password is too short: use at least %d characters", p.MinLength))
	}
	return err
}

// Verifiers checks a new password and derives its SCRAM verifiers with a random salt.
func (p Policy) Verifiers(password string, iterations int) (sha256, sha1 user.Verifier, err error) {
	if err := p.Check(password); err != nil {
		return sha256, sha1, err
	}
	salt := make([]byte, scram.SaltSize)
	_, _ = rand.Read(salt) // never fails
	v256, v1, err := scram.Derive(password, salt, iterations)
	return user.Verifier(v256), user.Verifier(v1), err
}

// NewVerifiers is Policy.Verifiers with the cluster's policy.
func NewVerifiers(state fsm.Reader, password string, iterations int) (sha256, sha1 user.Verifier, err error) {
	return PolicyOf(state).Verifiers(password, iterations)
}
