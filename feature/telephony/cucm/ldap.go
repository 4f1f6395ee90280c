package cucm

import (
	"context"

	"muster/fsm/user"
)

// LDAP is the directory that may also govern the synchronized accounts.
type LDAP interface {
	// PrepareSynchronized puts the JIDs of future accounts behind the ethical walls that use LDAP groups.
	PrepareSynchronized(ctx context.Context, names ...string) error
	// CheckNewJID refuses a JID that would detach an account from its LDAP entry.
	CheckNewJID(u user.User, to string) error
}

// UseLDAP must be called before Setup.
func (f *Feature) UseLDAP(ldap LDAP) *Feature {
	f.ldap = ldap
	return f
}
