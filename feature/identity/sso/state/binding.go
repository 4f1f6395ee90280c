package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"muster/feature/identity/sso/state/ssopb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// A provider can give a user name or email address to another person, but not a subject. An account's first login
// therefore binds it to the subject.

// MaxBindings is the number of providers and clients with which one account can be bound.
const MaxBindings = 32

const providerSize = 16 // bytes of the hash

var bindings = fsm.NewTable[bindingKey, []byte]("sso.bindings", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)).Since(user.SinceAccountIDs) // a row is the Binding.Subject

type bindingKey struct{ User, Provider string }

// Binding is a user's subject at one provider. It holds only hashes.
type Binding = ssopb.Bind_Binding

// NewBinding returns the Binding of a subject. scope names the provider and whatever else the subject depends on.
func NewBinding(subject string, scope ...string) *Binding {
	return &Binding{Provider: hex.EncodeToString(hash(strings.Join(scope, "\x00"))[:providerSize]), Subject: hash(subject)}
}

// BindEntry binds an account, provided that it has the ID, if one is given. Faults: Conflict if it has another subject
// at one of the providers, TooLarge beyond MaxBindings, NotFound.
func BindEntry(name string, account user.ID, all ...*Binding) *log.Entry {
	return log.New(log.SSOBind, &ssopb.Bind{User: fsm.Text(name), Account: []byte(account), Bindings: all})
}

// UnbindEntry deletes the bindings of accounts.
func UnbindEntry(names ...string) *log.Entry {
	return log.New(log.SSOBind, &ssopb.Bind{ResetUsers: names})
}

// Bound reports whether an account is bound at b's provider, and whether to b's subject.
func Bound(r fsm.Reader, name string, b *Binding) (bound, same bool) {
	subject, bound := bindings.Get(r, bindingKey{name, b.Provider})
	return bound, bytes.Equal(subject, b.Subject)
}

// Bindings returns the bindings of an account.
func Bindings(r fsm.Reader, name string) (all []*Binding) {
	for key, subject := range bindings.All(r, name) {
		all = append(all, &Binding{Provider: key.Provider, Subject: bytes.Clone(subject)})
	}
	return all
}

// BoundUsers returns the JIDs of all accounts with a binding.
func BoundUsers(r fsm.Reader) (all []string) {
	for key := range bindings.Keys(r) {
		all = append(all, key.User)
	}
	return slices.Compact(all)
}

func bind(tx *fsm.Tx, body *ssopb.Bind) error {
	for _, name := range body.ResetUsers {
		bindings.DeleteAll(tx, name)
	}
	refuse := func(code fault.Code, text string) error { return fault.New(code, "sso.bind", body.User, text) }
	u, exists := user.Get(tx, body.User)
	for _, b := range body.Bindings {
		provider, err := hex.DecodeString(b.GetProvider())
		if err != nil || len(provider) != providerSize || len(b.Subject) != sha256.Size {
			return refuse(fault.BadRequest, "malformed single sign-on subject")
		}
		switch bound, same := Bound(tx, body.User, b); {
		case !exists || len(body.Account) > 0 && user.ID(body.Account) != u.ID():
			return refuse(fault.NotFound, "the account was deleted or renamed during the login")
		case same:
		case bound:
			return refuse(fault.Conflict, "the account is bound to another subject")
		case len(Bindings(tx, body.User)) >= MaxBindings:
			return refuse(fault.TooLarge, "the account is bound at too many providers: ask your administrator to run muster sso unbind")
		}
		bindings.Put(tx, bindingKey{body.User, b.Provider}, b.Subject)
	}
	return nil
}
