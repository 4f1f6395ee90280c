package user

import (
	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// FollowsDirectory reports whether an LDAP entry with the user's name decides on the user's access.
func (u User) FollowsDirectory() bool { return !u.HasPassword() || u.Directory.Attached }

// ResetEntry is PasswordEntryRetaining for a password that staff set. With attached, an account that follows its LDAP
// entry continues to do so, from log.AttachedAccounts on. Without it, the account is detached.
func ResetEntry(name string, sha256, sha1 Verifier, k Retained, attached bool) *log.Entry {
	a, b := k.encode(sha256, sha1)
	return log.New(log.UserPassword, &userpb.Password{Name: fsm.Text(name), Sha256: a, Sha1: b, Attached: &attached})
}

func isAttached(tx *fsm.Tx, d *userpb.Directory) bool {
	return tx.Version() >= log.AttachedAccounts && d.GetAttached()
}

// directoryAfter returns an account's LDAP state after a change of its password.
func directoryAfter(tx *fsm.Tx, row *userpb.UserRow, body *userpb.Password) *userpb.Directory {
	if tx.Version() < log.AttachedAccounts {
		return nil
	}

	d := decodeDirectory(row.Directory)
	had := row.Sha256 != nil || row.Sha1 != nil
	switch {
	case body.Sha256 == nil && body.Sha1 == nil: // back to LDAP authentication, with the same entry
		d.Attached = false
	case !had && body.GetAttached():
		d.Attached = true
	case !had, body.Attached != nil && !*body.Attached:
		return nil
	}
	return d.encode()
}
