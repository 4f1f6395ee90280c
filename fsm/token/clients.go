package token

import (
	"crypto/sha256"
	"fmt"
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
)

// Credentials returns a digest that changes when all of a user's login tokens end.
func Credentials(r fsm.Reader, name string) []byte {
	account, _ := user.Get(r, name)
	generation := ValidityOf(r, name, Agent{}).Generation
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %x", generation, account.Epochs.Login, account.PasswordKey()))
	return sum[:]
}

// Issued describes a token without revealing it.
type Issued struct {
	Agent       Agent
	Day         uint32
	Credentials []byte // at the time of issue
}

// Valid reports whether a user's token is neither revoked nor expired.
func (t Issued) Valid(r fsm.Reader, name string, now time.Time) bool {
	setting, _, _ := config.Effective(r, "c2s.token_lifetime", 0)
	lifetime, _ := time.ParseDuration(setting) // validated when it was set

	unexpired := lifetime > 0 && now.Sub(EndOf(t.Day)) < lifetime
	return unexpired && ValidityOf(r, name, t.Agent).Before <= t.Day && string(Credentials(r, name)) == string(t.Credentials)
}

// Agents returns the clients of a user that have used or revoked a token.
func Agents(r fsm.Reader, name string) (all []Agent) {
	for key := range clientTable.Keys(r, name) {
		all = append(all, key.Agent)
	}
	return all
}
