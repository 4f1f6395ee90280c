package sso

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/auth"
	"muster/auth/names"
	"muster/feature/identity/sso/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// maxQuotedName bounds the user name in a refusal, in bytes.
const maxQuotedName = 100

// mapUser returns the JID of the account that an attribute or claim names. Peer clusters are asked only for a verified name.
func (f *Feature) mapUser(attribute, name string, verified bool) (jid.JID, error) {
	refuse := func(text string) (jid.JID, error) {
		return jid.JID{}, fault.New(fault.Forbidden, "sso.user", name, text)
	}
	r := f.router.State()
	q := names.Query{Name: name, Kind: names.Asserted, Domain: f.userDomain(), Only: true, NoWait: !verified,
		Email: strings.Contains(strings.ToLower(attribute), "mail")}
	who, found, err := names.Resolver{State: r, Index: f.aliases}.Resolve(context.Background(), q)
	switch {
	case fault.Is(err, fault.Unavailable):
		return jid.JID{}, err
	case err != nil:
		return refuse(fault.Public(err))
	case found:
		return who, nil
	case who.IsZero() && q.Domain == "":
		return refuse("the user name has no IM domain: set sso.domain")
	case who.IsZero() || strings.Contains(who.Local, `\`):
		return refuse(textInvalidName.Text(name[:min(len(name), maxQuotedName)], attribute))
	case !config.IsDomain(r, who.Domain):
		return refuse(who.Domain + " is not an IM domain: check sso.domain and sso.upn_suffixes")
	case user.Exists(r, who.String()):
		return refuse("no account has the user ID " + who.Local + ": configure the IdP to send the user ID or the whole JID")
	}
	return who, nil
}

// userDomain returns the IM domain of user IDs, or "". A change to the directory-uri scheme can add IM domains, and then
// records the former only one as the default domain.
func (f *Feature) userDomain() string {
	r, domain := f.router.State(), f.router.Live().String(setDomain)
	if all := config.Domains(r); domain == "" && len(all) == 1 {
		return all[0]
	}
	if domain == "" && user.Scheme.Get(r, 0) == user.SchemeDirectoryURI {
		domain, _, _ = config.Effective(r, "cucm.domain", 0)
	}
	normal, _ := jid.New("", domain, "") // zero if there is none
	return normal.Domain
}

// activeUser returns the account of an authenticated user. issued is when the credential originated, possibly rounded
// down to a second: one from before the account's creation or last revocation is refused.
func (f *Feature) activeUser(who jid.JID, issued time.Time) (user.User, error) {
	if err := f.ldap.ConfirmAccount(who.String()); err != nil {
		return user.User{}, err
	}
	u, ok := user.Get(f.router.State(), who.String())
	switch {
	case !ok && user.RemoteTransport(f.router.State(), who) != "":
		return u, &fault.Error{Code: fault.Forbidden, Op: "sso.user", Subject: who.String(), Text: auth.ErrOtherCluster.Error(), Err: auth.ErrOtherCluster}
	case !ok:
		return u, fault.New(fault.Forbidden, "sso.user", who.String(), textNoUser.Text(who.String()))
	case !u.Active():
		return u, fault.New(fault.Forbidden, "sso.user", u.Name, textDisabled.Text())
	case issued.Unix() < u.ExistsSince().Unix() || issued.Before(state.Cutoff(f.router.State(), u.Name)):
		return u, fault.New(fault.Gone, "sso.user", u.Name, textPredates.Text())
	}
	return u, nil
}

// mapRole returns the role that groups grant, and those of them that grant any.
func (f *Feature) mapRole(groups []string) (role operation.Role, mapped []string) {
	live := f.router.Live()
	if live.String(setRoleAttribute) == "" {
		return "", nil
	}
	for _, r := range roleGroups {
		for group := range strings.FieldsFuncSeq(live.String(r.groups), func(c rune) bool { return c == ';' || c == '\n' }) {
			if group = strings.TrimSpace(group); group != "" && slices.Contains(groups, group) {
				if mapped = append(mapped, group); role == "" {
					role = r.role
				}
			}
		}
	}
	return role, mapped
}

// effectiveRole prefers the role from groups, except that a local administrator stays one.
func (f *Feature) effectiveRole(name string, groups []string) operation.Role {
	own := f.ownRole(name)
	if role, _ := f.mapRole(groups); role != "" && own != operation.Administrator {
		return role
	}
	return own
}

// Privileged implements operation.Grantor.
func (f *Feature) Privileged(account jid.JID) bool {
	for _, s := range state.Sessions(f.router.State(), account.String()) {
		if role, _ := f.mapRole(s.Groups); role != "" && f.SessionValid(account.String(), s.Id) {
			return true
		}
	}
	return false
}
