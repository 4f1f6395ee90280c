package directory

import (
	"context"

	peering "muster/feature/identity/peers/state"
	scheme "muster/feature/identity/scheme/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
)

var setMakeAccounts = config.Bool("ldap.make_accounts", false, config.Cluster,
	"Create an account automatically when an LDAP user logs in for the first time. Ignored while ldap.users_interval is set.")

// Provision creates the account of a user whose LDAP password is correct, if the settings allow it.
func (f *Feature) Provision(ctx context.Context, who jid.JID, name, email string) error {
	switch r := f.router.State(); {
	case user.RemoteTransport(r, who) != "": // peers often share one LDAP directory
		return fault.New(fault.Forbidden, "directory.account", who.String(), "your account is on another cluster: connect to that cluster's servers")
	case f.syncsUsers(): // the user may have an account under a previous name
		return fault.New(fault.Forbidden, "directory.account", who.String(), "your password is correct, but your account is not synchronized from LDAP yet: try again later or ask your administrator")
	case !f.router.Live().Bool(setMakeAccounts):
		return fault.New(fault.Forbidden, "directory.account", who.String(), "your password is correct, but you have no account on this server: ask your administrator for one")
	case scheme.Changing(r) || peering.SchemesDiffer(r): // the JID may be meant for an account that is not renamed yet, here or on a peer
		return fault.New(fault.Unavailable, "directory.account", who.String(), "the IM address scheme is being changed, so no account can be created now: try again later")
	}

	if err := f.prepareOwnAccount(ctx, who.String()); err != nil {
		return err
	}

	u := user.User{Name: who.String(), IM: true, Presence: true}
	if len(name) <= user.MaxDisplayName {
		u.DisplayName = name
	}
	if len(email) <= user.MaxEmail {
		u.Email, u.EmailOrigin = email, user.EmailListed
	}
	e := user.CreateEntry(u)
	e.Actor, e.Surface = u.Name, "xmpp"
	if err := f.router.Propose(ctx, e); !fault.Is(err, fault.Conflict) { // Conflict: another client of the user was faster
		return err
	}
	return nil
}

// maxRegistering limits a node's concurrent searches for in-band registrations. These have their own slots, so that
// unauthenticated clients cannot make ConfirmAccount time out.
const maxRegistering = 2

// PrepareRegistration refuses an in-band registration under the name of an LDAP user, whose groups and messages the
// account would get. Otherwise it puts the JID behind its walls.
func (f *Feature) PrepareRegistration(ctx context.Context, name string) error {
	who := jid.MustParse(name)
	if f.accounts != nil && f.accounts.Polls(who.Domain) {
		seen, err := f.readAccountIn(f.registering, who)
		if err != nil {
			f.router.Logger().Warn("directory_failed", "account", name, "error", err)
			return fault.New(fault.Unavailable, "register.create", name, "the name cannot be checked against LDAP now: try again later")
		}
		if seen.Exists == fact.Yes {
			return fault.New(fault.Conflict, "register.create", name, "the name is taken: choose another one")
		}
	}

	return f.prepareOwnAccount(ctx, name)
}

// Addressable reports whether an LDAP user has an account, or gets one at the first login.
func (f *Feature) Addressable(who jid.JID) bool {
	return f.router.Live().Bool(setMakeAccounts) && !f.syncsUsers() || user.Exists(f.router.State(), who.String())
}
