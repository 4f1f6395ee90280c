package user

import (
	"cmp"
	"fmt"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/log"
)

// MaxDirectoryID is the maximum length of Directory.ID in bytes.
const MaxDirectoryID = 128

// MustChangePassword is the value of Directory.PasswordSet when the LDAP password was reset and must be changed at the
// next logon.
const MustChangePassword = -1

// DirectoryStatus is the status of a user's LDAP entry. The numeric values are persisted and must not change.
type DirectoryStatus uint32

// The statuses of an LDAP entry. All except DirectoryActive suspend the account.
const (
	DirectoryActive   DirectoryStatus = iota
	DirectoryDisabled                 // the LDAP account is disabled or has expired
	DirectoryMissing                  // the LDAP entry was deleted, or no longer matches the search base and filter
	DirectoryReplaced                 // a different LDAP entry now has this user name; an administrator must resolve the conflict
)

// String returns the status as administrators see it.
func (s DirectoryStatus) String() string {
	return [...]string{"active", "disabled", "missing", "replaced"}[s]
}

// Directory is the state of a user's LDAP entry, as last recorded by the cluster. It applies only to users for whom
// FollowsDirectory is true.
type Directory struct {
	Status      DirectoryStatus
	ID          string // unique ID of the LDAP entry; empty if the entry was never read
	PasswordSet int64  // time of the last password change in Unix seconds; 0: unknown
	Attached    bool   // the entry governs the account although it has a local password
}

// Suspension returns why the user's LDAP entry blocks logins: "disabled", "missing" or "replaced". It returns "" if the
// entry is active.
func (d Directory) Suspension() string {
	if d.Status == DirectoryActive {
		return ""
	}
	return d.Status.String()
}

// Observe merges the result of a new LDAP lookup (the argument) into the stored state of a user's LDAP account (the
// receiver). It returns the state to store.
func (d Directory) Observe(seen Directory) Directory {
	switch {
	case d.Status == DirectoryReplaced && seen.ID != d.ID:
	case seen.Status == DirectoryMissing && d.ID == "": // no change: the user was never in LDAP (for example, a phone-only CUCM user)
	case seen.ID == "":
		d.Status = seen.Status
	case d.ID != "" && seen.ID != d.ID:
		d.Status = DirectoryReplaced
	case seen.PasswordSet == MustChangePassword:
		d = Directory{seen.Status, seen.ID, seen.PasswordSet, d.Attached}
	default: // keep the later password change time, because a lagging LDAP replica may report an older one
		d = Directory{seen.Status, seen.ID, max(d.PasswordSet, seen.PasswordSet), d.Attached}
	}
	return d
}

// DirectoryTokenKeys returns the keys from which an LDAP user's FAST login tokens (XEP-0484) are derived. The keys
// change whenever the user's right to log in is revoked or LDAP reports a password change. Older tokens then become
// invalid.
func (u User) DirectoryTokenKeys() [2][]byte {
	return [2][]byte{[]byte(u.Directory.ID), fmt.Appendf(nil, "%d %d", u.Epochs.Login, u.Directory.PasswordSet)}
}

// DirectoryEntry returns the log entry that stores the state of a user's LDAP account. The entry fails with fault.Stale
// if the user's row has changed since the caller read it.
func DirectoryEntry(u User, d Directory) *log.Entry {
	e := log.New(log.UserDirectory, &userpb.SetDirectory{Name: fsm.Text(u.Name), Directory: cmp.Or(d.encode(), &userpb.Directory{})})
	e.Expect = u.Revision
	return e
}

func (d Directory) valid() bool { return d.Status <= DirectoryReplaced && len(d.ID) <= MaxDirectoryID }

func errDirectory(op, name string) error {
	return fault.New(fault.BadRequest, op, name, "malformed LDAP account state")
}

func (d Directory) encode() *userpb.Directory {
	if d == (Directory{}) {
		return nil
	}
	return &userpb.Directory{Status: uint32(d.Status), Id: fsm.Text(d.ID), PasswordSet: d.PasswordSet, Attached: d.Attached}
}

func decodeDirectory(d *userpb.Directory) Directory {
	return Directory{DirectoryStatus(d.GetStatus()), d.GetId(), d.GetPasswordSet(), d.GetAttached()}
}

func (h Hooks) setDirectory(tx *fsm.Tx, e *log.Entry, body *userpb.SetDirectory) error {
	row, err := load(tx, e, body.Name)
	if err != nil {
		return err
	}
	before, after := decodeDirectory(row.Directory), decodeDirectory(body.Directory)
	var lost fsm.Rights
	switch {
	case !after.valid():
		return errDirectory("user.directory", body.Name)
	case (row.Sha256 != nil || row.Sha1 != nil) && !isAttached(tx, row.Directory):
		return fault.New(fault.Stale, "user.directory", body.Name, "the user has a local password")
	case before.Status == DirectoryActive && after.Status != DirectoryActive,
		before.PasswordSet != 0 && after.PasswordSet != 0 && after.PasswordSet != before.PasswordSet && EndOnPassword.Get(tx, 0):
		lost = AllRights
	}
	if after.ID != "" && after.PasswordSet == 0 { // OpenLDAP may report no password change time until the first change; store the current time as a baseline for detecting that change
		body.Directory.PasswordSet = tx.Time().Unix()
	}
	row.Directory = body.Directory
	h.save(tx, body.Name, row, lost, "")
	return nil
}
