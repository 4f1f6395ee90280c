package directory

import (
	"context"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
)

// An attached account has a password from help desk, and still follows its LDAP entry.

// PrepareLocalPassword reports whether help desk may give an LDAP user a local password, which the entry then still
// governs. It records the entry's ID, without which a deletion of the entry would go unnoticed.
func (f *Feature) PrepareLocalPassword(who jid.JID) bool {
	return !f.bindOnly(who.Domain) && f.tieToEntry(who)
}

// tieToEntry reports whether a user's entry is enabled, and can govern the account once its logins involve no bind.
func (f *Feature) tieToEntry(who jid.JID) bool {
	identified := func() bool {
		u, _ := user.Get(f.router.State(), who.String())
		return u.Directory.ID != ""
	}

	seen, err := f.readAccount(who)
	if err != nil {
		f.router.Logger().Warn("directory_failed", "account", who.String(), "error", err)
		return identified() // during an outage, the stored state stands
	}
	if seen.Exists == fact.No {
		return !identified() // such as a user who exists only in CUCM
	}

	f.Observe(context.Background(), who, seen)

	enabled := seen.Blocked() == fact.No || seen.Blocked() == fact.Unknown && enabledInCatalog(seen)
	return enabled && identified() && f.Identify(who, seen) == nil
}

// isAttached reports whether an account has a password from help desk and a known LDAP entry.
func isAttached(u user.User) bool { return u.Directory.Attached && u.Directory.ID != "" }

// CheckNewJID refuses a JID under which an attached account's password would outlive its LDAP entry.
func (f *Feature) CheckNewJID(u user.User, to string) error {
	if !isAttached(u) || f.uncovered(domainOf(u.Name)) || !f.uncovered(domainOf(to)) {
		return nil
	}

	return fault.New(fault.NotAllowed, "directory.account", u.Name,
		u.Name+" is an LDAP user with a password from help desk, and LDAP does not cover "+domainOf(to)+
			"; add that domain to ldap.domains, or set a local password under the old JID as an administrator")
}
