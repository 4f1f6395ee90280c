// Package state stores the roles of non-administrators, revoked web console sessions, REST API tokens and TOTP second
// factors in replicated state.
//
// Callers: the roles feature proposes and reads. Invariants: only existing users have a role, which is deleted with
// them; a session stays revoked until it would have expired, after which a later revocation removes its row.
package state

import (
	"cmp"
	"time"

	"muster/feature/identity/roles/state/rolespb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

// Limits of ended sessions.
const (
	SessionSize = 16                  // bytes of a session's name
	MaxLife     = 31 * 24 * time.Hour // that a session may last at the most
	sweep       = 8                   // rows of the past that one entry removes at the most
)

var (
	roles = fsm.NewTable[string, string]("roles.roles", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)) // user → role
	ended = fsm.NewTable[endedKey, fsm.None]("roles.ended", fsm.Naming(fsm.AfterPeriod, fsm.Credential))
)

type endedKey struct {
	Until   int64 // when the session would have ended
	Session []byte
}

// Module returns the module of roles.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/identity/roles/state",
		Tables:      []fsm.AnyTable{roles, derived, ended, tokens, TOTPTable},
		Handlers:    map[log.Kind]fsm.Handler{log.RoleSet: fsm.Handle(set), log.ConsoleEnd: fsm.Handle(end), log.APIToken: fsm.Handle(putToken), log.APITokenRevoke: fsm.Handle(revokeToken), log.TOTPChange: fsm.Handle(changeTOTP)},
		UserDeleted: forget,
		UserRenamed: fsm.MoveRows(roles, TOTPTable),
		UserRevoked: revoked,
		Revoked:     laterRevocation,
		Redate:      redateLockouts,
	}
}

// SetEntry gives a user a role; "" takes it away.
func SetEntry(name string, role operation.Role) *log.Entry {
	return log.New(log.RoleSet, &rolespb.Set{User: fsm.Text(name), Role: string(role)})
}

// EndEntry ends a session of the web console.
func EndEntry(session []byte, until time.Time) *log.Entry {
	return log.New(log.ConsoleEnd, &rolespb.End{Session: session, Until: until.Unix()})
}

// Get returns the role that a user has, directly or through a group; "" if there is none. Administrators are those of fsm/user.
func Get(r fsm.Reader, name string) operation.Role {
	return cmp.Or(Direct(r, name), FromGroups(r, name))
}

// Direct returns the role that was assigned to the user itself, which takes precedence.
func Direct(r fsm.Reader, name string) operation.Role { return operation.Role(roles.Value(r, name)) }

// Each calls fn for all who were given a role directly, in order of address.
func Each(r fsm.Reader, fn func(name string, role operation.Role) bool) {
	for name, role := range roles.All(r) {
		if !fn(name, operation.Role(role)) {
			return
		}
	}
}

// Ended reports whether a session was ended before its time.
func Ended(r fsm.Reader, session []byte, until time.Time) bool {
	return ended.Has(r, endedKey{until.Unix(), session})
}

func set(tx *fsm.Tx, body *rolespb.Set) error {
	if old := Get(tx, body.User); old != "" && old != cmp.Or(operation.Role(body.Role), FromGroups(tx, body.User)) {
		if err := user.RevokeRole(tx, body.User); err != nil {
			return err
		}
	}
	switch operation.Role(body.Role) {
	case operation.Reader, operation.Auditor, operation.Compliance, operation.HelpDesk:
	case "":
		roles.Delete(tx, body.User)
		return nil
	default:
		return fault.New(fault.BadRequest, "role.set", body.User, "there is no role "+body.Role)
	}
	if !user.Exists(tx, body.User) {
		return fault.New(fault.NotFound, "role.set", body.User, "there is no such user")
	}
	roles.Put(tx, body.User, body.Role)
	return nil
}

func end(tx *fsm.Tx, body *rolespb.End) error {
	now := tx.Time()
	if len(body.Session) != SessionSize || body.Until > now.Add(MaxLife).Unix() {
		return fault.New(fault.BadRequest, "console.end", "", "there can be no such session")
	}
	for key := range ended.Range(tx).Limit(sweep).Keys() {
		if key.Until > now.Unix() {
			break
		}
		ended.Delete(tx, key)
	}
	if body.Until > now.Unix() {
		ended.Add(tx, endedKey{body.Until, body.Session})
	}
	return nil
}

func forget(tx *fsm.Tx, name string) error {
	roles.Delete(tx, name)
	if TOTPOf(tx, name).Generation != 0 {
		TOTPTable.Delete(tx, name)
	}
	dropTokens(tx, func(t Token) bool { return t.Owner == name })
	return nil
}

// revoked deletes the API tokens of a user who lost the right to hold them.
func revoked(tx *fsm.Tx, name string, lost fsm.Rights, _ string) {
	if lost&user.RightRole != 0 {
		dropTokens(tx, func(t Token) bool { return t.Owner == name })
	}
}
