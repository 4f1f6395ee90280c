package state

import (
	"crypto/sha256"
	"time"

	"muster/feature/identity/roles/state/rolespb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

// Limits of tokens.
const (
	MaxTokens    = 1000
	MaxTokenName = 100 // bytes
	MaxTokenLife = 2 * 366 * 24 * time.Hour
)

var tokens = fsm.NewTable[[]byte, *rolespb.TokenRow]("roles.tokens", fsm.Naming(fsm.WithAccount, fsm.Credential)) // by HashToken

// Token lets a program use the interface in a role. Its secret is kept nowhere.
type Token struct {
	Hash    []byte // HashToken of the secret
	Name    string
	Owner   string // who made it; a user's tokens go with the user
	Role    operation.Role
	Expires time.Time
	Created time.Time
}

// HashToken returns what is kept of a secret.
func HashToken(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// TokenEntry makes a token. Created is ignored.
func TokenEntry(t Token) *log.Entry {
	return log.New(log.APIToken, &rolespb.Token{Hash: t.Hash, Name: fsm.Text(t.Name), Owner: fsm.Text(t.Owner), Role: string(t.Role), Expires: t.Expires.Unix()})
}

// RevokeEntry ends a token.
func RevokeEntry(name string) *log.Entry {
	return log.New(log.APITokenRevoke, &rolespb.TokenRevoke{Name: fsm.Text(name)})
}

// TokenOf returns the token of a secret; false if there is none. The caller holds it to its end.
func TokenOf(r fsm.Reader, secret string) (Token, bool) {
	key := HashToken(secret)
	row, ok := tokens.Get(r, key)
	if !ok {
		return Token{}, false
	}
	return decodeToken(key, row), true
}

// Tokens calls fn for all tokens, until it returns false.
func Tokens(r fsm.Reader, fn func(Token) bool) {
	for hash, row := range tokens.All(r) {
		if !fn(decodeToken(hash, row)) {
			return
		}
	}
}

func decodeToken(key []byte, row *rolespb.TokenRow) Token {
	t := row.GetToken()
	return Token{Hash: append([]byte(nil), key...), Name: t.GetName(), Owner: t.GetOwner(), Role: operation.Role(t.GetRole()),
		Expires: time.Unix(t.GetExpires(), 0).UTC(), Created: time.Unix(row.Created, 0).UTC()}
}

func putToken(tx *fsm.Tx, body *rolespb.Token) error {
	now := tx.Time()
	refuse := func(code fault.Code, text string) error { return fault.New(code, "token.create", body.Name, text) }
	count, same := 0, false
	dropTokens(tx, func(t Token) bool {
		if !t.Expires.After(now) {
			return true
		}
		count, same = count+1, same || t.Name == body.Name
		return false
	})
	switch operation.Role(body.Role) {
	case operation.Administrator, operation.Reader, operation.Auditor, operation.Compliance, operation.HelpDesk:
	default:
		return refuse(fault.BadRequest, "there is no role "+body.Role)
	}
	switch {
	case len(body.Hash) != sha256.Size || body.Name == "" || len(body.Name) > MaxTokenName:
		return refuse(fault.BadRequest, "a token needs a name of at most 100 bytes")
	case body.Expires <= now.Unix() || body.Expires > now.Add(MaxTokenLife).Unix():
		return refuse(fault.BadRequest, "a token lasts for two years at the most")
	case same:
		return refuse(fault.Conflict, "there is a token "+body.Name+" already: revoke it, or choose another name")
	case count >= MaxTokens:
		return refuse(fault.TooLarge, "there are too many tokens: revoke some first")
	}
	tokens.Put(tx, body.Hash, &rolespb.TokenRow{Token: body, Created: now.Unix()})
	return nil
}

func revokeToken(tx *fsm.Tx, body *rolespb.TokenRevoke) error {
	if dropTokens(tx, func(t Token) bool { return t.Name == body.Name }) == 0 {
		return fault.New(fault.NotFound, "token.revoke", body.Name, "there is no token "+body.Name)
	}
	return nil
}

// dropTokens removes the tokens that gone says yes to, and returns how many that were.
func dropTokens(tx *fsm.Tx, gone func(Token) bool) (n int) {
	for hash, row := range tokens.All(tx) {
		if gone(decodeToken(hash, row)) {
			tokens.Delete(tx, hash)
			n++
		}
	}
	return n
}
