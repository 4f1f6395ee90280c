package user

import (
	"bytes"
	"encoding/binary"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/log"
)

// When a user loses a right, such as the right to log in, two things happen:
//  1. A counter for that right is incremented in the user's row (see Epochs). A credential is valid only with the
//     counter value at which it was issued. It therefore stays invalid even if the account is enabled again.
//  2. Each component deletes the state that depended on the right. The fsm.Module.UserRevoked hooks delete table rows.
//     The router.Registry.OnRevoke callbacks handle everything else, such as open sessions.

// SinceEpochs is the first cluster version in which each account counts how often its credentials were revoked (see
// Epochs).
const SinceEpochs log.ClusterVersion = 5

// EndOnPassword is the setting that controls whether a password change ends the user's existing sessions.
var EndOnPassword = config.Bool("account.end_sessions_on_password", true, config.Cluster,
	"End a user's sessions when the password is changed.")

// The rights of an account.
const (
	RightLogin fsm.Rights = 1 << iota // the user may have XMPP sessions, push notification registrations and file upload slots
	RightSIP                          // the user may use the SIP password; revoking this also ends SIP registrations, subscriptions and publications
	RightRole                         // the user may use admin console sessions and REST API tokens

	AllRights = RightLogin | RightSIP | RightRole
)

// Cause is the reason why a user's rights were revoked. The values are ordered by severity: each one revokes at least
// as much as the smaller values.
type Cause uint8

// The causes of a revocation, from least to most severe.
const (
	CauseRotated  Cause = iota + 1 // the SIP password was rotated
	CauseRole                      // a role was removed or replaced
	CausePassword                  // the password changed, locally or in the LDAP directory
	CauseDisabled                  // the account was disabled locally, in the LDAP directory or in CUCM
	CauseDeleted
)

// String returns the text that tells a user why their access was revoked.
func (c Cause) String() string {
	return [...]string{"", "the SIP password was rotated", "the role was changed", "the password was changed",
		"the account was disabled", "the account was deleted"}[c]
}

// Revocation describes which rights a user lost, such as the right to log in, and why.
type Revocation struct {
	User   string // bare JID
	Cause  Cause
	Rights fsm.Rights
}

// Epochs holds a user's three revocation counters: for XMPP logins, the SIP password and administrative access.
// Incrementing a counter invalidates all existing credentials of that kind. The counters stay zero before cluster
// version 5 (SinceEpochs).
type Epochs struct{ Login, SIP, Role uint64 }

// EpochSalt returns the salt for deriving one of a user's credentials, such as the SIP password. Pass the number of
// times that this kind of credential was revoked (see Epochs). Each revocation changes the salt, so older credentials
// stop working.
//
// The salt is empty until the first revocation. This keeps the credentials issued by earlier releases valid.
func EpochSalt(epoch uint64) []byte {
	if epoch == 0 {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, epoch)
}

// HasPassword reports whether the account has a local password.
func (u User) HasPassword() bool { return !u.SHA256.IsZero() || !u.SHA1.IsZero() }

// RevocationOf compares an account's row before and after a change, and returns the rights that the user lost, such as
// the right to log in. The second result is false if the user lost none. It works at every cluster version.
func RevocationOf(c fsm.Change) (r Revocation, ok bool) {
	if c.Table != Table || c.Before == nil {
		return r, false
	}
	name, before, after, _ := DecodeChange(c)
	r.User = name
	add := func(applies bool, cause Cause, rights fsm.Rights) {
		if applies {
			r.Cause, r.Rights = max(r.Cause, cause), r.Rights|rights
		}
	}
	if after == nil || after.Incarnation() != before.Incarnation() {
		return Revocation{name, CauseDeleted, AllRights}, true
	}
	password := !bytes.Equal(before.PasswordKey(), after.PasswordKey())
	add(before.Active() && !after.Active(), CauseDisabled, AllRights)
	add(password && !after.Retained.Sessions || before.Epochs.Login != after.Epochs.Login, CausePassword, AllRights)
	add(before.Admin && !after.Admin || before.Epochs.Role != after.Epochs.Role, CauseRole, RightRole)
	add(password || before.Epochs.SIP != after.Epochs.SIP, CauseRotated, RightSIP)
	return r, r.Rights != 0
}

// RotateSIPEntry returns the log entry that gives a user a new SIP password. The user's other credentials stay valid.
func RotateSIPEntry(name string) *log.Entry {
	return log.New(log.UserRotateSIP, &userpb.RotateSIP{Name: fsm.Text(name)})
}

func (h Hooks) rotateSIP(tx *fsm.Tx, e *log.Entry, body *userpb.RotateSIP) error {
	row, err := load(tx, e, body.Name)
	if err != nil {
		return err
	}
	h.save(tx, body.Name, row, RightSIP, "")
	return nil
}

// RevokeRole invalidates a user's admin console sessions and REST API tokens. Other modules call it from their log
// handlers when the user loses a role other than administrator. It only increments the revocation counter Epochs.Role,
// and does not run the UserRevoked hooks. It does nothing for an administrator, or before cluster version 5.
func RevokeRole(tx *fsm.Tx, name string) error {
	if tx.Version() < SinceEpochs {
		return nil
	}
	row, ok := Table.Get(tx, name)
	if !ok {
		return fault.New(fault.NotFound, "role.set", name, "no such user")
	}
	if !row.Admin {
		Hooks{}.save(tx, name, row, RightRole, "")
	}
	return nil
}

// save writes a user's changed row and revokes the given rights, such as the right to log in. The last argument is the
// XMPP resource of one session that may stay open, or "" for none.
func (h Hooks) save(tx *fsm.Tx, name string, row *userpb.UserRow, lost fsm.Rights, keep string) {
	if tx.Version() < SinceEpochs {
		lost = 0
	}
	if lost&RightLogin != 0 {
		row.LoginEpoch++
	}
	if lost&RightSIP != 0 {
		row.SipEpoch++
	}
	if lost&RightRole != 0 {
		row.RoleEpoch++
	}
	row.Revision = tx.Index()
	Table.Put(tx, name, row)
	h.revoke(tx, name, lost, keep)
}

func (h Hooks) revoke(tx *fsm.Tx, name string, lost fsm.Rights, keep string) {
	if lost == 0 || tx.Version() < SinceEpochs {
		return
	}
	for _, fn := range h.Revoke {
		fn(tx, name, lost, keep)
	}
}

// lostByPassword returns the rights that a user loses through the given password change.
func lostByPassword(tx *fsm.Tx, row *userpb.UserRow, body *userpb.Password) fsm.Rights {
	switch {
	case bytes.Equal(row.Sha256.GetStoredKey(), body.Sha256.GetStoredKey()) && bytes.Equal(row.Sha1.GetStoredKey(), body.Sha1.GetStoredKey()):
		return 0
	case tx.Version() >= SinceEpochs && upgrades(row, body):
		return 0
	case body.Sha256.GetKeepSessions() || !EndOnPassword.Get(tx, 0):
		return RightSIP // XMPP sessions stay open, but the SIP password is revoked because it is derived from the account's password
	}
	return AllRights
}
