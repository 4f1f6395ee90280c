package roles

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"muster/feature/identity/roles/state"
	"muster/internal/admin/rolesapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

const (
	day       = 24 * time.Hour
	tokenDays = 365 // that a token lasts if nobody says otherwise

	tokenCaller = "token:" // prefix of the caller name of an API client
)

// Program returns who uses the interface with a token, and in which role: the token's, as long as its maker may give it. The error is a
// fault with code Unauthorized.
func (f *Feature) Program(secret string) (name string, role operation.Role, err error) {
	t, ok := state.TokenOf(f.router.State(), secret)
	switch {
	case !ok:
		return "", "", fault.New(fault.Unauthorized, "token.use", "", "unknown token: create one with muster token create")
	case !time.Now().Before(t.Expires):
		return "", "", fault.New(fault.Unauthorized, "token.use", t.Name, "the token "+t.Name+" has expired; create a new token with muster token create")
	}
	if f.unconfirmable(t.Owner) {
		return "", "", fault.New(fault.Unauthorized, "token.use", t.Name, textUnconfirmable)
	}
	if f.ldap != nil && f.ldap.ConfirmAccount(t.Owner) != nil {
		return "", "", fault.New(fault.Unauthorized, "token.use", t.Name, "the token "+t.Name+" was created by "+t.Owner+", whose LDAP account is disabled or missing; create a new token with muster token create")
	}
	if kind, _, _ := strings.Cut(t.Owner, ":"); kind != "local" && f.Role(t.Owner) != operation.Administrator {
		return "", "", fault.New(fault.Unauthorized, "token.use", t.Name, "the token "+t.Name+" was created by "+t.Owner+", who is no longer an administrator; create a new token with muster token create")
	}
	return tokenCaller + t.Name, t.Role, nil
}

const textUnconfirmable = "LDAP users cannot own API tokens without a search account, because a token would outlive their entry: " +
	"set ldap.base and ldap.bind_dn, or create the token on a node with muster token create"

func (f *Feature) unconfirmable(owner string) bool {
	return f.ldap != nil && f.ldap.Unconfirmable(owner)
}

func (f *Feature) tokenOperations() []operation.Operation {
	return []operation.Operation{
		rolesapi.OpTokenList.Handle(f.listTokens),
		rolesapi.OpTokenCreate.Handle(f.createToken),
		rolesapi.OpTokenRevoke.Handle(f.revokeToken),
	}
}

func (f *Feature) createToken(ctx context.Context, in *rolesapi.NewToken) (*rolesapi.MadeToken, error) {
	role := operation.Reader
	if in.Role == "administrator" {
		role = operation.Administrator
	} else if in.Role != "" {
		role = words[in.Role]
	}
	if in.Days <= 0 {
		in.Days = tokenDays
	}
	if by := operation.CallerOf(ctx); by.Surface == "web" && f.Role(by.Name) != operation.Administrator {
		return nil, fault.New(fault.Forbidden, "token.create", by.Name, "your role comes from the identity provider and ends with your session, so you cannot own an API token: create the token as a local administrator or with muster token create")
	}
	owner, err := f.ownerFor(operation.CallerOf(ctx).Name)
	if err != nil {
		return nil, err
	}
	if f.unconfirmable(owner) {
		return nil, fault.New(fault.Forbidden, "token.create", owner, textUnconfirmable)
	}
	secret, until := "muster_"+rand.Text()+rand.Text(), time.Now().Add(time.Duration(min(in.Days, 10_000))*day).UTC().Truncate(time.Second)
	t := state.Token{Hash: state.HashToken(secret), Name: in.Name, Owner: owner, Role: role, Expires: until}
	if err := f.router.Propose(ctx, state.TokenEntry(t)); err != nil {
		return nil, err
	}
	return &rolesapi.MadeToken{Token: secret, Name: t.Name, Role: string(role), Expires: until}, nil
}

// ownerFor returns the owner of a token that caller creates. A token created with another token has the same owner:
// it outlives the rotation of its parent, but not the owner's rights.
func (f *Feature) ownerFor(caller string) (string, error) {
	parent, ok := strings.CutPrefix(caller, tokenCaller)
	if !ok {
		return caller, nil
	}
	owner := ""
	state.Tokens(f.router.State(), func(t state.Token) bool {
		if t.Name == parent {
			owner = t.Owner
		}
		return owner == ""
	})
	if owner == "" {
		return "", fault.New(fault.Unauthorized, "token.create", parent, "the token "+parent+" was revoked")
	}
	return owner, nil
}

func (f *Feature) revokeToken(ctx context.Context, in *rolesapi.TokenName) (*rolesapi.TokenName, error) {
	return in, f.router.Propose(ctx, state.RevokeEntry(in.Name))
}

func (f *Feature) listTokens(context.Context, *operation.None) (*rolesapi.TokenList, error) {
	out := &rolesapi.TokenList{Tokens: []rolesapi.TokenLine{}}
	state.Tokens(f.router.State(), func(t state.Token) bool {
		if time.Now().Before(t.Expires) {
			out.Tokens = append(out.Tokens, rolesapi.TokenLine{Name: t.Name, Role: string(t.Role), Owner: t.Owner, Created: t.Created, Expires: t.Expires})
		}
		return true
	})
	return out, nil
}
