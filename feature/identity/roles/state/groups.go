package state

import (
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/operation"
)

// derived has the roles that users have through their groups. feature/identity/groups/state maintains it, also for
// renames and deletions.
var derived = fsm.NewTable[string, string]("roles.derived", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)).Since(7) // user → role

// FromGroups returns the role that a user's groups grant, or "".
func FromGroups(r fsm.Reader, name string) operation.Role {
	return operation.Role(derived.Value(r, name))
}

// EachFromGroups calls fn for the users whose role comes from a group, in order of JID.
func EachFromGroups(r fsm.Reader, fn func(name string, role operation.Role)) {
	for name, role := range derived.All(r) {
		if Direct(r, name) == "" {
			fn(name, operation.Role(role))
		}
	}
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
	derived.PutOrDelete(tx, name, string(role), role != "")
	return nil
}

// ForgetGroups deletes the row of a JID that no local account has any more.
func ForgetGroups(tx *fsm.Tx, name string) {
	if FromGroups(tx, name) != "" {
		derived.Delete(tx, name)
	}
}
