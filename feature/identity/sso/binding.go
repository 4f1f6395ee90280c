package sso

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/crewjam/saml"

	"muster/feature/identity/sso/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/ssoapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var setBind = config.Bool("sso.bind_subjects", true, config.Cluster,
	"Bind each account to the identity provider's permanent user ID (subject) at its first login, and then refuse other subjects with the same user name. This keeps a new employee with a reused name out of the old account.")

var (
	textOtherSubject = phrase.New("sso.other-subject", "the account %s belongs to another user of the identity provider; if it is yours, ask your administrator to run muster sso unbind")
	textUnbound      = phrase.New("sso.unbound", "Accounts unbound: %d. Each is linked to its identity provider user again at its next single sign-on.")
)

const (
	bindTimeout    = 2 * time.Second // a login does not wait longer for a log without a quorum
	unbindPerEntry = 1000
)

const pairwiseID = "urn:oasis:names:tc:SAML:attribute:pairwise-id"

// stableAttributes are the SAML attributes that identify a user for good, in order of preference.
var stableAttributes = []string{
	"urn:oasis:names:tc:SAML:attribute:subject-id",
	"http://schemas.microsoft.com/identity/claims/objectidentifier",
	pairwiseID,
}

// isName reports whether a subject is derived from a name that can change, such as jdoe@corp.example, CORP\jdoe or
// Keycloak's f:ID:jdoe. name is the login name that came with it.
func isName(subject, name string) bool {
	userID := func(text string) string {
		text, _, _ = strings.Cut(text[strings.LastIndexAny(text, `\:`)+1:], "@")
		return text
	}
	return subject == "" || strings.ContainsAny(subject, `@\`) || strings.HasPrefix(subject, "f:") || strings.EqualFold(userID(subject), userID(name))
}

// samlSubject returns nil if an assertion has no stable subject. name is the value of the user attribute.
func samlSubject(a *saml.Assertion, name string) *state.Binding {
	var sp string // on which pairwise subjects depend
	if a.Conditions != nil && len(a.Conditions.AudienceRestrictions) > 0 {
		sp = a.Conditions.AudienceRestrictions[0].Audience.Value
	}
	for _, attribute := range stableAttributes {
		if values := valuesOf(a, attribute); len(values) == 1 && values[0] != "" {
			if attribute != pairwiseID {
				sp = ""
			}
			return state.NewBinding(strings.ToLower(values[0]), a.Issuer.Value, sp, attribute)
		}
	}
	id := a.Subject.NameID
	if id.Format != string(saml.PersistentNameIDFormat) || isName(id.Value, name) {
		return nil
	}
	return state.NewBinding(id.Value, a.Issuer.Value, sp, id.Format)
}

// tokenSubject returns nil if a token has no stable subject. Entra ID and AD FS issue pairwise subjects (OpenID Connect
// Core section 8), and only the former has a public one too.
func tokenSubject(claims map[string]any, name string) *state.Binding {
	text := func(claim string) string { value, _ := claims[claim].(string); return value }
	switch {
	case fromEntra(claims) && text("oid") != "":
		return state.NewBinding(text("oid"), text("tid"))
	case isName(text("sub"), name):
		return nil
	case strings.Contains(text("iss"), "/adfs"):
		return state.NewBinding(text("sub"), append(slices.Sorted(slices.Values(audiencesOf(claims))), text("iss"), text("appid"))...)
	}
	return state.NewBinding(text("sub"), text("iss"))
}

// bind refuses a subject other than the one to which an account is bound, and binds an account that has none. If the log
// accepts no writes, the login proceeds and a later one binds the account.
func (f *Feature) bind(ctx context.Context, u user.User, subject *state.Binding) error {
	if subject == nil || !f.router.Live().Bool(setBind) {
		return nil
	}
	bound, same := state.Bound(f.router.State(), u.Name, subject)
	if !bound {
		ctx, cancel := context.WithTimeout(operation.As(ctx, operation.Caller{Name: u.Name, Surface: "system"}), bindTimeout)
		defer cancel()
		switch err := f.router.Propose(ctx, state.BindEntry(u.Name, u.ID(), subject)); {
		case fault.Is(err, fault.NotFound), fault.Is(err, fault.TooLarge):
			return fault.New(fault.Forbidden, "sso.user", u.Name, fault.Public(err))
		default:
			same = !fault.Is(err, fault.Conflict)
		}
	}
	if !same {
		return fault.New(fault.Forbidden, "sso.user", u.Name, textOtherSubject.Text(u.Name))
	}
	return nil
}

// Unbind is the input of sso.unbind.
type Unbind struct {
	User string `json:"user,omitempty" label:"User" arg:"" optional:"" account:"" help:"JID of the user."`
	All  bool   `json:"all,omitempty" label:"All accounts" help:"Unbind all accounts, for example after the identity provider was rebuilt."`
}

func (f *Feature) unbind(ctx context.Context, in *Unbind) (*ssoapi.Done, error) {
	var names []string
	switch who, err := jid.Parse(in.User); {
	case in.All == (in.User != ""):
		return nil, fault.New(fault.BadRequest, "sso.unbind", in.User, "name either a user or --all")
	case in.All:
		names = state.BoundUsers(f.router.State())
	case err != nil || !f.router.IsUser(who):
		return nil, fault.New(fault.NotFound, "sso.unbind", in.User, "no user "+in.User)
	default:
		names = []string{who.String()}
	}
	for part := range slices.Chunk(names, unbindPerEntry) {
		if err := f.router.Propose(ctx, state.UnbindEntry(part...)); err != nil {
			return nil, err
		}
	}
	return &ssoapi.Done{Text: textUnbound.Text(len(names))}, nil
}
