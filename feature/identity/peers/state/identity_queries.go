package state

import (
	"cmp"

	"muster/fsm"
)

// ReportsIdentities reports whether a peer has listed the identity of any user, which releases without cluster version 6 never do.
func ReportsIdentities(r fsm.Reader, id string) bool {
	return !listedIdentities.Range(r).StartingWith(id).Empty()
}

// RenamedIdentity returns the identity of a local or peer account in a hook of its rename, in any order of the hooks; 0 if it is unknown.
func RenamedIdentity(tx *fsm.Tx, from, to string) uint64 {
	return cmp.Or(Identity(tx, from), grantees.Value(tx, from), grantees.Value(tx, to))
}
