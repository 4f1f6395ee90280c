package state

import (
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/operation"
)

// derived has the roles that users have through their groups. feature/identity/groups/state maintains it, also for
// renames and deletions.
var derived = fsm.NewTable[[]byte, []byte]("roles.derived", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)).Since(7) // user → role

// FromGroups returns the role that a user's groups grant, or "".
func FromGroups(r fsm.Reader, name string) operation.Role {
	role, _ := r.Get(derived, []byte(name))
	return operation.Role(role)
}

// EachFromGroups calls fn for the users whose role comes from a group, in order of JID.
func EachFromGroups(r fsm.Reader, fn func(name string, role operation.Role)) {
	r.Scan(derived, nil, nil, func(k, v []byte) bool {
		if Direct(r, string(k)) == "" {
			fn(string(k), operation.Role(v))
		}
		return true
	})
}

// SetFromGroups records the role that a user's groups grant. Losing one revokes the console sessions and API tokens.
func SetFromGroups(tx *fsm.Tx, name string, role operation.Role) error {
	switch old := FromGroups(tx, name); {
	case old == role:
		return nil
	case old != "" && Direct(tx, name) == "":
		if err := user.RevokeRole(tx, name); err != nil {
			return err
		}
	}
	if role == "" {
		tx.Delete(derived, []byte(name))
	} else {
		tx.Put(derived, []byte(name), []byte(role))
	}
	return nil
}

// ForgetGroups deletes the row of a JID that no local account has any more.
func ForgetGroups(tx *fsm.Tx, name string) {
	if FromGroups(tx, name) != "" {
		tx.Delete(derived, []byte(name))
	}
}
