package user

import (
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// IsLastAdmin reports whether u may administer the cluster and log in, and nobody else may both. It looks
// at all users if need be, and so is for single requests.
func IsLastAdmin(r fsm.Reader, u User) bool {
	if !u.Admin || !u.Active() {
		return false
	}
	last := true
	Scan(r, "", "", func(other User) bool {
		last = other.Name == u.Name || !other.Admin || !other.Active()
		return last
	})
	return last
}

// spareLastAdmin refuses what would leave nobody who may administer the cluster. Whoever proposes it looks before, but two
// administrators may remove each other at the same moment.
func spareLastAdmin(tx *fsm.Tx, e *log.Entry, name string) error {
	if u, ok := Get(tx, name); tx.Version() < 2 || !ok || !IsLastAdmin(tx, u) {
		return nil
	}
	return fault.New(fault.NotAllowed, e.Kind.String(), name, name+" is the last administrator: make somebody else one first")
}
